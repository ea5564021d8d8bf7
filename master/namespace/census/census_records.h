// The records of the census (census.h), with their encodings: docs/internals/formats.md, "Metadata records".
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "common/base/ids.h"
#include "common/base/result.h"
#include "master/redundancy/spread.h"

namespace cairn {

// Values of CounterRecord::census_next, apart from the ids of chunks.
inline constexpr uint64_t kNoCensus = 0;
inline constexpr uint64_t kCensusComplete = UINT64_MAX;

struct CensusTables {
  std::map<ServerId, ServerPlace> places;  // that the spreads are based on; also of servers that are being forgotten
  AmountsBySpread amounts;
  // The last log entry that gave this server a new chunk, or took a copy or part from one of its chunks, or changed its
  // goal. Not stored.
  std::map<ServerId, uint64_t> weakened_at;
};

// The census between two log entries.
struct Census : CensusTables {
  uint64_t next = kNoCensus;  // CounterRecord::census_next
};

std::string encode(const ServerPlace& r);
std::string encode(const ChunkAmount& r);
// kCorrupt if the bytes cannot be decoded.
Result<void> decode(std::string_view bytes, ServerPlace& r);
Result<void> decode(std::string_view bytes, ChunkAmount& r);

}  // namespace cairn
