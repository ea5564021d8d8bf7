// The policy of coding: when a chunk is cold, whether a code pays for it, and whether the cluster may code now.
// ColdScan applies it. Encoder may still postpone a chunk: if its copies share blocks, or if it is only in the trash.
//
// judge_cold() is pure. The other functions: event-loop thread only.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "master/chunks/chunk_room.h"

namespace cairn {

// ChunkOptions::cold_after_ms, but at most an hour while less than a tenth of the cluster's space is free.
Duration cold_after(const ChunkRoom& room);
// Why no chunk may be coded now, with the remedy. Empty: nothing is in the way.
std::string coding_obstacle(const ChunkRoom& room);

struct ColdRules {
  // Compared with ColdState::since_s: of warm chunks, and of postponed ones.
  int64_t cold_before_s = 0, retry_before_s = 0;
  bool codes_any_chunk = false;  // as in ChunkOptions
};
// The rules at this moment.
ColdRules cold_rules(const ChunkRoom& room);

enum class ColdAction : uint8_t {
  kNone,
  kCode,
  kDecode,
  kRepair,  // its copies follow the cold goal from now on
};
struct ColdVerdict {
  ColdAction action = ColdAction::kNone;
  std::optional<ColdStage> new_stage;  // to be logged before the action
  bool operator==(const ColdVerdict&) const = default;
};
ColdVerdict judge_cold(const ColdRules& rules, const ChunkEntry& entry);

}  // namespace cairn
