// Receiver applies one round to the live tree of a mirror, and ends it with a snapshot. The records after Begin must be
// in an order that RecordOrder accepts. Errors name the path.
//
// After an error, the session may still have changes that it would make later. So close the Site.
//
// Event-loop thread only. Await stop() before destroying it.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "common/runtime/sync.h"
#include "fs/mirror/receive/name_changes.h"

namespace cairn::mirror {

class Receiver final : public RecordSink {
 public:
  // `info`: from after the mirror was taken; in a revert, from after that has begun. `settings` has the fields of the
  // changes kBegin and kFinish that do not come from the stream.
  Receiver(Site& site, SiteInfo info, MirrorOp settings);

  Task<Result<void>> put(Record record) override;
  // Replaces the data of the open file by that of a file in a snapshot. This needs neither space nor chunkservers.
  Task<Result<void>> clone(InodeId source) { return file_->copy(source); }
  Task<void> stop();
  // After an error: the path in the base of a file that must be sent in full, because its old data is lost. Or empty.
  const std::string& lost_path() const { return lost_path_; }

 private:
  struct Directory {
    InodeId inode;
    size_t path_bytes = 0;  // of its parent
  };

  Task<Result<void>> apply(Begin begin);
  Task<Result<void>> apply(Path path);
  Task<Result<void>> apply(Leave leave);
  Task<Result<void>> apply(Select select);
  Task<Result<void>> apply(Attach attach);
  Task<Result<void>> apply(Create create);
  Task<Result<void>> apply(Link link);
  Task<Result<void>> apply(Data data);
  Task<Result<void>> apply(Hole hole);
  Task<Result<void>> apply(Close close);
  Task<Result<void>> apply(Checkpoint checkpoint);
  Task<Result<void>> apply(End end);
  static Task<Result<void>> refuse();

  Result<void> check_nothing_failed();
  Task<Result<void>> make_durable();
  Task<Result<void>> check_not_lost(uint64_t offset, uint64_t end);
  Task<Result<void>> close_directory(FileAttributes attributes);
  Task<void> close_file(FileReceiver file, FileAttributes attributes, std::string path, Semaphore::Permit turn);
  Result<void> named(const Result<void>& result, const std::string& name) const;

  Site& site_;
  const SiteInfo info_;
  MirrorOp settings_;
  const bool reverts_;
  BaseCursor cursor_;
  std::optional<WorkDirectory> work_;  // this and the next: from Begin on
  std::optional<NameChanges> names_;
  std::string position_;
  bool has_unsynced_leaves_ = false;
  bool suspects_damage_ = false;        // an attempt at this round has failed, or it replaces lost files
  std::vector<Directory> directories_;  // the open ones
  std::string path_;                    // of the last of them
  std::optional<FileReceiver> file_;
  std::string file_name_;
  bool file_has_old_data_ = false;  // from the base, or from an earlier attempt
  uint64_t checked_to_ = 0;         // check_not_lost() has seen its changes up to this offset
  std::string lost_path_;
  std::optional<Error> failure_;  // of a file that was closed in the background
  Semaphore closing_;
  TaskGroup tasks_;
};

}  // namespace cairn::mirror
