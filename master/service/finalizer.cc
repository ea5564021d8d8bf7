#include "master/service/finalizer.h"

#include <algorithm>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "common/base/log.h"
#include "common/base/quantity.h"
#include "common/proto/release_level.h"
#include "common/proto/voter_state.h"
#include "common/runtime/brief_address.h"

namespace cairn {

namespace {
static_assert(kReleaseLevel == kApplyLevel);
constexpr const char* kPreviousRelease = "0.7.0";
constexpr Duration kLookForObstaclesEvery = std::chrono::seconds(5);
constexpr size_t kObstaclesNamedMax = 10;
}  // namespace

std::vector<std::string> finalize_obstacles(const std::vector<GroupMember>& masters,
                                            const std::vector<ServerRelease>& chunkservers) {
  std::vector<std::string> found;
  for (const GroupMember& master : masters) {
    if (master.silent_ms > kVoterSilentMs) {
      found.push_back(master_words(master.address) + " is down");
    } else if (master.apply_level < kApplyLevel) {
      found.push_back(master_words(master.address) + " runs an older version");
    }
  }
  for (const ServerRelease& server : chunkservers) {
    if (server.level >= kApplyLevel) continue;
    found.push_back("chunkserver " + brief_address(server.address) +
                    (server.level ? " runs an older version" : " has not contacted the new leader yet"));
  }
  if (found.size() > kObstaclesNamedMax) {
    const size_t more = found.size() - kObstaclesNamedMax;
    found.resize(kObstaclesNamedMax);
    found.push_back(fmt::format("and {} more", more));
  }
  return found;
}

Finalizer::Finalizer(MasterCore& core, const Overview& overview, Events& events, Duration after)
    : core_(core),
      overview_(overview),
      events_(events),
      after_(after),
      tasks_(core.world().executor(), core.world().clock()) {}

std::vector<std::string> Finalizer::look() {
  std::vector<std::string> obstacles = finalize_obstacles(core_.log().members(), overview_.releases());
  if (!obstacles.empty()) due_.reset();
  if (obstacles.empty() && !due_) due_ = core_.world().clock().now() + after_;
  return obstacles;
}

FormatStatus Finalizer::status() {
  if (is_finalized()) return {.finalized = true};
  FormatStatus status{.previous = kPreviousRelease, .obstacles = look()};
  if (due_)
    status.finalizes_in_ms = static_cast<uint64_t>(std::max<int64_t>((*due_ - core_.world().clock().now()) / 1ms, 1));
  return status;
}

Task<Result<FinalizeReply>> Finalizer::finalize(FinalizeRequest /*request*/, RpcRequest /*rpc*/) {
  if (is_finalized()) co_return FinalizeReply{.changed = false};
  if (const std::vector<std::string> obstacles = look(); !obstacles.empty()) {
    co_return Error(ErrorCode::kConflict,
                    fmt::format("{}: first start all masters, and upgrade all servers", fmt::join(obstacles, ", ")));
  }
  const Result<void> raised = co_await core_.raise_level();
  if (!raised) co_return raised.error();
  log_info("master.finalized", "level={} by=administrator", kApplyLevel);
  co_return FinalizeReply{.changed = true};
}

Task<void> Finalizer::run() {
  while (!is_finalized()) {
    if (look().empty() && core_.world().clock().now() >= *due_) {
      const Result<void> raised = co_await core_.raise_level();
      if (raised) {
        log_info("master.finalized", "level={} by=timer", kApplyLevel);
        const std::string waited = duration_text(static_cast<uint64_t>(after_ / 1ms));
        co_await events_.record_action("the leader finalized the upgrade, after all servers had run it for " + waited);
      }
    }
    (void)co_await tasks_.sleep_for(kLookForObstaclesEvery);
  }
}

}  // namespace cairn
