// SnapshotStore: durable checkpoints of the state. Each is a directory checkpoints/INDEX-TERM with the state's files,
// and a manifest that lists them with their checksums (docs/internals/formats.md, "Master's log"). The newest two are
// kept, so that the state can be restored if one is unreadable.
//
// Blocking. make() and remove_old() are for one thread; newest() and similar functions are thread-safe. The Disk must
// outlive the store.
#pragma once

#include <cstdint>
#include <functional>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "common/base/ids.h"
#include "common/base/result.h"
#include "common/kv/table_sums.h"
#include "common/runtime/disk.h"

namespace cairn {

// The position in the log at which a checkpoint was created.
struct CheckpointMeta {
  uint64_t index = 0;  // includes at least all entries up to this one
  uint64_t term = 0;   // of that entry
  uint64_t log_time_ms = 0;
  std::string configuration;  // of the group, as libraft encodes it
  uint64_t configuration_index = 0;
};

struct CheckpointFile {
  std::string name;
  uint64_t size = 0;
  uint32_t crc = 0;
};

struct Checkpoint {
  CheckpointMeta meta;
  std::string boot_id;  // of the machine when it was created; for diagnosis only
  std::vector<CheckpointFile> files;
  std::string folder;  // where it is stored

  uint64_t bytes() const;
};

class SnapshotStore {
 public:
  // Finds the existing checkpoints, and removes unfinished ones. Logs and skips those with a damaged manifest.
  static Result<std::unique_ptr<SnapshotStore>> open(Disk& disk, std::string folder, ClusterId cluster);

  // Creates a checkpoint. `write` copies the state to the directory `target`, and calls `freeze` with the index of the
  // last entry in the copy, while the state cannot change; `position` is called during `freeze`. Returns the newest
  // checkpoint, which is an older one if nothing has changed since. Leaves nothing behind after an error.
  using Write = std::function<Result<void>(const std::string& target, const std::function<void(uint64_t)>& freeze)>;
  Result<Checkpoint> make(const Write& write, const std::function<CheckpointMeta(uint64_t)>& position,
                          std::string_view boot_id);

  // Call this before the state in `folder` is opened. Passes it the checksums of the tables that it shares with a
  // checkpoint, so that the next checkpoint need not read them all. If that fails, they are read.
  void pass_on_sums(const std::string& folder);

  // Removes all checkpoints except the newest two and the one at index `pinned`.
  Result<void> remove_old(uint64_t pinned = 0);

  // Receive a checkpoint from another master, file by file, in the directory checkpoints/incoming.
  //   begin_incoming  keeps the files of an earlier attempt if it was for the same checkpoint
  //   incoming_bytes  how much of a file exists already
  //   check_incoming  verifies all files and makes them durable. kCorrupt: a file did not match the manifest and was
  //                   removed; it can be received again
  //   take_incoming   adds the complete checkpoint to the others
  Result<void> begin_incoming(const Checkpoint& checkpoint);
  Result<uint64_t> incoming_bytes(const std::string& file) const;
  Result<void> write_incoming(const std::string& file, uint64_t offset, std::string_view bytes);
  Result<void> check_incoming(const Checkpoint& checkpoint);
  Result<void> take_incoming(const Checkpoint& checkpoint);

  // Reads part of a checkpoint's file. kNotFound if there is no such checkpoint, or no longer.
  Result<std::string> read_part(uint64_t index, uint64_t term, const std::string& file, uint64_t offset,
                                uint32_t length) const;

  // A checkpoint's manifest, as stored in its directory and sent to other masters. kCorrupt, kNotSupported,
  // kWrongCluster.
  std::string encode_manifest(const Checkpoint& checkpoint) const;
  Result<Checkpoint> decode_manifest(std::string_view bytes, const std::string& path) const;

  // Newest first.
  std::vector<Checkpoint> all() const;
  std::optional<Checkpoint> newest() const;
  // No checkpoint needs the log up to this index. 0 until there are two, because a single one may turn out to be
  // damaged.
  uint64_t log_not_needed_upto() const;

  // Puts the state's files into the new directory `target`, verifies their checksums, and makes them durable. Tables
  // are linked, other files copied. kCorrupt: this checkpoint is damaged. Without `read_tables`, only their sizes are
  // verified: call verify() for each one later.
  Result<void> restore(const Checkpoint& checkpoint, const std::string& target, bool read_tables = true);
  // Reads one file of a checkpoint, and writes it to `copy` unless that is null. kCorrupt: it is damaged. Thread-safe.
  Result<void> verify(const std::string& checkpoint_folder, const CheckpointFile& expected, File* copy = nullptr) const;

 private:
  SnapshotStore(Disk& disk, std::string folder, ClusterId cluster)
      : disk_(disk), folder_(std::move(folder)), cluster_(cluster) {}
  Result<Checkpoint> read_manifest(const std::string& name) const;
  std::string incoming_folder() const;
  Result<void> put_among_others(const std::string& unfinished, Checkpoint& checkpoint);
  Result<std::vector<CheckpointFile>> sum_files(const std::string& folder);

  Disk& disk_;
  const std::string folder_;
  const ClusterId cluster_;
  // Used only by make()'s thread.
  TableSums summed_;        // checksums of the last checkpoint's tables
  std::string read_again_;  // the one that was last verified
  mutable std::mutex mutex_;
  std::vector<Checkpoint> checkpoints_;  // under mutex_; newest first
};

}  // namespace cairn
