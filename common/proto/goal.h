// Goal: how a file's chunks should be stored. A plain value; include it through messages.h.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

namespace cairn {

inline constexpr uint8_t kMaxGoal = 9;  // copies
inline constexpr size_t kLabelsMax = 15;

// A number of copies, and a label that their chunkservers should have. Records and messages store both in one byte
// (docs/internals/formats.md, "Goal"). Every byte is decoded unchanged, so check is_valid() before accepting a goal.
// A cold goal may have the number of a code instead of the copies (common/coding/code.h).
class Goal {
 public:
  // No goal. In a request, this means "the default" or "unchanged".
  constexpr Goal() = default;
  // Both numbers must be below 16. Implicit, because a plain number of copies is a goal.
  constexpr Goal(uint8_t copies, uint8_t label = 0) : byte_(static_cast<uint8_t>(copies | label << 4)) {}

  static constexpr Goal from_byte(uint8_t byte) { return Goal(byte & 15, byte >> 4); }
  constexpr uint8_t byte() const { return byte_; }

  constexpr bool is_set() const { return byte_ != 0; }
  // Does not check that the cluster has the label.
  constexpr bool is_valid() const { return copies() <= kMaxGoal; }

  constexpr uint8_t copies() const { return byte_ & 15; }
  // The label's number in ClusterRecord::labels, counted from 1. 0: any chunkserver.
  constexpr uint8_t label() const { return byte_ >> 4; }
  // The number of different chunkservers that store a chunk.
  constexpr uint8_t servers_needed() const { return copies(); }

  // The space that this much data takes on all chunkservers together.
  constexpr uint64_t stored_bytes(uint64_t data_bytes) const { return data_bytes * copies(); }
  // The amount of data that fits into this much space.
  constexpr uint64_t data_bytes(uint64_t stored_bytes) const { return stored_bytes / std::max<uint8_t>(copies(), 1); }

  constexpr Goal with_label(uint8_t number) const { return Goal(copies(), number); }
  // For a chunk that several files share: the safer of the two goals, with the label of this one.
  constexpr Goal at_least(Goal other) const { return Goal(std::max(copies(), other.copies()), label()); }

  constexpr bool operator==(const Goal&) const = default;

 private:
  uint8_t byte_ = 0;
};

}  // namespace cairn
