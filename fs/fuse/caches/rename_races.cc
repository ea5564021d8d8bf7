#include "fs/fuse/caches/rename_races.h"

#include <utility>

#include "common/namespace/snapshot_inodes.h"

namespace cairn {

namespace {
// How long a known thread may need between the two lookups of a rename.
constexpr Duration kBetweenLookups = std::chrono::seconds(2);
constexpr size_t kSourcesMax = 4096;  // threads that have exited stay until there are so many
}  // namespace

int stand_in_tag(const KernelInode::Place& place, FileType type) {
  if (type != FileType::kRegular) return 0;
  return static_cast<int>(1 + (std::hash<std::string>()(place.name) + place.directory.value) % (kStandInTags - 1));
}

const RenameRaces::Source* RenameRaces::source_of(const Lookup& lookup, InodeId found) const {
  const auto last = sources_.find(lookup.thread);
  if (last == sources_.end() || (lookup.thread == 0 && lookup.tries_again)) return nullptr;
  return last->second.inode == found && lookup.started < last->second.until ? &last->second : nullptr;
}

std::vector<RenameRaces::Place> RenameRaces::possible_sources(const Lookup& lookup, const Attributes& found) const {
  const KernelInode* inode = inodes_.find(found.inode);
  if (!inode || in_snapshot(found.inode)) return {};
  // The kernel itself repeats a rename whose directory has moved to another parent (DirectoryMoves).
  if (inode->is_directory() && inode->parent() != lookup.place.directory) return {};
  const Source* own = source_of(lookup, found.inode);
  // A source from the kernel's cache needs no request, and one of thread 0 may belong to any caller.
  const bool is_new_name = inode->parent() != lookup.place.directory || inode->name() != lookup.place.name;
  const bool guesses = is_new_name && !lookup.tries_again;
  if (!own && !guesses) return {};
  std::vector<Place> sources = inode->places();
  std::erase_if(sources, [&](const Place& place) {
    const KernelInode* directory = inodes_.find(place.directory);
    // During another change, the caller cannot have the directory's lock.
    if (place == lookup.place || !directory || directory->changing()) return true;
    const InodeId named = directory->names().inode_of(place.name);
    if (named && own && own->place == place) return false;
    return !guesses || named != found.inode || lookup.started >= directory->names().used_until(place.name);
  });
  return sources;
}

void RenameRaces::answered(Lookup lookup, InodeId found) {
  if (!found) {
    other_request(lookup.thread);
  } else if (lookup.thread != 0) {
    remember(lookup.thread,
             {.inode = found, .place = std::move(lookup.place), .until = clock_.now() + kBetweenLookups});
  } else if (KernelInode* directory = inodes_.find(lookup.place.directory)) {
    directory->name_used(lookup.place.name);
  }
}

// If the kernel had the target's name, the first answer only makes it drop the name and ask again.
void RenameRaces::stand_in_sent(const Lookup& lookup, InodeId found, Place source) {
  if (const Source* own = source_of(lookup, found); own && own->had_stand_in) {
    sources_.erase(lookup.thread);
    return;
  }
  const TimePoint until = clock_.now() + (lookup.thread == 0 ? KernelInode::kTakenWithin : kBetweenLookups);
  remember(lookup.thread, {.inode = found, .place = std::move(source), .until = until, .had_stand_in = true});
}

void RenameRaces::other_request(int thread) {
  if (thread != 0) sources_.erase(thread);
}

void RenameRaces::remember(int thread, Source source) {
  if (sources_.size() >= kSourcesMax)
    erase_if(sources_, [now = clock_.now()](const auto& one) { return one.second.until <= now; });
  if (sources_.size() >= kSourcesMax) sources_.clear();
  sources_.insert_or_assign(thread, std::move(source));
}

}  // namespace cairn
