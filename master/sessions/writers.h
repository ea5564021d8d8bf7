// Writers tells a snapshot which sessions may have changes that the masters lack, so that only these must freeze
// (docs/decisions/020-snapshots.md). A session gets the means for such changes (an exclusive lease, a page slot, an
// open chunk) only by a request that enters here. While the others are frozen, the requests of all further sessions
// wait.
//
// Loop thread only.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <unordered_map>

#include "master/core/core.h"

namespace cairn {

class Writers {
  struct Leave {
    SessionId session;
    uint64_t round = 0;
    void operator()(Writers* writers) const;
  };

 public:
  explicit Writers(MasterCore& core)
      : core_(core), released_(core.world().executor()), round_ended_(core.world().executor()) {}

  // ---- for requests

  // The request counts as under way while this exists.
  using Ticket = std::unique_ptr<Writers, Leave>;
  // kOverload at the deadline.
  Task<Result<Ticket>> enter(SessionId session, TimePoint deadline);

  // Waits until the requests that are under way now have ended. The caller must have no ticket.
  Task<Result<void>> wait_for_earlier(TimePoint deadline);

  // ---- for the Freezer

  // From now on, each session with a request under way is a member.
  void watch();
  void add(SessionId session) { members_.insert(session); }
  const std::set<SessionId>& members() const { return members_; }
  // From now on, the requests of other sessions wait.
  void close() { closed_ = true; }
  // Ends watch() and close().
  void release();

 private:
  MasterCore& core_;
  std::unordered_map<SessionId, uint32_t> under_way_;
  std::map<uint64_t, uint32_t> by_round_;  // the same requests; each wait_for_earlier() begins a round
  uint64_t round_ = 0;
  std::set<SessionId> members_;
  bool watching_ = false;
  bool closed_ = false;
  Condition released_;
  Condition round_ended_;
};

}  // namespace cairn
