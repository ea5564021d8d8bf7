// Inodes: the table of all inodes that this mount knows, with their cached attributes.
//
// Cached attributes are valid under a lease. LeaseKeeper knows which leases are held, and invalidates attributes
// together with their lease. So the limit for leases also limits this cache.
//
// Event-loop thread only; no I/O. A reference to an Inode is valid until clean() finds it unused: hold a Using across
// co_await.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <set>
#include <vector>

#include <boost/unordered/unordered_flat_map.hpp>

#include "fs/client/inode.h"
#include "fs/client/synced_before.h"

namespace cairn {

class Inodes {
 public:
  Inodes() = default;
  Inodes(const Inodes&) = delete;
  Inodes& operator=(const Inodes&) = delete;

  Inode* find(InodeId id) {
    auto found = all_.find(id);
    return found == all_.end() ? nullptr : found->second.get();
  }
  const Inode* find(InodeId id) const {
    auto found = all_.find(id);
    return found == all_.end() ? nullptr : found->second.get();
  }
  Inode& get(InodeId id);  // created if it does not exist
  template <class Visit>   // `visit` must not add or remove inodes
  void each(Visit visit) {
    for (auto& [id, inode] : all_)
      visit(*inode);
  }

  // ---- attributes from the masters. Older ones than those known (Attributes::change) are ignored.
  void heard(Inode& inode, const Attributes& attributes);     // under a lease that is held
  void heard_of(Inode& inode, const Attributes& attributes);  // without a lease: newer ones invalidate the cache
  // The answer to a change by this mount. Also applied if the inode has unreported changes: a commit that is still
  // unanswered is either included in these attributes, or its own answer is newer.
  void changed_there(const Attributes& attributes);
  // This mount has changed a file's content or a directory's names. Unless something else has changed the inode, its
  // extended attributes and its own names stay valid. Call before heard().
  void changed_here(const Attributes& attributes);
  // This mount has made a change under an exclusive lease. The masters will compute the same attributes. Names stay
  // valid.
  void changed_locally(const Attributes& attributes);
  // The masters have applied such changes, and these are their attributes. Returns the differences to what this mount
  // has answered, or an empty string.
  std::string confirmed(const Attributes& attributes);
  // Counts unanswered changes of names whose inodes this mount does not know. Any inode may lose a link by them.
  void begin_blind_change() { ++blind_changes_; }
  void end_blind_change() { --blind_changes_; }
  // Invalidates the cached attributes. The newest ones stay, for open files.
  void forget(Inode& inode);
  // For the end of the session: also accepts any attributes that follow.
  void forget_all();

  // Whether a program has synced the inode through this mount, before its record was deleted.
  bool synced_before(const Inode& inode) const { return synced_.contains(inode.id()); }

  // ---- files that are or were open here
  LocalFile& file_of(Inode& inode);  // created if it does not exist
  // Creates or updates the record of an open file. `attributes`: from the masters, with or without a lease.
  Inode& open_file(const Attributes& attributes);
  void drop_file(Inode& inode);
  // Call when the inode has got a writer or reader, or the kernel has forgotten it. Periodic checks look only at these
  // inodes, not at all that the kernel knows.
  void work_on(const Inode& inode) { working_.insert(inode.id()); }
  // Sorted by inode number.
  std::vector<Inode*> working();

  // ---- losses, as in FileLosses
  // `callback` runs before a loss that `cairn sync` will report is recorded.
  void on_loss(std::function<void()> callback) { on_loss_ = std::move(callback); }
  void lose_data(Inode& inode);
  void lose_changes(Inode& inode, bool answered);
  void restore_losses(Inode& inode, const KeptInode& kept);
  bool take_data_loss(Inode& inode);
  // Call after any other change of Inode::losses.
  void losses_changed(Inode& inode);
  const std::set<InodeId>& with_losses() const { return with_losses_; }  // lost data, or a loss for `cairn sync`

  // ---- for the mount's next process
  void keep_in(StateMemory& memory) { memory_ = &memory; }
  // Call it after a change of anything that KeptInode contains.
  void keep(Inode& inode);

  // ---- deleting unused inodes
  void let_go(const Inode& inode) { perhaps_unused_.push_back(inode.id()); }
  void clean();  // call regularly

  size_t known() const { return known_; }
  size_t files() const { return files_; }
  size_t size() const { return all_.size(); }

 private:
  void list_losses(const Inode& inode);

  boost::unordered_flat_map<InodeId, std::unique_ptr<Inode>, std::hash<InodeId>> all_;
  size_t blind_changes_ = 0;
  std::set<InodeId> with_losses_;
  std::function<void()> on_loss_;
  std::set<InodeId> working_;            // and possibly others, which working() removes
  std::vector<InodeId> perhaps_unused_;  // to be checked by clean(), including all new ones
  SyncedBefore synced_;                  // inodes whose records were deleted
  StateMemory* memory_ = nullptr;
  uint64_t editions_ = 0;
  size_t known_ = 0;
  size_t files_ = 0;
};

}  // namespace cairn
