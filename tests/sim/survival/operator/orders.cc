#include "tests/sim/survival/operator/orders.h"

#include <algorithm>
#include <fmt/format.h>
#include <utility>

namespace cairn::survival {

namespace {

constexpr Duration kExpiresEarlyBy = 2s;   // the answer to the order takes time
constexpr Duration kExpiresLateBy = 30s;   // the log's time stands still while no master leads
constexpr Duration kUnloggedTimeMax = 5s;  // a new leader continues from the time of the last entry

CareForServerRequest maintenance_of(ServerId server, Duration time) {
  return {.server = server, .care = ServerCare::kMaintenance, .for_ms = static_cast<uint64_t>(time / 1ms)};
}

}  // namespace

CareForServerReply Orders::send(CareForServerRequest request) {
  const Result<CareForServerReply> reply = scene_.administrator.ask(std::move(request));
  if (!reply) scene_.fail("an order fails: " + reply.error().message());
  if (reply && !reply->warning.empty()) scene_.tell("warning: " + reply->warning);
  return reply.value_or(CareForServerReply());
}

CareForServerReply Orders::set_draining(size_t server, bool draining) {
  scene_.tell(fmt::format("server{} is {}", server, draining ? "drained" : "no longer drained"));
  scene_.servers.set_draining(server, draining);
  return send({.server = scene_.id_of(server), .care = draining ? ServerCare::kDrain : ServerCare::kUndrain});
}

CareForServerReply Orders::set_maintenance(size_t server, Duration time) {
  note_maintenance(server, time);
  return send(maintenance_of(scene_.id_of(server), time));
}

void Orders::note_maintenance(size_t server, Duration time) {
  scene_.tell(fmt::format("server{} is in maintenance for {} ms", server, time / 1ms));
  scene_.count(time > 0s ? "maintenances: begun" : "maintenances: ended");
  scene_.servers.set_in_maintenance(server, time > 0s);
  maintenance_ends_[server] = scene_.simulator().now() + time;
}

void Orders::drain_during_maintenance(size_t server, Duration time) {
  const auto answer = std::make_shared<std::optional<Result<CareForServerReply>>>();
  const CareForServerRequest request = maintenance_of(scene_.id_of(server), time);
  note_maintenance(server, time);
  scene_.administrator.node().spawn(keep_result(scene_.ask(request), answer));
  set_draining(server, true);
  scene_.simulator().run_until([&] { return answer->has_value(); }, 60s);
  if (!answer->value()) send(request);
}

std::optional<StatusReply> Orders::status() {
  Result<StatusReply> status = scene_.ask_leader(StatusRequest{.sessions_max = 1});
  if (!status || !scene_.cluster.leading_master()) return std::nullopt;
  for (const size_t server : scene_.servers.all()) {
    const auto shown = std::ranges::find(status->servers, scene_.id_of(server), &ServerStatus::server);
    if (shown != status->servers.end()) compare(server, *shown);
  }
  if (expired_at_.empty() || !scene_.options.gaps->avoids(Gap::kMaintenanceReturns)) return std::move(*status);
  for (const auto& [server, time] : std::exchange(expired_at_, {})) {  // an order is in the log, unlike an expiry
    if (scene_.cluster.leading_master()) set_maintenance(server, 0s);
  }
  return this->status();
}

bool Orders::has_just_expired(size_t server) const {
  return expired_at_.contains(server) && scene_.simulator().now() < expired_at_.at(server) + kUnloggedTimeMax &&
         scene_.options.gaps->excuse(Gap::kMaintenanceReturns);
}

void Orders::compare(size_t server, const ServerStatus& shown) {
  const auto fail = [&](const char* what) { scene_.fail(fmt::format("the status {} of server{}", what, server)); };
  if (shown.draining != scene_.servers.is_draining(server)) fail("is wrong about the drain");
  if (shown.maintenance_ms > 0 && !scene_.servers.is_in_maintenance(server) && has_just_expired(server))
    scene_.servers.set_in_maintenance(server, true);
  const bool was_announced = scene_.servers.is_in_maintenance(server);
  const Duration left = maintenance_ends_[server] - scene_.simulator().now();
  if (shown.maintenance_ms > 0 && (!was_announced || left < -kExpiresLateBy)) fail("still shows a maintenance");
  if (shown.maintenance_ms > 0 || !was_announced) return;
  if (left > kExpiresEarlyBy) fail("omits the maintenance");
  scene_.tell(fmt::format("the maintenance of server{} has expired", server));
  scene_.count("maintenances: expired");
  expired_at_[server] = maintenance_ends_[server];
  scene_.servers.set_in_maintenance(server, false);
}

}  // namespace cairn::survival
