// Spread says how far apart the copies or parts of a chunk are: for each kind of loss, how many such losses make the
// chunk unreadable. Redundancy only counts copies; Spread knows where they are.
//
// Pure, plain values. The state machine stores spreads, so the answers of spread_of() must never change.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <string_view>

#include "common/proto/messages.h"

namespace cairn {

// Where a chunkserver is.
struct ServerPlace {
  uint64_t machine = 0;  // equal for the chunkservers of one machine
  std::string domain;    // names separated by slashes, the widest first; empty: it may be in any domain
  bool operator==(const ServerPlace&) const = default;
};

// The first `levels` names of a domain, or all if it has fewer.
std::string_view domain_at(std::string_view domain, size_t levels);

struct Spread {
  // The kinds of loss, as indexes into `fatal`.
  static constexpr size_t kPiece = 0;  // one copy or part
  static constexpr size_t kServer = 1;
  static constexpr size_t kMachine = 2;
  static constexpr size_t kDomain = 3;  // of the widest level; the next ones follow
  static constexpr size_t kDomainLevels = 4;
  static constexpr size_t kKinds = kDomain + kDomainLevels;

  Goal goal;                            // with the number of its code if the chunk is coded
  std::array<uint8_t, kKinds> fatal{};  // the fewest losses that make the chunk unreadable; 0: it is unreadable

  // The number of lost pieces that is fatal if the chunk has all that its goal asks for.
  uint8_t fatal_at_goal() const;
  bool lacks_pieces() const { return fatal[kPiece] < fatal_at_goal(); }

  // One byte each, beginning with the goal.
  uint64_t packed() const;
  static Spread unpack(uint64_t packed);
  bool operator==(const Spread&) const = default;
};

// `pieces` has a place for each usable copy or part. Pieces on one chunkserver must have the same pointer.
Spread spread_of(Goal goal, std::span<const ServerPlace* const> pieces);

struct ChunkAmount {
  uint64_t chunks = 0;
  uint64_t bytes = 0;  // one copy
  void add(const ChunkAmount& more) {
    chunks += more.chunks;
    bytes += more.bytes;
  }
  bool operator==(const ChunkAmount&) const = default;
};
using AmountsBySpread = std::map<uint64_t, ChunkAmount>;  // by Spread::packed()

}  // namespace cairn
