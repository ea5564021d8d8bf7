#include "fs/admin/events/events.h"

#include <utility>

#include "common/base/quantity.h"
#include "fs/admin/cluster/ask_masters.h"

namespace cairn {

Task<Result<EventsReply>> list_events(RealWorld& world, Cluster cluster) {
  return ask_masters(world, std::move(cluster), EventsRequest{}, kAskLimit);
}

boost::json::object events_json(const EventsReply& reply) {
  boost::json::array events;
  for (const ClusterEvent& event : reply.events) {
    boost::json::object one{{"time", utc_text(event.time_ns)}, {"kind", event.kind}, {"text", event.text}};
    if (event.server != 0) one["server"] = to_string(ServerId(event.server));
    events.push_back(std::move(one));
  }
  boost::json::value since;
  if (!reply.events.empty()) since = utc_text(reply.events.front().time_ns);
  return {{"complete_since", std::move(since)}, {"events", std::move(events)}};
}

}  // namespace cairn
