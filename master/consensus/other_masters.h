// OtherMasters: checks the messages of other masters, and remembers what they reveal: when each master was last heard,
// its version, and whether the group still includes this one.
//
// Loop thread only.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/runtime/clock.h"
#include "master/consensus/engine.h"
#include "master/consensus/master_folder.h"
#include "master/consensus/raft_message.h"
#include "master/consensus/raft_steps.h"

namespace cairn {

class OtherMasters {
 public:
  using Send = std::function<void(MasterId to, const std::string& address, RaftMessage message)>;
  OtherMasters(Clock& clock, MasterIdentity self, const RaftSteps& steps, Send send)
      : clock_(clock), self_(std::move(self)), steps_(steps), send_(std::move(send)) {}

  // Decodes a message. Returns nothing if it is invalid or not meant for this master, or needs no further action. The
  // result refers to `bytes`.
  std::optional<RaftMessage> take(std::string_view bytes);

  // The group, with the time since each master was heard.
  std::vector<GroupMember> members() const;
  void forget(MasterId master) { heard_.erase(master); }

  // The master that has reported that the group no longer includes this one: this master was removed, or a recovery
  // formed a new group without it.
  struct Removal {
    Term term = 0;
    MasterId by;
    std::string address;
  };
  const std::optional<Removal>& removal() const { return removal_; }

 private:
  struct Heard {
    TimePoint at{};
    uint8_t apply_level = 0;
  };
  bool is_from_replaced_group(const RaftMessage& message) const;
  std::string find_fault(const RaftMessage& message) const;
  void report(const std::string& fault);
  void tell_removed(const RaftMessage& message);
  void on_removed(const RaftMessage& message);

  Clock& clock_;
  const MasterIdentity self_;
  const RaftSteps& steps_;
  const Send send_;
  std::map<MasterId, Heard> heard_;
  std::optional<TimePoint> reported_;  // when an invalid message was last logged
  std::optional<Removal> removal_;
};

}  // namespace cairn
