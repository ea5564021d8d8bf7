// WorkloadRun: names that mounts change locally (--names): which changes a mount may lose if it dies, and what is left
// of them at the end.
#include <algorithm>
#include <iterator>
#include <utility>

#include "tests/sim/workload_run.h"

namespace cairn {

void WorkloadRun::note_told_by_time() {
  TimePoint now = cluster_.simulator().now();
  // A new leader accepts no changes before the sessions of dead mounts have ended. Found by seed 8004452.
  Outages& outages = faults_.outages();
  bool well = !outages.any_is_ill() && now > outages.calm_at() + kWellAfter && !outages.dead_sessions().left(now);
  // A mount's changes also wait while the leadership moves. Found by seed 50005583.
  if (well && now > faults_.group().handed_over_at() + kWellAfter) told_until_ = now - kToldWithin;
}

void WorkloadRun::names_changed(const Worker& worker, const NameChanges& changes) {
  if (options_.names)
    untold_[worker.mount].push_back({.changes = changes, .at = cluster_.simulator().now(), .began = worker.began});
}

// Another mount has read the directory: its names have reached the masters, with all earlier changes.
void WorkloadRun::names_seen(size_t mount, size_t folder) {
  for (size_t other = 0; other < untold_.size(); ++other) {
    if (other == mount) continue;
    names_told(other, [folder](const Change& change) { return change.slot->folder == folder; });
  }
}

// An fsync waits for all changes that led to the file's name.
void WorkloadRun::names_synced(size_t mount, const ObjectPtr& object) {
  names_told(mount, [&object](const Change& change) { return change.after == object; });
}

void WorkloadRun::names_told(size_t mount, const std::function<bool(const Change&)>& last) {
  std::deque<Made>& untold = untold_[mount];
  auto touches = [&last](const Made& made) { return std::ranges::any_of(made.changes, last); };
  auto found = std::find_if(untold.rbegin(), untold.rend(), touches);
  if (found == untold.rend()) return;
  // The change may have overtaken those that ended after it began.
  const TimePoint began = found->began;
  const auto after = untold.erase(std::prev(found.base()));
  untold.erase(
      std::remove_if(untold.begin(), after, [&](const Made& made) { return made.at <= began || touches(made); }),
      after);
}

// Call it when the mount has died.
void WorkloadRun::lose_names(size_t mount, std::vector<NameChanges> unanswered) {
  std::vector<NameChanges> made;
  std::vector<TimePoint> ends;
  std::vector<size_t> follows;
  for (Made& one : std::exchange(untold_[mount], {})) {
    if (one.at < told_until_) continue;
    made.push_back(std::move(one.changes));
    follows.push_back(static_cast<size_t>(std::ranges::upper_bound(ends, one.began) - ends.begin()));
    ends.push_back(one.at);
  }
  lost_names_.lose(std::move(made), std::move(unanswered), std::move(follows));
}

// ---- at the end

Task<Result<void>> WorkloadRun::resolve_lost_names(FileSystem& fs) {
  LostNames::Found found;
  for (Slot& slot : slots_) {
    if (!slot.frozen) continue;
    Running running(*this, "lookup " + path(slot));
    Result<Entry> entry = co_await fs.lookup(folders_[slot.folder], slot.name);
    if (!entry) co_return entry.error();
    found[&slot] = entry->attributes;
  }
  Result<LostNames::Names> names = lost_names_.resolve(found);
  if (!names) co_return names.error();
  for (auto& [slot, object] : *names)
    take_found(*slot, object, found[slot]);
  for (auto& [slot, attributes] : found) {
    if (names->contains(slot)) continue;
    auto known = std::ranges::find(objects_, attributes.inode, &Object::inode);
    ObjectPtr object = known == objects_.end() ? nullptr : *known;
    if (!object && attributes.inode) {
      object = std::make_shared<Object>();
      object->number = next_object_++;
      object->directory = attributes.type == FileType::kDirectory;
    }
    take_found(*slot, object, attributes);
  }
  for (const ObjectPtr& object : objects_)
    object->frozen = false;
  co_return Result<void>();
}

void WorkloadRun::take_found(Slot& slot, const ObjectPtr& object, const Attributes& attributes) {
  slot.now = object;
  slot.frozen = slot.busy = false;
  if (!object) return;
  if (!object->inode) {
    object->inode = attributes.inode;
    objects_.push_back(object);
  }
  object->unsure = !object->directory;
}

}  // namespace cairn
