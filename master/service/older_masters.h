// Keeps new fields of operations out of the log while a master of the group would ignore them.
#pragma once

#include <variant>

#include "common/proto/messages.h"
#include "master/core/core.h"

namespace cairn {

// Older masters stop at the command that permits these fields, even if they are downgraded while they are behind in the
// log: those up to 0.4.0 at NoteSequences, those up to 0.3.0 at UpgradeTrees.
inline void clear_fields_unknown_to_group(MasterCore& core, MetaOp& op) {
  const CounterRecord counters = core.machine().counters();
  if (auto* commit = std::get_if<CommitOp>(&op); commit && !counters.needs_level_11) {
    commit->overwritten.clear();
    for (CommitOp::Chunk& chunk : commit->chunks)
      chunk.sequence = 0;
  }
  if (auto* set = std::get_if<SetLockOp>(&op); set && !counters.needs_level_11) set->lock.program.clear();
  if (auto* replace = std::get_if<ReplaceLocksOp>(&op); replace && !counters.needs_level_11) {
    for (FileLock& lock : replace->locks)
      lock.program.clear();
  }
  if (auto* restore = std::get_if<RestoreTrashOp>(&op); restore && !counters.trees.keeps_links) restore->file = {};
  if (counters.trees.upgraded) return;
  if (auto* snapshot = std::get_if<SnapshotOp>(&op)) snapshot->extended = false;
  if (auto* set = std::get_if<SetTreeOp>(&op); set && set->schedule) set->schedule->by_admin = false;
  if (auto* rmdir = std::get_if<RmdirOp>(&op)) rmdir->removal = 0;
  if (auto* unlink = std::get_if<UnlinkOp>(&op)) {
    unlink->removal = 0;
    unlink->under_lock = false;
  }
}

}  // namespace cairn
