#include "master/namespace/mirror/mirror_change.h"

#include <fmt/core.h>

#include "master/namespace/trees/snapshot_view.h"
#include "master/namespace/trees/tree_settings.h"

namespace cairn {

Result<uint64_t> MirrorChangeContext::take_snapshot(const std::string& name, SnapshotLife life) {
  constexpr size_t kStemBytesMax = kMaxNameBytes - 21;  // leaves room for any number
  if (Result<void> frozen = check_frozen(op.tx, asked.sessions_below); !frozen) return frozen.error();
  std::string free = name;
  for (uint64_t number = 2; find_snapshot(op.tx, asked.directory, free) != nullptr; ++number)
    free = fmt::format("{}-{}", name.substr(0, kStemBytesMax), number);
  const Result<uint64_t> epoch = make_named_snapshot(op.tx, asked.directory, free, true);
  if (!epoch) return epoch;
  SnapshotRecord& snapshot = op.tx.snapshots.edit(*epoch % kSnapshotSlots);
  snapshot.by_admin = true;
  snapshot.life = life;
  tree.epochs = tree_of(op.tx, asked.directory).epochs;
  return epoch;
}

}  // namespace cairn
