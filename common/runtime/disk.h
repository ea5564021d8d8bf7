// Disk: the interface to files and directories. Calls block, so make them on a BlockingPool; LevelDB's own threads make
// them through LevelDbEnv (common/kv).
//
// PosixDisk is the real disk. MemoryDisk knows for each byte and name whether it is durable. It can crash and lose
// unsynced data (all or a random part), fail after n operations, be full, or be slow. Both pass the same tests.
//
// Thread-safe. A File is for one thread at a time unless noted.
//
// File data is durable after sync(). A name (created, renamed, removed or linked) is durable after sync_folder() of its
// directory. POSIX promises no more than that.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/result.h"

namespace cairn {

class File {
 public:
  virtual ~File() = default;  // closes; does not sync

  // Up to out.size() bytes at `offset`; fewer only at the end of the file. Thread-safe.
  virtual Result<size_t> read(uint64_t offset, std::span<std::byte> out) = 0;
  // The same without waiting for the disk (RWF_NOWAIT). kAgain if that is impossible. Thread-safe.
  virtual Result<size_t> read_cached(uint64_t offset, std::span<std::byte> out) = 0;
  // Brings the range into the page cache, and reads no further ahead. A hint that may do nothing. Thread-safe.
  virtual void fetch(uint64_t /*offset*/, uint64_t /*size*/) {}
  // Writes all of `data` at `offset`. kNoSpace, kIo. Thread-safe for ranges that do not overlap.
  virtual Result<void> write(uint64_t offset, std::span<const std::byte> data) = 0;
  virtual Result<void> write_gather(uint64_t offset, std::span<const std::span<const std::byte>> pieces) = 0;
  // fdatasync. Do not retry after an error: a later sync may succeed without writing the lost data (fsyncgate).
  virtual Result<void> sync() = 0;
  virtual Result<void> truncate(uint64_t size) = 0;
  // fallocate: reserves space for [offset, offset + size). Extends the file to the end of the range.
  virtual Result<void> allocate(uint64_t offset, uint64_t size) = 0;
  // FALLOC_FL_PUNCH_HOLE: frees the space of the range, which then reads as zeros. kNotSupported if impossible.
  virtual Result<void> punch_hole(uint64_t offset, uint64_t size) = 0;
  virtual Result<uint64_t> size() = 0;
  // Whether the path by which it was opened is gone, or names another file of the same filesystem. False if that is not
  // known. Thread-safe.
  virtual bool has_lost_name() { return false; }
};

struct OpenFlags {
  bool create = false;
  bool exclusive = false;  // with create: kExists if the file exists
  bool truncate = false;
  bool direct = false;  // O_DIRECT: offsets, sizes and memory must be multiples of 4096; kInvalid if unsupported
  bool read_only = false;
};

struct DiskSpace {
  uint64_t total_bytes = 0;
  uint64_t free_bytes = 0;  // available to users other than root
  // Btrfs: a hole frees nothing while the file still uses any part of the extent around it, and overwriting a range
  // moves it to a new extent.
  bool keeps_extents = false;
};

// Locks a directory for one process, until the lock is destroyed or the process ends.
class FolderLock {
 public:
  virtual ~FolderLock() = default;
};

class Disk {
 public:
  virtual ~Disk() = default;
  virtual Result<std::unique_ptr<File>> open(const std::string& path, OpenFlags flags) = 0;
  virtual Result<bool> exists(const std::string& path) = 0;
  virtual Result<uint64_t> file_size(const std::string& path) = 0;
  virtual Result<std::vector<std::string>> list(const std::string& folder) = 0;  // names, sorted
  virtual Result<void> make_folder(const std::string& path) = 0;                 // with parents; succeeds if it exists
  virtual Result<void> remove(const std::string& path) = 0;                      // a file or an empty directory
  virtual Result<void> remove_tree(const std::string& path) = 0;                 // succeeds if it does not exist
  virtual Result<void> rename(const std::string& from, const std::string& to) = 0;
  virtual Result<void> link(const std::string& from, const std::string& to) = 0;
  // Whether both paths are hard links to one file. False if that is not known.
  virtual bool is_same_file(const std::string& /*first*/, const std::string& /*second*/) { return false; }
  virtual Result<void> sync_folder(const std::string& folder) = 0;
  virtual Result<DiskSpace> space(const std::string& folder) = 0;
  // Btrfs shows freed space only after its next transaction, up to 30 s later. This ends the current one.
  virtual void show_freed_space(const std::string& /*folder*/) {}
  // kBusy if it is locked already.
  virtual Result<std::unique_ptr<FolderLock>> lock_folder(const std::string& folder) = 0;
};

// The parent directory: "a/b" for "a/b/c", "." for "c".
std::string parent_folder(const std::string& path);

// For small files, read and written as a whole. write_file() is atomic and durable: it writes and syncs a temporary
// file, renames it, and syncs the directory.
Result<std::string> read_file(Disk& disk, const std::string& path);
Result<void> write_file(Disk& disk, const std::string& path, std::string_view content);

}  // namespace cairn
