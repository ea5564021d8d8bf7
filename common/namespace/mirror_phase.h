// The phase of a mirror, and the changes that each phase allows (docs/internals/protocol.md). Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "common/proto/messages.h"

namespace cairn {

// It follows from the record, and is never stored.
enum class MirrorPhase : uint8_t {
  kWritable,   // the directory is not a mirror
  kDemoting,   // it is read-only, but `demote` has not taken its final state yet
  kDemoted,    // its newest state is its own final one
  kEmpty,      // it is new, or was emptied
  kFollowing,  // it equals its newest state
  kFinal,      // likewise, and the source has no later state
  kReceiving,  // a round is unfinished
  kReverting,  // a revert is unfinished
  kResyncing,  // a round that compares the whole trees is due, or unfinished
};

MirrorPhase phase_of(const MirrorRecord& mirror);
MirrorPhase phase_of(const std::optional<MirrorRecord>& mirror);
// As in `cairn mirror status --json`.
std::string_view name_of(MirrorPhase phase);
// The masters may still refuse an allowed change because of its arguments.
bool allows(MirrorPhase phase, MirrorChange change);

// Whether a revert to this epoch leaves a newest state of which no revert has taken a lasting snapshot.
bool abandons_base(const MirrorRecord& mirror, uint64_t epoch);

// Whether `promote` has taken the role from this mirror, which has not pulled since.
bool is_of_former_source(const MirrorPin& pin);
// The finding of the comparison as MirrorPin::damage; empty: it has none.
std::string known_damage(const MirrorCheck& check);

}  // namespace cairn
