// ActivityBoard keeps the last report of each mount, and adds them up for `cairn top`. Mounts report details only while
// a command asks for them. Not part of the log: a new leader gets new reports within seconds.
//
// Loop thread only.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "common/proto/messages.h"
#include "common/runtime/clock.h"

namespace cairn {

class ActivityBoard {
 public:
  explicit ActivityBoard(const Clock& clock) : clock_(clock) {}

  // Both return whether the mount should report details.
  bool renewed(SessionId session, const std::optional<Load>& load);
  bool report(SessionId session, const Activity& activity);
  void forget(SessionId session) { reports_.erase(session); }

  struct Members {
    std::map<SessionId, std::string> mounts;  // "host:/mountpoint"
    std::vector<ServerStatus> servers;        // with their disks
  };
  // Viewers share a result for a moment, so their number does not multiply the work.
  ActivityReply sum(const ActivityRequest& request, const std::function<Members()>& members);

 private:
  struct Report {
    std::optional<Load> load;  // none: the mount has not renewed its session yet
    TimePoint heard{};
    std::optional<Activity> details;
    TimePoint details_heard{};
  };
  bool watched() const { return clock_.now() < watched_until_; }
  ActivityReply sum_mounts(const std::map<SessionId, std::string>& mounts) const;

  const Clock& clock_;
  std::map<SessionId, Report> reports_;
  TimePoint watched_since_{};
  TimePoint watched_until_{};
  ActivityReply sum_;
  TimePoint sum_until_{};
};

}  // namespace cairn
