// WriterWaits knows which sessions cannot write because they wait for the masters: for copies of a chunk, for free
// space, or for chunkservers. Such a session may be unable to answer a recall, and must not be ended for that. Readers
// count too, if all servers of their chunk are down.
//
// Event-loop thread only. Must outlive its Work objects.
#pragma once

#include <algorithm>
#include <chrono>
#include <map>

#include "common/base/ids.h"
#include "common/runtime/clock.h"

namespace cairn {

class WriterWaits {
 public:
  explicit WriterWaits(Clock& clock) : clock_(clock) {}

  // The leader works on a chunk for the session while this exists. That counts as a wait once it has taken long.
  class Work {
   public:
    Work(WriterWaits& waits, SessionId session)
        : waits_(waits), entry_(waits.working_.emplace(session, waits.clock_.now())) {}
    ~Work() {
      if (waits_.is_long(entry_->second)) waits_.note(entry_->first);
      waits_.working_.erase(entry_);
    }
    Work(const Work&) = delete;
    Work& operator=(const Work&) = delete;

   private:
    WriterWaits& waits_;
    std::multimap<SessionId, TimePoint>::iterator entry_;
  };
  // The session has had to wait just now, and will probably ask again.
  void note(SessionId session) { noted_[session] = clock_.now(); }
  // Likewise, and the leader itself sees too few chunkservers for it.
  void note_outage(SessionId session) { noted_[session] = in_outage_[session] = clock_.now(); }

  bool waits_for_servers(SessionId session) const {
    const auto noted = in_outage_.find(session);
    return noted != in_outage_.end() && is_recent(noted->second);
  }

  bool waits(SessionId session) const {
    if (const auto noted = noted_.find(session); noted != noted_.end() && is_recent(noted->second)) return true;
    const auto [begin, end] = working_.equal_range(session);
    return std::any_of(begin, end, [this](const auto& work) { return is_long(work.second); });
  }
  void forget_old() {
    const auto is_old = [this](const auto& noted) { return !is_recent(noted.second); };
    std::erase_if(noted_, is_old);
    std::erase_if(in_outage_, is_old);
  }

 private:
  static constexpr Duration kLongWork = std::chrono::seconds(1);   // a version bump without copies is much quicker
  static constexpr Duration kAsksAgain = std::chrono::seconds(2);  // longer than the pauses of a mount

  bool is_long(TimePoint began) const { return clock_.now() >= began + kLongWork; }
  bool is_recent(TimePoint noted) const { return clock_.now() < noted + kAsksAgain; }

  Clock& clock_;
  std::multimap<SessionId, TimePoint> working_;  // with the start of each Work
  std::map<SessionId, TimePoint> noted_;
  std::map<SessionId, TimePoint> in_outage_;
};

}  // namespace cairn
