// KernelInodes has a KernelInode for each inode that the kernel refers to, that something is under way for, or that
// others changed a moment ago. A FUSE node id is the inode number, except for the root's (kernel_channel.h).
//
// Pure except for the clock; event-loop thread only. It must outlive all references to its inodes.
#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <memory>
#include <utility>
#include <vector>

#include <boost/intrusive/list.hpp>
#include <boost/unordered/unordered_flat_map.hpp>

#include "fs/fuse/caches/busy_trees.h"
#include "fs/fuse/caches/kernel_inode.h"
#include "fs/fuse/caches/kernel_pages.h"

namespace cairn {

class KernelInodes {
 public:
  // The kernel does not cache what others have changed until `conflict_time` has passed.
  KernelInodes(const Clock& clock, Duration conflict_time, InodeId root = kRootInode, KernelPages pages = {});
  KernelInodes(const KernelInodes&) = delete;
  KernelInodes& operator=(const KernelInodes&) = delete;

  // Records the inodes for the mount's next process from now on, and takes over those of the previous one.
  void keep_in(StateMemory& memory);

  KernelInode& root() { return *root_; }
  void set_root(InodeId root);
  // Creates it if there is none.
  InodeRef get(InodeId inode);
  // Null if there is none.
  KernelInode* find(InodeId inode);

  // An answer that refers to this inode is sent.
  void looked_up(KernelInode& inode, FileType type);
  // Removes references. Returns true if the kernel no longer refers to the inode.
  bool forget(InodeId inode, uint64_t count);
  // How many inodes the kernel refers to, without the root.
  size_t known() const { return uses_.size(); }
  // These inodes, the root first.
  std::vector<InodeId> all() const;
  // At most `count` inodes that the kernel has asked about least recently. The next call returns the following ones.
  std::vector<InodeId> least_used(size_t count);

  // The moment of a request that is sent now.
  Moment moment() const { return moment_; }
  bool attributes_changed_since(InodeId inode, Moment moment) const;
  // The kernel renames an entry without asking for its new name. Call rename_ended() afterwards, also after a failure.
  void renamed(const KernelInode::Place& from, const KernelInode::Place& to, bool exchanged);
  void rename_ended(const KernelInode::Place& from, const KernelInode::Place& to);

  // Allows kReadOnlyNameTime in snapshots, and with `read_only` everywhere. Only for a kernel that can end timeouts.
  void allow_long_names(bool read_only) { long_names_ = read_only ? LongNames::kEverywhere : LongNames::kInSnapshots; }
  // No timeout of a name runs longer.
  TimePoint all_names_until() const { return all_names_until_; }
  // Call it before sending such an answer, so that the mount's next process waits for the answer, too.
  LateAnswer late_answer(uint64_t size, InodeId directory = {});

  // As long as it exists, no answer has a timeout.
  class RecallOfAll {
   public:
    explicit RecallOfAll(KernelInodes& all);
    RecallOfAll(const RecallOfAll&) = delete;
    RecallOfAll& operator=(const RecallOfAll&) = delete;
    ~RecallOfAll() { --all_.all_recalled_; }

   private:
    KernelInodes& all_;
  };

  // All inodes that are kept, for any reason.
  size_t size() const { return inodes_.size(); }

 private:
  friend class KernelInode;
  friend class InodeRef;

  // How many inodes are remembered because of others' changes. Beyond that, the oldest are forgotten early.
  static constexpr size_t kNotedMax = 65'536;
  // By hash. Inodes that share a slot may count as changed although they are not; the reverse cannot happen.
  using LastChanges = std::array<Moment, 4096>;
  static size_t place_of(InodeId inode) { return std::hash<InodeId>()(inode) % std::tuple_size_v<LastChanges>; }
  enum class LongNames : uint8_t { kNowhere, kInSnapshots, kEverywhere };

  KernelInode& find_or_add(InodeId inode);
  InodeId parent_of(InodeId directory);
  KernelInode* find(const KernelInode::Place& place);
  // Null if the kernel has no names there.
  DirectoryNames* names_in(InodeId directory);
  void noted_until(const KernelInode& inode, TimePoint until);
  void released(KernelInode& inode);
  void drop_if_unused(KernelInode& inode);
  void used(KernelInode& inode);

  const Clock& clock_;
  const Duration conflict_time_;
  const KernelPages pages_;
  StateMemory* memory_ = nullptr;
  Moment moment_ = 0;
  Moment all_changed_ = 0;
  LongNames long_names_ = LongNames::kNowhere;
  uint32_t all_recalled_ = 0;  // recalls of everything under way
  TimePoint all_names_until_{};
  boost::unordered_flat_map<InodeId, std::unique_ptr<KernelInode>, std::hash<InodeId>> inodes_;
  KernelInode* root_ = nullptr;
  // The inodes that the kernel refers to, least recently used first.
  boost::intrusive::list<KernelInode, boost::intrusive::member_hook<KernelInode, KernelInode::Use, &KernelInode::use_>>
      uses_;
  std::deque<std::pair<TimePoint, InodeId>> noted_;  // which inodes have Others, and until when
  BusyTrees busy_trees_;
  LastChanges attributes_changed_{};
};

}  // namespace cairn
