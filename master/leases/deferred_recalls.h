// DeferredRecalls: what a lapsed session must drop before it gets time again (docs/decisions/066-lapses.md). Several
// recalls of one inode become one. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <optional>

#include "common/proto/messages.h"

namespace cairn {

class DeferredRecalls {
 public:
  // Whether a deferred recall of this kind ends the lease. Names are not recorded, so kName does.
  static bool ends_lease(RecallKind kind) { return kind != RecallKind::kAttributes && kind != RecallKind::kReader; }
  void add(InodeId inode, RecallKind kind, bool owner_changes);
  // The next recall to send, without a number. None if all were sent, or if `sent_max` have no answer.
  std::optional<Recall> send_next(size_t sent_max);
  void answered() { --sent_; }
  // The recalls without an answer, whether sent or not.
  size_t size() const { return unsent_.size() + sent_; }

 private:
  // Each includes those before it.
  enum class Missed : uint8_t { kAttributes, kOwner, kEverything };

  std::map<InodeId, Missed> unsent_;
  size_t sent_ = 0;
};

}  // namespace cairn
