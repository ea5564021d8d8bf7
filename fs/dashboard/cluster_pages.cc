#include "fs/dashboard/cluster_pages.h"

#include <utility>

#include "common/base/quantity.h"
#include "common/http/http_request.h"
#include "fs/admin/activity/activity.h"
#include "fs/admin/cluster/servers.h"
#include "fs/admin/cluster/status.h"
#include "fs/admin/events/events.h"
#include "fs/admin/files/locks.h"
#include "fs/admin/json/activity_json.h"
#include "fs/admin/json/cluster_json.h"
#include "fs/admin/json/locks_json.h"

namespace cairn {

namespace {

using Masters = std::vector<Address>;

Task<PageAnswer> status_page(RealWorld& world, Masters masters, std::string /*query*/) {
  const ClusterStatus status = co_await cluster_status(world, std::move(masters), true);
  co_return boost::json::value(status_json(status));
}

Task<PageAnswer> top_page(RealWorld& world, Masters masters, std::string /*query*/) {
  const Result<ActivityReply> activity = co_await cluster_activity(world, std::move(masters), true);
  if (!activity) co_return activity.error();
  co_return boost::json::value(activity_json(*activity));
}

Task<PageAnswer> events_page(RealWorld& world, Masters masters, std::string /*query*/) {
  const Result<EventsReply> events = co_await list_events(world, std::move(masters));
  if (!events) co_return events.error();
  co_return boost::json::value(events_json(*events));
}

Task<PageAnswer> locks_page(RealWorld& world, Masters masters, std::string /*query*/) {
  const Result<ListLocksReply> locks = co_await list_locks(world, std::move(masters), InodeId());
  if (!locks) co_return locks.error();
  boost::json::value page = locks_json(*locks);
  for (boost::json::value& lock : page.at("locks").as_array())  // JavaScript would round the inodes of snapshots
    lock.at("inode") = std::to_string(lock.at("inode").as_uint64());
  co_return page;
}

Task<PageAnswer> break_lock_page(RealWorld& world, Masters masters, std::string query) {
  const std::optional<uint64_t> inode = parse_decimal<uint64_t>(query_value(query, "inode"));
  if (!inode) co_return Error(ErrorCode::kInvalid, "the inode must be a number");
  const MountedFile file{.inode = InodeId(*inode), .cluster = std::move(masters)};
  const Result<BreakLocksReply> broken = co_await break_locks(world, file);
  if (!broken) co_return broken.error();
  co_return boost::json::value({{"broken", locks_json(broken->locks, SessionNames(broken->sessions))}});
}

// The whole id, as in the status.
Result<ServerId> server_in(const std::string& query) {
  const std::string text = query_value(query, "server");
  ServerId id;
  const char* const end = std::to_address(text.end());
  if (std::from_chars(text.data(), end, id.value, 16).ptr == end && id) return id;
  return refuse_text(text, "is not the id of a chunkserver");
}

Task<PageAnswer> disks_page(RealWorld& world, Masters masters, std::string query) {
  const Result<ServerId> server = server_in(query);
  if (!server) co_return server.error();
  const Result<Cluster> cluster = co_await identify_cluster(world, std::move(masters));
  if (!cluster) co_return cluster.error();
  const Result<std::vector<ServerStatus>> servers = co_await list_servers(world, *cluster, *server);
  if (!servers) co_return servers.error();
  co_return boost::json::value(disks_json(cluster->id, *servers));
}

Task<PageAnswer> stop_page(RealWorld& world, Masters masters, std::string query) {
  const Result<AllServers> all = co_await list_all_servers(world, masters);
  if (!all) co_return all.error();
  const Result<StoppingServers> chosen = choose_stopping(*all, {query_value(query, "server")});
  if (!chosen) co_return chosen.error();
  const Result<StopVerdict> verdict = co_await judge_stop(world, masters, *all, *chosen, nullptr);
  if (!verdict) co_return verdict.error();
  co_return boost::json::value(stop_json(*chosen, *verdict));
}

template <ServerCare kCare>
Task<PageAnswer> care_page(RealWorld& world, Masters masters, std::string query) {
  const Result<ServerId> server = server_in(query);
  if (!server) co_return server.error();
  const Result<uint64_t> for_ms =
      kCare == ServerCare::kMaintenance ? parse_typed_duration_ms(query_value(query, "for")) : 0;
  if (!for_ms) co_return for_ms.error();
  const ServerChange change{.care = kCare, .for_ms = *for_ms};
  const Result<CareForServerReply> reply = co_await care_for_server(world, std::move(masters), *server, change);
  if (!reply) co_return reply.error();
  co_return boost::json::value(
      {{"chunks", reply->chunks}, {"warning", reply->warning}, {"less_safe", reply->less_safe}});
}

}  // namespace

void add_cluster_pages(ApiPages& pages, RealWorld& world, const std::vector<Address>& masters) {
  using enum ApiPage::Kind;
  const auto add = [&](const char* name, ApiPage::Kind kind,
                       Task<PageAnswer> (*page)(RealWorld&, Masters, std::string)) {
    pages[name] = {.kind = kind, .answer = [&world, &masters, page](std::string query) {
                     return page(world, masters, std::move(query));
                   }};
  };
  add("status", kShared, status_page);
  add("top", kShared, top_page);
  add("events", kShared, events_page);
  add("locks", kShared, locks_page);
  add("disks", kQuery, disks_page);
  add("ok-to-stop", kQuery, stop_page);
  add("drain", kAction, care_page<ServerCare::kDrain>);
  add("undrain", kAction, care_page<ServerCare::kUndrain>);
  add("maintenance", kAction, care_page<ServerCare::kMaintenance>);
  add("break-locks", kAction, break_lock_page);
}

}  // namespace cairn
