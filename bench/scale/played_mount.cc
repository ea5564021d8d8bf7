#include "bench/scale/played_mount.h"

#include <chrono>
#include <utility>

namespace cairn {

namespace {
// What each mount reports to a new leader. No leader has granted these leases, so the first report adds a bit to the
// mount's footprint. No client uses these inodes, so nothing can have changed them meanwhile.
constexpr uint64_t kLeases = 1000;
constexpr uint64_t kUnusedInode = 1'000'000'000;
// As in LeaseKeeper and OrderTaker.
constexpr Duration kWait = std::chrono::seconds(20);
constexpr Duration kAgain = std::chrono::milliseconds(50);
}  // namespace

PlayedMount::PlayedMount(World& world, const std::vector<Address>& masters)
    : world_(world),
      link_(world, {.masters = masters, .host = "played", .mountpoint = "/mnt", .program = "scale_load"}),
      tasks_(world.executor(), world.clock()) {
  link_.set_open_inodes([] { return std::vector<InodeId>(); });
  link_.set_leases(
      [] {
        std::vector<HeldLease> leases;
        leases.reserve(kLeases);
        for (uint64_t i = 0; i < kLeases; ++i)
          leases.push_back({.inode = InodeId{kUnusedInode + i}});
        return leases;
      },
      [](uint64_t) {});
}

TimePoint PlayedMount::wait_end() const {
  return world_.clock().now() + kWait;
}

Task<Result<void>> PlayedMount::start() {
  Result<void> opened = co_await link_.open_session();
  if (!opened) co_return opened;
  tasks_.spawn(take_recalls());
  tasks_.spawn(take_orders());
  co_return opened;
}

// No client changes what the mount holds, so it expects no recalls.
Task<void> PlayedMount::take_recalls() {
  for (TakeRecallsRequest request;;) {
    const Result<TakeRecallsReply> reply = co_await link_.ask_session(request, wait_end(), true);
    if (!reply && !reply.failed_with(ErrorCode::kTimeout)) (void)co_await tasks_.sleep_for(kAgain);
    if (!reply || reply->recalls.empty()) continue;
    messages_ += reply->recalls.size();
    request = {.term = reply->term, .after = reply->recalls.back().sequence};
  }
}

Task<void> PlayedMount::take_orders() {
  for (TakeOrderRequest request;;) {
    const Result<Order> order = co_await link_.ask_session(request, wait_end(), true);
    if (!order && !order.failed_with(ErrorCode::kTimeout)) (void)co_await tasks_.sleep_for(kAgain);
    if (!order) continue;
    const bool is_new = std::pair(order->term, order->number) > std::pair(request.term, request.number);
    request = {.term = order->term, .number = order->number, .reclaims = order->reclaims};
    if (!is_new) continue;
    ++messages_;
    const TakeOrderRequest done{.term = order->term, .number = order->number, .done = true};
    (void)co_await link_.ask_session(done, wait_end());
  }
}

}  // namespace cairn
