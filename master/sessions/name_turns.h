// NameTurns: directories that several sessions change in turns (DirectoryTurns), and the names that were changed in
// each turn, for the sessions that follow (RecentNames).
//
// Loop thread only.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "common/runtime/sync.h"
#include "master/core/core.h"
#include "master/leases/directory_turns.h"
#include "master/sessions/recent_names.h"

namespace cairn {

class NameTurns {
 public:
  explicit NameTurns(MasterCore& core) : core_(core), turn_over_(core.world().executor()) {}

  // See DirectoryTurns.
  void works(SessionId session, InodeId directory, bool collides) {
    turns_.works(session, directory, collides, now_ms());
  }
  bool due(SessionId session, InodeId directory) const { return turns_.due(session, directory); }
  void began(InodeId directory, Duration handover);
  void delay(InodeId directory) { turns_.delay(directory, now_ms()); }
  void listed(InodeId directory, size_t names) { turns_.listed(directory, names, now_ms()); }
  // Waits until the next turn may begin.
  Task<void> wait_over(InodeId directory, TimePoint deadline);

  // Changes by a session that holds the directory exclusively. Call begin() before they are logged, and done() with the
  // attributes that the directories have afterwards.
  using Changes = std::vector<RecentNames::Change>;
  void add(const MetaOp& op, Changes& changes) const { recent_.add(op, changes); }
  void begin(Changes& changes) const { RecentNames::begin(core_.machine(), changes); }
  void done(Changes changes, const std::function<const Attributes*(InodeId)>& after);
  // See RecentNames.
  std::optional<std::vector<std::string>> between(InodeId directory, uint64_t before, uint64_t after) const {
    return recent_.between(directory, before, after);
  }

  // Call this regularly.
  void expire();

 private:
  uint64_t now_ms() const;

  MasterCore& core_;
  DirectoryTurns turns_;
  RecentNames recent_;
  Condition turn_over_;  // never notified: its waits end at their deadlines
};

}  // namespace cairn
