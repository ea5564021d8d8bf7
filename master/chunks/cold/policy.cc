#include "master/chunks/cold/policy.h"

#include <algorithm>
#include <fmt/format.h>

#include "common/base/part_id.h"
#include "master/namespace/cold/cold_goals.h"
#include "master/placement/parts_plan.h"

namespace cairn {

namespace {

constexpr uint64_t kShortOfSpaceDivisor = 10;  // space is short while less than a tenth is free
constexpr Duration kColdAfterIfShort = std::chrono::hours(1);
constexpr Duration kPostponedMax = std::chrono::hours(24);  // then a postponed chunk is examined again
constexpr uint32_t kCodedFromBytes = kMiB;                  // six records instead of three, and a trailer

// False if the chunk is so small or so sparse that parts would cost more than they save.
bool is_worth_coding(const ColdRules& rules, const ChunkEntry& entry) {
  const ChunkRecord& chunk = entry.chunk;
  if (entry.id > kLastCodableChunk || chunk.allocated_bytes == 0) return false;
  return rules.codes_any_chunk ||
         (chunk.allocated_bytes >= kCodedFromBytes && chunk.allocated_bytes >= chunk.length / 2);
}

}  // namespace

Duration cold_after(const ChunkRoom& room) {
  uint64_t total = 0, free = 0;
  for (const ServerId id : room.servers.ids()) {
    total += room.servers.find(id)->space.total_bytes;
    free += room.servers.find(id)->space.free_bytes;
  }
  const Duration usual = std::chrono::milliseconds(room.options.cold_after_ms);
  return free < total / kShortOfSpaceDivisor ? std::min(usual, kColdAfterIfShort) : usual;
}

std::string coding_obstacle(const ChunkRoom& room) {
  if (room.core.machine().restore()) return "the restored metadata is not accepted yet: run 'cairn metadata accept'";
  const ClusterView view = room.servers.view();
  const Code& code = kFourPlusTwo;
  if (const size_t machines = machines_for_parts(view); machines < code.machines_needed()) {
    return fmt::format("{} needs {} machines, but only {} {} chunks: add chunkservers", code.name(),
                       code.machines_needed(), machines, machines == 1 ? "accepts" : "accept");
  }
  if (plan_parts(view, code, 0, 0).empty())
    return fmt::format("fewer than {} machines have free space: add disks, or delete files", code.machines_needed());
  if (const ServerView* away = awaited_for_parts(view, code)) {
    return fmt::format("chunkserver {} is {}, and parts need it to survive the loss of a failure domain",
                       room.address_of(away->server).address, away->is_alive() ? "in maintenance" : "down");
  }
  return {};
}

ColdRules cold_rules(const ChunkRoom& room) {
  const auto before_s = [&room](Duration age) {
    return (room.clock().wall().ns - age / std::chrono::nanoseconds(1)) / 1'000'000'000;
  };
  const Duration cold_age = cold_after(room);
  return {before_s(cold_age), before_s(std::min(cold_age, kPostponedMax)), room.options.codes_any_chunk};
}

ColdVerdict judge_cold(const ColdRules& rules, const ChunkEntry& entry) {
  const ChunkRecord& chunk = entry.chunk;
  const std::optional<ColdForm> form = cold_form(chunk);
  if (!form || chunk.refs == 0 || chunk.state != ChunkState::kSealed || chunk.pending) return {};
  if (form == ColdForm::kDecoding) return {ColdAction::kDecode, std::nullopt};
  const int64_t since_s = chunk.cold.since_s;
  const bool cools = form == ColdForm::kWarm && since_s < rules.cold_before_s;
  const bool due = form == ColdForm::kPostponed && since_s < rules.retry_before_s;
  if (!cools && !due && form != ColdForm::kWaiting) return {};

  const Goal goal = chunk.cold_goal();
  const bool small = code_of(goal) && !is_worth_coding(rules, entry);
  const ColdStage stage = small ? ColdStage::kSmall : ColdStage::kCold;
  ColdVerdict verdict;
  if (stage != chunk.cold.stage) verdict.new_stage = stage;
  if (code_of(goal) && !small) {
    verdict.action = ColdAction::kCode;
  } else if (!small || goal.label() != 0) {
    verdict.action = ColdAction::kRepair;
  }
  return verdict;
}

}  // namespace cairn
