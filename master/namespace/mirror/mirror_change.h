// One MirrorOp while it is applied. The functions change `tree`, of which ops/mirror.cc then stores the mirror, the
// pins and the claim. If one fails, the operation is undone.
#pragma once

#include <cstdint>
#include <string>

#include "master/namespace/ops/ops.h"

namespace cairn {

struct MirrorChangeContext {
  OpContext& op;
  const MirrorOp& asked;
  TreeRecord tree;

  int64_t now() const { return op.tx.context().wall_ns; }
  // Until then, the result must be the same as on masters of 0.5.0.
  bool upgraded() const { return op.tx.counters().needs_level_12; }
  // Takes a snapshot of the directory, and returns its epoch. Adds a number to a name that is taken.
  Result<uint64_t> take_snapshot(const std::string& name, SnapshotLife life);
};

// Checks the mirror's claim and its phase. All other functions rely on that.
Result<void> check_allowed(const MirrorChangeContext& change);

// ---- the receiving end (mirror_rounds.cc)
Result<void> take_mirror(MirrorChangeContext& change);
Result<void> demote_source(MirrorChangeContext& change);
// The changes that need the mirror's claim.
Result<void> change_as_receiver(MirrorChangeContext& change);

// ---- the source (mirror_pins.cc)
Result<void> pin_states(MirrorChangeContext& change);
Result<void> take_state(MirrorChangeContext& change);
Result<void> forget_mirror(MirrorChangeContext& change);
Result<void> accept_damage(MirrorChangeContext& change);
// Creates the pin if there is none.
Result<MirrorPin*> pin_of(MirrorChangeContext& change, const std::string& mirror);
// The mirror has this snapshot. Releases only older ones, so a late request or a lost answer does no harm.
void confirm(MirrorPin& pin, uint64_t epoch);

}  // namespace cairn
