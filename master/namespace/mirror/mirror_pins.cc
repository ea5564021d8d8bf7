// The changes of a MirrorOp at the source: which snapshots it keeps for each mirror.
#include <algorithm>
#include <utility>

#include "master/namespace/mirror/mirror_change.h"
#include "master/namespace/mirror/mirror_states.h"
#include "master/namespace/tree.h"
#include "master/namespace/trees/claims.h"
#include "master/namespace/trees/tree_settings.h"

namespace cairn {
namespace {

constexpr size_t kMirrorsOfDirectoryMax = 16;
constexpr size_t kPinnedEpochsMax = 8;  // only attempts that failed add more than two

void keep_for(MirrorPin& pin, uint64_t epoch) {
  const auto place = std::ranges::lower_bound(pin.epochs, epoch);
  if (place == pin.epochs.end() || *place != epoch) pin.epochs.insert(place, epoch);
  if (pin.epochs.size() <= kPinnedEpochsMax) return;
  const auto is_spare = [&](uint64_t one) { return one != pin.confirmed && one != epoch; };
  pin.epochs.erase(std::ranges::find_if(pin.epochs, is_spare));
}

// It would grow with each round.
bool contains_its_mirror(const MirrorChangeContext& change) {
  bool found = false;
  change.op.tx.trees.each([&](InodeId directory, const TreeRecord& tree) {
    found = found || (tree.mirror && mirror_name(change.op.cluster.cluster, directory) == change.asked.peer &&
                      lies_within(change.op.tx, directory, change.asked.directory));
  });
  return found;
}

}  // namespace

Result<MirrorPin*> pin_of(MirrorChangeContext& change, const std::string& mirror) {
  std::vector<MirrorPin>& pins = change.tree.pins;
  if (const auto found = std::ranges::find(pins, mirror, &MirrorPin::mirror); found != pins.end()) return &*found;
  if (mirror.empty()) return Error(ErrorCode::kInvalid, "the mirror has no name");
  if (pins.size() >= kMirrorsOfDirectoryMax)
    return Error(ErrorCode::kNoSpace, "the directory has 16 mirrors, the maximum: end one with 'cairn mirror forget'");
  pins.push_back({.mirror = mirror, .since = change.now()});
  return &pins.back();
}

void confirm(MirrorPin& pin, uint64_t epoch) {
  std::erase_if(pin.epochs, [epoch](uint64_t one) { return one < epoch; });
  pin.confirmed = epoch;
  keep_for(pin, epoch);
}

Result<void> pin_states(MirrorChangeContext& change) {
  const MirrorOp& asked = change.asked;
  if (contains_its_mirror(change)) return Error(ErrorCode::kInvalid, "a mirror must lie outside its source");
  const Result<MirrorPin*> pin = pin_of(change, asked.peer);
  if (!pin) return pin.error();
  const uint64_t base = epoch_of_state(change.op.tx, change.op.cluster.cluster, change.tree, asked.base);
  const uint64_t target = epoch_of_state(change.op.tx, change.op.cluster.cluster, change.tree, asked.round.target);
  if ((asked.base && base == 0) || (asked.round.target && target == 0))
    return Error(ErrorCode::kStale, "the snapshot was deleted");
  if (base != 0) confirm(**pin, base);
  if (target != 0) keep_for(**pin, target);
  (*pin)->report = asked.report;
  (*pin)->session = change.op.session;
  return {};
}

Result<void> take_state(MirrorChangeContext& change) {
  const Result<void> outside =
      check_outside_mirrors(change.op.tx, change.asked.directory, "it can only pass on the states that it receives");
  if (!outside) return outside;
  const Result<uint64_t> epoch = change.take_snapshot(change.asked.name, SnapshotLife::kWhileNeeded);
  const Result<MirrorPin*> pin = epoch ? pin_of(change, change.asked.peer) : epoch.error();
  if (!pin) return pin.error();
  keep_for(**pin, *epoch);
  return {};
}

Result<void> forget_mirror(MirrorChangeContext& change) {
  const auto is_asked = [&change](const MirrorPin& pin) { return pin.mirror == change.asked.peer; };
  if (std::erase_if(change.tree.pins, is_asked) > 0) return {};
  return Error(ErrorCode::kNotFound, "it has no mirror with this name: 'cairn mirror status' shows the names");
}

Result<void> accept_damage(MirrorChangeContext& change) {
  bool found = false;
  for (MirrorPin& pin : change.tree.pins)
    found = !std::exchange(pin.damage, {}).empty() || found;
  if (!found) return Error(ErrorCode::kNotFound, "it has no warning of damage from before a promotion");
  return {};
}

}  // namespace cairn
