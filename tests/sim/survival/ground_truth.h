// The ground truth: where the copies and parts really are, and which losses they survive. It tries every possible loss,
// and shares no code with the masters' judgement. Pure.
#pragma once

#include <cstddef>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "common/base/ids.h"
#include "common/proto/messages.h"

namespace cairn::survival {

inline constexpr size_t kLevelsMax = 4;  // of domains

// A data directory.
struct Place {
  size_t disk = 0, server = 0, machine = 0;
  std::string domain;
  bool operator==(const Place&) const = default;
};

// A kind of thing that can be lost.
struct Unit {
  enum Kind { kDisk, kServer, kMachine, kDomain };
  Kind kind = kDisk;
  size_t level = 0;  // of a domain; 1 is the widest

  bool operator==(const Unit&) const = default;
  // "disks", "domains of level 2"
  std::string plural() const;
  // The name of the unit that contains the place. Empty for the domain of a chunkserver without one.
  std::string around(const Place& place) const;
};

struct Loss {
  Unit unit;
  std::set<std::string> names;

  // A chunkserver without a domain may be in any of them.
  bool hits(const Place& place) const;
  std::string text() const;
};

struct PlacedChunk {
  ChunkId id;
  Goal goal;  // copies, or the number of a code; with the label
  size_t pieces_needed = 1;
  // Its copies or parts. One that is moving between two disks is in both places.
  std::vector<std::vector<Place>> pieces;

  bool is_coded() const { return pieces_needed > 1; }
  bool is_readable() const { return pieces.size() >= pieces_needed; }
  bool survives(const Loss& loss) const;
  std::string text() const;
};

struct WeakestChunk {
  const PlacedChunk* chunk = nullptr;
  int survived = 0;  // any so many units may be lost; -1: it is unreadable already
  // Makes it unreadable. Has `survived` + 1 names, or none if the loss of any domain does.
  Loss fatal;
};
WeakestChunk weakest(const PlacedChunk& chunk, Unit unit);
// `chunks` must not be empty, and must outlive the result.
WeakestChunk weakest(std::span<const PlacedChunk> chunks, Unit unit);

// Without the copies and parts that are elsewhere.
std::vector<PlacedChunk> only_in(std::span<const Place> places, std::vector<PlacedChunk> chunks);
// The names of all units around these places.
std::set<std::string> units_around(std::span<const Place> places, Unit unit);

}  // namespace cairn::survival
