#include "bench/scale/requests.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "common/runtime/task_group.h"
#include "fs/client/master/master_link.h"

namespace cairn {

namespace {

using Seconds = std::chrono::duration<double>;

struct Requests {
  Task<Result<void>> send(uint64_t file) {
    if (options.kind == "status") {
      const Result<MasterStatusReply> status = co_await link.ask(MasterStatusRequest{});
      co_return status ? Result<void>() : status.error();
    }
    if (options.kind == "lookup") {
      const LookupRequest lookup{
          .parent = LargeCluster::parent(file), .name = LargeCluster::name(file), .chunks = true};
      const Result<EntryReply> found = co_await link.ask(lookup);
      if (!found) co_return found.error();
      co_return found->attributes.inode == LargeCluster::inode(file) ? Result<void>() : ErrorCode::kNotFound;
    }
    MetaOp change = SetAttributesOp{.inode = LargeCluster::inode(file), .mode = 0600};
    if (options.kind == "create") {
      change = CreateOp{.parent = LargeCluster::parent(file),
                        .name = fmt::format("new-{:x}.jpg", world.random().next_u64()),
                        .mode = 0644};
    }
    const Result<MutationReply> done = co_await link.mutate(std::move(change));
    co_return done ? Result<void>() : done.error();
  }

  Task<void> work() {
    while (result && sent < options.count && Seconds(world.clock().now() - begun).count() < options.seconds) {
      const uint64_t number = sent++;
      if (options.per_second > 0)
        (void)co_await pauses.sleep_until(begun + (Duration(std::chrono::seconds(number)) / options.per_second));
      const TimePoint asked = world.clock().now();
      Result<void> done = co_await send(world.random().below(cluster.files));
      if (!done) result = std::move(done);
      took.push_back(world.clock().now() - asked);
    }
  }

  World& world;
  LargeCluster cluster;
  RequestOptions options;
  MasterLink link;
  TaskGroup pauses;
  TimePoint begun{};
  uint64_t sent = 0;
  std::vector<Duration> took;
  Result<void> result;
};

}  // namespace

Task<Result<std::string>> send_requests(World& world, LargeCluster cluster, std::vector<Address> masters,
                                        RequestOptions options) {
  Requests requests{.world = world,
                    .cluster = cluster,
                    .options = options,
                    .link = MasterLink(world, {.masters = std::move(masters), .program = "scale_load"}),
                    .pauses = TaskGroup(world.executor(), world.clock())};
  requests.result = co_await requests.link.open_session();
  requests.begun = world.clock().now();
  TaskGroup workers(world.executor(), world.clock());
  for (uint32_t i = 0; i < options.in_flight; ++i)
    workers.spawn(requests.work());
  co_await workers.stop();
  const double seconds = Seconds(world.clock().now() - requests.begun).count();
  co_await requests.link.close(world.clock().now() + std::chrono::seconds(5));
  if (!requests.result) co_return requests.result.error();

  std::vector<Duration>& took = requests.took;
  std::ranges::sort(took);
  const auto count = static_cast<double>(took.size());
  const auto ms = [&](double part) { return Seconds(took.at(static_cast<size_t>((count - 1) * part))).count() * 1000; };
  co_return fmt::format(R"({{"per_second": {:.0f}, "p50_ms": {:.2f}, "p99_ms": {:.2f}, "max_ms": {:.0f}}})",
                        count / seconds, ms(0.5), ms(0.99), ms(1));
}

}  // namespace cairn
