#include "master/namespace/cold/cold_goals.h"

#include <algorithm>

namespace cairn {

uint32_t cold_seconds(FileTime time) {
  return static_cast<uint32_t>(std::clamp<int64_t>(time / 1'000'000'000, 0, UINT32_MAX));
}

void add_wish(ChunkRecord& chunk, Goal wish, FileTime written) {
  if (!wish.is_set()) return;
  std::vector<ColdWish>& wishes = chunk.cold.wishes;
  if (wishes.empty()) chunk.cold.since_s = cold_seconds(written);
  const auto same = std::ranges::find(wishes, wish, &ColdWish::goal);
  ++(same == wishes.end() ? wishes.emplace_back(wish) : *same).refs;
}

void drop_wish(ChunkRecord& chunk, Goal wish) {
  std::vector<ColdWish>& wishes = chunk.cold.wishes;
  const auto same = std::ranges::find(wishes, wish, &ColdWish::goal);
  if (same == wishes.end() || --same->refs > 0) return;
  wishes.erase(same);
  if (wishes.empty()) chunk.cold = {};
}

std::optional<ColdForm> cold_form(const ChunkRecord& chunk) {
  const Goal wanted = chunk.cold_goal();
  const std::optional<Code> code = code_of(wanted);
  if (chunk.is_coded())
    return code && code->number == chunk.parts.value().code ? ColdForm::kCoded : ColdForm::kDecoding;
  if (!wanted.is_set()) return std::nullopt;
  const ColdStage stage = chunk.cold.stage;
  if (stage == ColdStage::kWarm || chunk.state == ChunkState::kOpen) return ColdForm::kWarm;
  if (!code) return ColdForm::kCopies;
  if (stage == ColdStage::kSmall) return ColdForm::kSmall;
  return stage == ColdStage::kPostponed ? ColdForm::kPostponed : ColdForm::kWaiting;
}

std::string_view to_string(ColdForm form) {
  constexpr std::array<std::string_view, kColdForms> kNames = {"warm",      "copies", "waiting", "small",
                                                               "postponed", "coded",  "decoding"};
  return kNames.at(static_cast<size_t>(form));
}

uint64_t cold_stored_bytes(const ChunkRecord& chunk, uint32_t allocated_bytes) {
  if (chunk.is_coded()) return chunk.parts.value().layout().stored_bytes(allocated_bytes);
  return chunk.goal_now().stored_bytes(allocated_bytes);
}

ColdCounters cold_counters_of(const ChunkRecord& chunk) {
  ColdCounters share;
  share.begun = chunk.parts && !chunk.is_coded() ? 1 : 0;
  const std::optional<ColdForm> form = cold_form(chunk);
  if (!form) return share;
  share.chunks.at(static_cast<size_t>(*form)) = 1;
  share.bytes.at(static_cast<size_t>(*form)) = chunk.allocated_bytes;
  const uint64_t stored = cold_stored_bytes(chunk, chunk.allocated_bytes);
  if (chunk.is_coded()) share.parts_bytes = stored;
  share.saved_bytes = chunk.goal.stored_bytes(chunk.allocated_bytes) - stored;
  return share;
}

void ColdCounters::add(const ColdCounters& other, int64_t sign) {
  const auto times = static_cast<uint64_t>(sign);
  for (size_t form = 0; form < kColdForms; ++form) {
    chunks.at(form) += times * other.chunks.at(form);
    bytes.at(form) += times * other.bytes.at(form);
  }
  parts_bytes += times * other.parts_bytes;
  saved_bytes += times * other.saved_bytes;
  begun += times * other.begun;
}

}  // namespace cairn
