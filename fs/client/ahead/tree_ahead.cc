#include "fs/client/ahead/tree_ahead.h"

#include <utility>

#include "fs/client/ahead/distance.h"

namespace cairn {

namespace {
constexpr size_t kListedAhead = 16;  // subdirectories, and as many neighbors
constexpr size_t kListingsAtOnce = 64;
constexpr uint64_t kEntriesMax = 1'000;  // one page
constexpr size_t kRememberedMax = 4'096;
constexpr uint32_t kSignsOfWalk = 2;  // resolving a long path gives one in each directory
constexpr Duration kListingWait = std::chrono::seconds(1);
}  // namespace

TreeAhead::TreeAhead(World& world, const MasterLink& master, const LeaseKeeper& leases, Inodes& inodes, Names& names,
                     TaskGroup& tasks, List list)
    : clock_(world.clock()),
      master_(master),
      leases_(leases),
      inodes_(inodes),
      names_(names),
      tasks_(tasks),
      list_(std::move(list)),
      listed_(world.executor()),
      listed_ahead_(world.metrics().counter("cairn_client_read_ahead_directories_total",
                                            "directories that were listed before a program reached them")) {}

void TreeAhead::note_listed(InodeId id, Visit visit) {
  const Inode* directory = inodes_.find(id);
  if (!directory || !is_far(master_.round_trip())) return;
  if (signs_.size() >= kRememberedMax) signs_.clear();
  signs_[id] = visit == Visit::kListing ? 1 : 0;
  if (directory->parent && ++signs_[directory->parent] >= kSignsOfWalk) list_around(*directory);
}

Task<void> TreeAhead::enter(InodeId id, Visit visit) {
  const TimePoint until = clock_.now() + kListingWait;
  while (listing_.contains(id) && clock_.now() < until)
    (void)co_await listed_.wait_until(clock_, until);
  if (expected_.erase(id) > 0) note_listed(id, visit);
}

void TreeAhead::list_around(const Inode& directory) {
  if (expected_.size() >= kRememberedMax) expected_ = listing_;
  for (const auto& [parent, after] : {std::pair(directory.id(), InodeId()), {directory.parent, directory.id()}}) {
    for (const InodeId id : names_.files_after(parent, after, kListedAhead, FileType::kDirectory)) {
      const Inode* next = inodes_.find(id);
      const bool known = next && next->edition != 0 && leases_.usable(*next);
      if (!known || next->attributes.size > kEntriesMax || next->in_journal || names_.is_listed(id)) continue;
      if (listing_.size() < kListingsAtOnce && expected_.insert(id).second) tasks_.spawn(list(id));
    }
  }
}

Task<void> TreeAhead::list(InodeId directory) {
  listing_.insert(directory);
  listed_ahead_.add();
  co_await list_(directory);
  listing_.erase(directory);
  listed_.notify_all();
}

}  // namespace cairn
