#include "fs/admin/json/activity_json.h"

#include <utility>
#include <vector>

#include "common/base/quantity.h"
#include "fs/admin/activity/activity.h"

namespace cairn {

namespace {

boost::json::object load_json(const Load& load) {
  return {{"calls_per_second", load.calls},
          {"read_bytes_per_second", load.read_bytes},
          {"written_bytes_per_second", load.written_bytes},
          {"wait_us_per_second", load.wait_us},
          {"limited_us_per_second", load.limited_us}};
}

boost::json::array rows_json(const std::vector<LoadRow>& rows) {
  boost::json::array out;
  for (const LoadRow& row : rows) {
    boost::json::object one = load_json(row.load);
    one["name"] = row.name;
    one["reported"] = row.reported;
    if (!row.place.empty()) one["place"] = row.place;
    if (row.places != 0) one["places"] = row.places;
    if (row.process != 0) one["pid"] = row.process;
    out.push_back(std::move(one));
  }
  return out;
}

boost::json::array waits_json(const std::vector<Wait>& waits) {
  boost::json::array out;
  for (const Wait& wait : waits)
    out.push_back(wait_json(wait));
  return out;
}

}  // namespace

boost::json::object wait_json(const Wait& wait) {
  return {{"for", to_string(wait.kind)},
          {"server", wait.server},
          {"object", wait.object},
          {"text", describe(wait)},
          {"us", wait.time_us}};
}

boost::json::object call_json(const CallRecord& call) {
  boost::json::object out{{"time", utc_text(call.began)},
                          {"time_us", call.began / 1000},
                          {"user", caller_name(call.uid)},
                          {"program", call.program},
                          {"pid", call.process},
                          {"call", call.call},
                          {"path", call.path},
                          {"result", result_name(call)},
                          {"bytes", call.bytes},
                          {"duration_us", call.duration_us},
                          {"waits", waits_json(call.waits)}};
  if (!call.mount.empty()) out["mount"] = call.mount;
  return out;
}

boost::json::object summary_json(const CallSummary& summary) {
  boost::json::array calls;
  for (const auto& [name, sum] : summary.by_call) {
    calls.push_back({{"call", name},
                     {"calls", sum.calls},
                     {"errors", sum.errors},
                     {"duration_us", sum.time_us},
                     {"longest_us", sum.longest_us}});
  }
  return {{"summary", std::move(calls)}, {"waits", waits_json(summary.longest_waits())}, {"lost", summary.lost}};
}

boost::json::object activity_json(const ActivityReply& reply) {
  const Activity& activity = reply.activity;
  boost::json::array slowest;
  for (const CallRecord& call : activity.slowest)
    slowest.push_back(call_json(call));
  return {{"complete", reply.complete},
          {"own_only", reply.own_only},
          {"total", load_json(activity.total)},
          {"mounts_total", reply.mounts_total},
          {"mounts_not_reported", reply.mounts_not_reported},
          {"mounts", rows_json(reply.mounts)},
          {"users", rows_json(activity.users)},
          {"programs", rows_json(activity.programs)},
          {"directories", rows_json(activity.directories)},
          {"files", rows_json(activity.files)},
          {"chunkservers", rows_json(reply.chunkservers)},
          {"disks", rows_json(reply.disks)},
          {"slowest", std::move(slowest)}};
}

}  // namespace cairn
