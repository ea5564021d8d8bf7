#include "fs/dashboard/history.h"

#include <bit>
#include <cmath>

#include "common/base/bytes.h"
#include "common/base/crc32c.h"

namespace cairn {

namespace {

constexpr std::string_view kHistoryMagic = "cairn history 1\n";
constexpr size_t kSlotBodyBytes = 8 + 4 + (4 * kHistoryFigures.size());
constexpr size_t kSlotBytes = kSlotBodyBytes + 4;
constexpr size_t kHistoryBytes = kHistoryMagic.size() + (History::kRanges.size() * History::kSteps * kSlotBytes);

}  // namespace

History::History(std::string_view file)
    : file_(file.starts_with(kHistoryMagic) ? file.substr(0, kHistoryBytes) : kHistoryMagic) {
  file_.resize(kHistoryBytes);
}

size_t History::offset_of(size_t range, uint64_t step) {
  return kHistoryMagic.size() + (((range * kSteps) + (step % kSteps)) * kSlotBytes);
}

std::optional<History::Slot> History::slot_at(size_t range, uint64_t step) const {
  const std::string_view bytes = std::string_view(file_).substr(offset_of(range, step), kSlotBytes);
  ByteReader in(bytes);
  Slot slot;
  slot.step = in.u64();
  slot.samples = in.u32();
  for (float& value : slot.mean)
    value = std::bit_cast<float>(in.u32());
  if (slot.step != step || in.u32() != crc32c(bytes.substr(0, kSlotBodyBytes))) return std::nullopt;
  return slot;
}

std::vector<History::Change> History::add(const HistorySample& sample, uint64_t now) {
  std::vector<Change> changes;
  for (size_t range = 0; range < kRanges.size(); ++range) {
    const uint64_t step = now / kRanges.at(range).step_seconds;
    const Slot slot = slot_at(range, step).value_or(Slot{.mean = sample});
    ByteWriter out;
    out.u64(step);
    out.u32(slot.samples + 1);
    for (size_t i = 0; i < sample.size(); ++i) {
      const float before = std::isfinite(slot.mean.at(i)) ? slot.mean.at(i) : sample.at(i);
      const float value = std::isfinite(sample.at(i)) ? sample.at(i) : before;
      out.u32(std::bit_cast<uint32_t>(before + ((value - before) / (static_cast<float>(slot.samples) + 1))));
    }
    out.u32(crc32c(out.str()));
    changes.push_back({.offset = offset_of(range, step), .bytes = out.take()});
    file_.replace(changes.back().offset, kSlotBytes, changes.back().bytes);
  }
  return changes;
}

std::vector<std::optional<HistorySample>> History::read(size_t range, uint64_t now) const {
  const uint64_t last = now / kRanges.at(range).step_seconds;
  std::vector<std::optional<HistorySample>> samples(kSteps);
  for (uint64_t back = 0; back < kSteps && back <= last; ++back) {
    if (const std::optional<Slot> slot = slot_at(range, last - back)) samples[kSteps - 1 - back] = slot->mean;
  }
  return samples;
}

}  // namespace cairn
