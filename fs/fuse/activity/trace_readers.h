// TraceReaders queues calls for each `cairn trace`. If a reader is slow, its queue drops calls and counts them.
//
// Event-loop thread only.
#pragma once

#include <deque>
#include <map>
#include <utility>
#include <vector>

#include "fs/fuse/activity/programs.h"
#include "fs/fuse/activity/slow_calls.h"

namespace cairn {

class TraceReaders {
 public:
  TraceReaders(Programs& programs, const SlowCalls& slow) : programs_(programs), slow_(slow) {}

  // No reader wants quicker calls. Duration::max() without readers.
  Duration threshold() const;
  // Whether add() might queue such a call. Otherwise this counts it as lost where necessary.
  bool offer(const Program& program, Duration took, int error, TimePoint now);
  // Call it directly after an offer() that has returned true.
  void add(const PlacedCall& call);

  // `process`: of the reader. The answer fits into an ioctl. kBusy: too many readers.
  Result<TraceReply> read(const Viewer& viewer, uint32_t process, const TraceRequest& request, TimePoint now);
  // Removes readers that no longer ask.
  void expire(TimePoint now);

 private:
  struct Reader {
    TraceRequest filter;
    uint32_t process = 0;
    TimePoint asked{};
    std::deque<CallRecord> calls;
    size_t bytes = 0;  // of `calls`
    uint64_t lost = 0;
    bool wants_offered = false;

    void push(CallRecord call);
  };
  bool matches(const Reader& reader, const Program& program, Duration took, int error, TimePoint now);

  Programs& programs_;
  const SlowCalls& slow_;
  std::map<std::pair<Viewer, uint64_t>, Reader> readers_;
};

}  // namespace cairn
