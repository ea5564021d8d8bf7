#include "master/chunks/cold/cold_status.h"

#include <algorithm>
#include <fmt/format.h>
#include <optional>

#include "master/placement/parts_plan.h"

namespace cairn {

namespace {

constexpr uint64_t kShortOfSpacePart = 10;  // space is short while less than a tenth is free
constexpr Duration kColdAfterIfShort = std::chrono::hours(1);

}  // namespace

Duration cold_after(const ChunkRoom& room) {
  uint64_t total = 0, free = 0;
  for (const ServerId id : room.servers.ids()) {
    total += room.servers.find(id)->space.total_bytes;
    free += room.servers.find(id)->space.free_bytes;
  }
  const Duration usual = std::chrono::milliseconds(room.options.cold_after_ms);
  return free < total / kShortOfSpacePart ? std::min(usual, kColdAfterIfShort) : usual;
}

std::string coding_obstacle(const ChunkRoom& room) {
  if (room.core.machine().restore()) return "the restored metadata is not accepted yet: run 'cairn metadata accept'";
  const ClusterView view = room.servers.view();
  for (const ServerView& server : view.servers()) {
    if (server.builds_parts || !server.is_alive()) continue;
    const LiveServer& live = *room.servers.find(server.server);
    return fmt::format("chunkserver {} runs {}: upgrade it", live.address, live.program);
  }
  if (std::string mount = room.older_mount(); !mount.empty()) return mount;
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

ColdStatus cold_status(const ChunkRoom& room, const SurvivalWatch& survival, const std::string& label) {
  const ColdCounters cold = room.core.machine().counters().cold;
  const ClusterView view = room.servers.view();
  const std::vector<std::string> labels = room.core.machine().cluster().labels;
  const auto named = std::ranges::find(labels, label);
  const auto number = static_cast<uint8_t>(named == labels.end() ? 0 : named - labels.begin() + 1);
  const Result<SurvivalFacts> facts = survival.facts();
  const std::optional<Losses> losses = facts ? losses_of_coded(*facts, number) : std::nullopt;
  const bool survives_two = losses && (view.is_one_machine() ? losses->chunkservers : losses->machines) >= 2;
  return {.warm_bytes = cold.bytes_in(ColdForm::kWarm),
          .copies_bytes = cold.bytes_in(ColdForm::kCopies),
          .waiting_bytes = cold.bytes_in(ColdForm::kWaiting),
          .small_bytes = cold.bytes_in(ColdForm::kSmall),
          .postponed_bytes = cold.bytes_in(ColdForm::kPostponed),
          .coded_bytes = cold.bytes_in(ColdForm::kCoded),
          .decoding_bytes = cold.bytes_in(ColdForm::kDecoding),
          .parts_bytes = cold.parts_bytes,
          .after_ms = static_cast<uint64_t>(cold_after(room) / std::chrono::milliseconds(1)),
          .parts_per_machine = static_cast<uint8_t>(survives_two ? 1 : 2),
          .one_machine = view.is_one_machine(),
          .disks_apart = losses && losses->disks >= 2,
          .obstacle = coding_obstacle(room),
          .survives = losses,
          .warning = facts ? warning_about_coding(*facts, number) : ""};
}

}  // namespace cairn
