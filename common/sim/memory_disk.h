// MemoryDisk: a Disk in memory that knows for each byte and name whether it is durable, and can lose the rest.
//
// For tests and the simulator. It guarantees only what disk.h promises: after a crash, a new file with synced data has
// no name unless its directory was synced, too. A rename is atomic. Thread-safe. Files and locks must not outlive the
// disk. They may outlive a crash, but files then fail with kIo.
//
// Paths are split at '/'. A leading '/' and "." parts are ignored; ".." is kInvalid.
#pragma once

#include <cstdint>
#include <list>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "common/base/random.h"
#include "common/runtime/clock.h"
#include "common/runtime/disk.h"

namespace cairn {

// How long operations take. The simulator's pools delay results accordingly.
struct DiskSpeed {
  Duration operation = Duration::zero();
  Duration sync = Duration::zero();
  uint64_t bytes_per_second = 0;  // zero: unlimited
  Duration seek = Duration::zero();  // for a read or write that does not continue the previous one
  bool queues = false;               // the disk serves one job at a time, and others wait
};

struct DiskCounters {
  uint64_t reads = 0;
  uint64_t writes = 0;
  uint64_t bytes_written = 0;
  uint64_t syncs = 0;         // of files and directories
  uint64_t name_changes = 0;  // created, removed, renamed, linked
};

class MemoryDisk final : public Disk {
 public:
  explicit MemoryDisk(uint64_t capacity_bytes = 1ull << 40);
  ~MemoryDisk() override;

  Result<std::unique_ptr<File>> open(const std::string& path, OpenFlags flags) override;
  Result<bool> exists(const std::string& path) override;
  Result<uint64_t> file_size(const std::string& path) override;
  Result<std::vector<std::string>> list(const std::string& folder) override;
  Result<void> make_folder(const std::string& path) override;
  Result<void> remove(const std::string& path) override;
  Result<void> remove_tree(const std::string& path) override;
  Result<void> rename(const std::string& from, const std::string& to) override;
  Result<void> link(const std::string& from, const std::string& to) override;
  bool is_same_file(const std::string& first, const std::string& second) override;
  Result<void> sync_folder(const std::string& folder) override;
  Result<DiskSpace> space(const std::string& folder) override;
  Result<std::unique_ptr<FolderLock>> lock_folder(const std::string& folder) override;

  // The power fails and returns. Unsynced changes are lost. With `keep`, a random part of them is kept: some name
  // changes and writes, and of some writes single sectors. Open files fail with kIo from now on, locks are released,
  // and a failing disk works again.
  void crash(Random* keep = nullptr);

  // The number of operations so far that changed something (writes, syncs, created or renamed files...). A test first
  // runs without faults and reads this, then runs again with fail_after(0), fail_after(1)...
  uint64_t operations() const;
  enum class LastOperation { kHasNoEffect, kTakesEffect };
  // After `count` more of these operations, the next one fails with kIo; `last` determines whether it takes effect
  // anyway. From then on everything fails, including reads, until heal() or crash().
  void fail_after(uint64_t count, LastOperation last = LastOperation::kHasNoEffect);
  void heal();
  bool failing() const;
  // The next sync of a file fails with kIo, and the disk continues to work. As on Linux, the data that it did not write
  // can still be read and counts as synced, but is lost when the power fails. This is also true after fail_after().
  void fail_next_sync();
  // The same for all unsynced data: the kernel fails to write it in the background, and no program gets the error.
  void fail_write_back();

  // The process lacks a resource, while the disk is intact. Without descriptors, the calls that open a file or a
  // directory fail as with EMFILE. Without memory, all calls fail as with ENOMEM. They have no effect. crash() and
  // heal() do not end the shortage.
  enum class Shortage { kNone, kDescriptors, kMemory };
  void set_shortage(Shortage shortage);

  // While the disk is frozen, every operation fails with kIo and is not counted. The simulator freezes the disk while
  // it destroys a crashed program: destructors must not write what a killed process would not have written.
  void set_frozen(bool frozen);
  // The same for a disk that is pulled out of its machine. It stays detached after crash() and heal().
  void set_detached(bool detached);

