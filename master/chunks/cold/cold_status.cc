#include "master/chunks/cold/cold_status.h"

#include <algorithm>
#include <optional>

#include "master/chunks/cold/policy.h"

namespace cairn {

ColdStatus cold_status(const ChunkRoom& room, const SurvivalWatch& survival, const std::string& label) {
  const ColdCounters cold = room.core.machine().counters().cold;
  const ClusterView view = room.servers.view();
  const std::vector<std::string> labels = room.core.machine().cluster().labels;
  const auto named = std::ranges::find(labels, label);
  const auto number = static_cast<uint8_t>(named == labels.end() ? 0 : named - labels.begin() + 1);
  const Result<SurvivalFacts> facts = survival.facts();
  const std::optional<Losses> losses = facts ? losses_of_coded(*facts, number) : std::nullopt;
  return {.warm_bytes = cold.bytes_in(ColdForm::kWarm),
          .copies_bytes = cold.bytes_in(ColdForm::kCopies),
          .waiting_bytes = cold.bytes_in(ColdForm::kWaiting),
          .small_bytes = cold.bytes_in(ColdForm::kSmall),
          .postponed_bytes = cold.bytes_in(ColdForm::kPostponed),
          .coded_bytes = cold.bytes_in(ColdForm::kCoded),
          .decoding_bytes = cold.bytes_in(ColdForm::kDecoding),
          .parts_bytes = cold.parts_bytes,
          .after_ms = static_cast<uint64_t>(cold_after(room) / std::chrono::milliseconds(1)),
          .one_machine = view.is_one_machine(),
          .obstacle = coding_obstacle(room),
          .survives = losses,
          .warning = facts ? warning_about_coding(*facts, number) : ""};
}

}  // namespace cairn
