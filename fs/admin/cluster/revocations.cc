#include "fs/admin/cluster/revocations.h"

#include <algorithm>

#include "common/runtime/task_group.h"
#include "fs/admin/cluster/ask_masters.h"

namespace cairn {

namespace {

// With a larger difference between the clocks, waiting would take too long.
constexpr Duration kClocksWait = std::chrono::seconds(5);

}  // namespace

WallTime revoked_before(const RevokedName& revoked) {
  return {static_cast<int64_t>(revoked.before_ns)};
}

Task<Result<Revocation>> revoke_certificates(RealWorld& world, Cluster cluster, std::string name) {
  Result<RevokeReply> reply = co_await ask_masters(world, cluster, RevokeRequest{.name = name}, kAskLimit);
  if (!reply) co_return reply.error();
  auto entry = std::ranges::find(reply->revoked, name, &RevokedName::name);
  if (entry == reply->revoked.end()) co_return Error(ErrorCode::kAgain, "the masters did not store it: try again");
  co_return Revocation{.before = revoked_before(*entry), .sessions = reply->sessions};
}

Task<Result<std::vector<RevokedName>>> list_revoked(RealWorld& world, Cluster cluster) {
  Result<RevokeReply> reply = co_await ask_masters(world, cluster, RevokeRequest{}, kAskLimit);
  if (!reply) co_return reply.error();
  co_return std::move(reply->revoked);
}

Task<std::optional<ClockBehind>> wait_for_next_second(World& world, WallTime revoked) {
  constexpr int64_t kSecond = 1'000'000'000;
  const int64_t good_from = (revoked.ns + kSecond - 1) / kSecond * kSecond;
  TaskGroup pauses(world.executor(), world.clock());
  const Duration left(good_from - world.clock().wall().ns);
  if (left > kClocksWait) co_return ClockBehind{.by = left, .good_from = {good_from}};
  while (world.clock().wall().ns < good_from) {
    Result<void> slept = co_await pauses.sleep_for(Duration(good_from - world.clock().wall().ns));
    if (!slept) break;
  }
  co_return std::nullopt;
}

}  // namespace cairn
