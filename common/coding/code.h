// Code: an erasure code. 4+2 cuts a chunk into four data parts, and adds two parity parts. Any four of the six give the
// chunk back (docs/decisions/038-cold-data.md). A plain value.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>

#include "common/proto/messages.h"

namespace cairn {

struct Code {
  uint8_t number = 0;  // in records and messages; in a cold goal, it takes the place of the number of copies
  uint8_t data = 0;
  uint8_t parity = 0;

  constexpr uint8_t parts() const { return data + parity; }
  // No machine gets more than `parity` parts of a chunk.
  constexpr uint8_t machines_needed() const { return static_cast<uint8_t>((parts() + parity - 1) / parity); }
  std::string name() const { return std::to_string(data) + "+" + std::to_string(parity); }
  constexpr bool operator==(const Code&) const = default;
};

inline constexpr Code kFourPlusTwo{.number = 10, .data = 4, .parity = 2};
inline constexpr std::array kCodes = {kFourPlusTwo};
inline constexpr uint8_t kPartsMax = kFourPlusTwo.parts();  // of all codes

constexpr std::optional<Code> code_numbered(uint64_t number) {
  for (const Code& code : kCodes) {
    if (code.number == number) return code;
  }
  return std::nullopt;
}

// Nullopt if the cold goal asks for copies, or is not set.
constexpr std::optional<Code> code_of(Goal cold_goal) {
  return code_numbered(cold_goal.copies());
}

// "4+2" or "2", without the label.
inline std::string name_of_cold_goal(Goal cold_goal) {
  const std::optional<Code> code = code_of(cold_goal);
  return code ? code->name() : std::to_string(cold_goal.copies());
}

}  // namespace cairn
