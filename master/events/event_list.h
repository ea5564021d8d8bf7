// EventList keeps the last kEventsMax events in the masters' state (docs/internals/protocol.md, "Events"). An event is
// only in the leader's memory until store() succeeds.
//
// Loop thread only. Lives for one term.
#pragma once

#include <cstdint>
#include <deque>
#include <string>
#include <string_view>

#include "common/runtime/sync.h"
#include "master/core/core.h"

namespace cairn {

// Longer texts are cut off, so that all events fit into one answer.
inline constexpr size_t kEventTextBytesMax = 400;

// The format is in docs/internals/formats.md, "Metadata records".
std::string encode_event(const ClusterEvent& event);
Result<void> decode_event(std::string_view bytes, ClusterEvent& event);

class EventList {
 public:
  explicit EventList(MasterCore& core) : core_(core), storing_(core.world().executor()) {}

  // Sets the event's time.
  void add(ClusterEvent event);
  // Logs the added events, if all masters can apply that. After a failure, the next call tries again.
  Task<void> store();
  // All events, including those that are not stored yet.
  Task<Result<EventsReply>> read();

 private:
  MasterCore& core_;
  Mutex storing_;
  uint64_t first_unstored_ = 0;        // its number in this term
  std::deque<ClusterEvent> unstored_;  // at most kEventsMax
};

}  // namespace cairn
