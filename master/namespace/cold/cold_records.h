// What the records know about cold data (docs/internals/formats.md, "Metadata records"). Plain values.
#pragma once

#include <array>
#include <cstdint>
#include <vector>

#include "common/proto/messages.h"

namespace cairn {

// A cold goal, and the number of the chunk's references that have it.
struct ColdWish {
  Goal goal;
  uint32_t refs = 0;
  bool operator==(const ColdWish&) const = default;
};

// The leader decides these (MarkCold). Opening the chunk for writing makes it warm again.
enum class ColdStage : uint8_t {
  kWarm = 0,
  kCold = 1,
  kSmall = 2,      // cold, but too small or too sparse for a code
  kPostponed = 3,  // cold, but coding it would not pay now; it is examined again later
};

// A part of ChunkRecord. All zero if no reference has a cold goal.
struct ColdState {
  std::vector<ColdWish> wishes;
  ColdStage stage = ColdStage::kWarm;
  uint32_t since_s = 0;  // wall clock, when the chunk was sealed or postponed
  bool operator==(const ColdState&) const = default;
};

// As ColdStatus describes them.
enum class ColdForm : uint8_t { kWarm, kCopies, kWaiting, kSmall, kPostponed, kCoded, kDecoding };
inline constexpr size_t kColdForms = 7;

// A part of CounterRecord.
struct ColdCounters {
  std::array<uint64_t, kColdForms> chunks{}, bytes{};  // by ColdForm; bytes of one copy
  uint64_t parts_bytes = 0;
  uint64_t saved_bytes = 0;  // against the copies of the chunks' goals; modulo 2^64, because it may be negative
  uint64_t begun = 0;        // chunks in copies with unfinished parts

  uint64_t chunks_in(ColdForm form) const { return chunks.at(static_cast<size_t>(form)); }
  uint64_t bytes_in(ColdForm form) const { return bytes.at(static_cast<size_t>(form)); }
  uint64_t coded_chunks() const { return chunks_in(ColdForm::kCoded) + chunks_in(ColdForm::kDecoding); }
  // `sign`: 1 or -1.
  void add(const ColdCounters& other, int64_t sign);
  bool operator==(const ColdCounters&) const = default;
};

}  // namespace cairn