  void set_capacity(uint64_t capacity_bytes);
  // The value of DiskSpace::keeps_extents. Call it before the disk is used. Holes still free their space.
  void set_keeps_extents(bool keeps) { keeps_extents_ = keeps; }
  // If true, read_cached() returns kAgain.
  void set_nothing_cached(bool nothing_cached);
  // Damages one byte permanently. kNotFound; kRange past the end.
  Result<void> flip_byte(const std::string& path, uint64_t offset);

  void set_speed(DiskSpeed speed);
  // Jobs that read or change the disk do not end before `end`, in the simulator's time. Their changes are not delayed.
  void hang_until(TimePoint end);
  // The time that the operations since the last call would have taken.
  Duration take_cost();
  // The same for operations that begin at `now`, with their time in the disk's queue.
  Duration take_delay(TimePoint now);
  DiskCounters counters() const;

 private:
  struct Node;
  // Shared by names (hard links), open files and changes that are not yet durable.
  using NodePtr = std::shared_ptr<Node>;
  struct NameChange;
  class OpenFile;
  class Lock;
  struct Place;

  // Call all of these with mutex_ held.
  Result<NodePtr> find(const std::string& path) const;
  Result<void> check_working(const std::string& doing) const;
  Result<void> check_can_open(const std::string& path) const;
  // These three begin with check_working().
  Result<NodePtr> find_node(const std::string& path, const std::string& doing) const;
  Result<NodePtr> find_folder(const std::string& path, const std::string& doing) const;
  Result<Place> find_place(const std::string& path, const std::string& doing) const;
  // Counts an operation that changes something, and runs `effect` unless the disk fails before it.
  template <class F>
  Result<void> change(const std::string& doing, F effect) {
    Result<void> working = check_working(doing);
    if (!working) return working;
    spend(speed_.operation, 0);
    failing_ = fail_at_ && operations_ >= *fail_at_;
    if (!failing_) ++operations_;
    if (!failing_ || last_operation_ == LastOperation::kTakesEffect) effect();
    return check_working(doing);
  }
  Result<void> change_names(const std::string& doing, NameChange change);
  void make_durable(const NameChange& change);
  void spend(Duration fixed, uint64_t bytes);
  void transfer(const Node& node, uint64_t offset, uint64_t bytes);
  void count_space(Node& node);
  NodePtr make_node(bool folder);
  std::unique_ptr<File> make_file(NodePtr node, const std::string& path, OpenFlags flags);
  Result<void> remove_locked(const std::string& path);
  Result<void> remove_tree_locked(const std::string& path);
  void sync_names(const Node& folder);
  void crash_node(Node& node, Random* keep);
  static void fail_write_back(Node& node);

  mutable std::mutex mutex_;
  uint64_t capacity_bytes_;
  NodePtr root_;
  std::list<NameChange> unsynced_names_;  // of all directories, in order
  uint64_t next_node_ = 1;
  uint64_t used_bytes_ = 0;
  uint64_t crashes_ = 0;  // files opened before the last crash fail
  uint64_t operations_ = 0;
  std::optional<uint64_t> fail_at_;  // the value of operations_ at which the disk fails
  LastOperation last_operation_ = LastOperation::kHasNoEffect;
  bool failing_ = false;
  bool fail_next_sync_ = false;
  Shortage shortage_ = Shortage::kNone;
  bool frozen_ = false;
  bool detached_ = false;
  bool nothing_cached_ = false;
  bool keeps_extents_ = false;
  DiskSpeed speed_;
  Duration cost_ = Duration::zero();
  bool accessed_ = false;  // since the cost was last taken
  TimePoint hangs_until_{};
  TimePoint busy_until_{};
  std::pair<uint64_t, uint64_t> head_;  // the node and offset at which the last transfer ended
  DiskCounters counters_;
};

}  // namespace cairn
