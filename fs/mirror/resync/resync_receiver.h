// ResyncReceiver makes the live tree of a mirror equal to the tree that its source describes, and ends with a snapshot
// (docs/decisions/055-resync.md). It takes the records after Resync, in an order that RecordOrder accepts.
//
// Event-loop thread only. Errors name the path; close the Site after one. Await stop() before destroying it.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "fs/mirror/resync/file_mender.h"
#include "fs/mirror/resync/name_mender.h"
#include "fs/mirror/stream/pipe.h"

namespace cairn::mirror {

class ResyncReceiver final : public RecordSink {
 public:
  // It writes its replies to `pipe`. `settings`: as for Receiver.
  ResyncReceiver(Site& site, Pipe& pipe, MirrorOp settings, uint64_t read_bytes_per_second);

  Task<Result<void>> put(Record record) override;
  Task<void> stop();

 private:
  struct Directory {
    InodeId inode;
    size_t path_bytes = 0;  // of its parent
  };

  Task<Result<void>> apply(Begin begin);
  Task<Result<void>> apply(Names names);
  Task<Result<void>> apply(Create create);
  Task<Result<void>> apply(Link link);
  Task<Result<void>> apply(Hashes hashes);
  Task<Result<void>> apply(Close close);
  Task<Result<void>> apply(Ask ask);
  Task<Result<void>> apply(Data data) { return files_->write(std::move(data)); }
  Task<Result<void>> apply(Checkpoint checkpoint);
  Task<Result<void>> apply(End end);
  static Task<Result<void>> refuse();

  Result<void> check_nothing_lost();
  Task<Result<void>> make_durable();
  std::string path_of(const std::string& name) const { return path_.empty() ? name : path_ + '/' + name; }

  Site& site_;
  Pipe& pipe_;
  MirrorOp settings_;
  const uint64_t read_bytes_per_second_;
  std::vector<Directory> directories_;  // the open ones
  std::string path_;                    // of the last of them
  bool is_in_file_ = false;
  std::optional<WorkDirectory> work_;  // this and the next two: from Begin on
  std::optional<NameMender> names_;
  std::optional<FileMender> files_;
};

}  // namespace cairn::mirror
