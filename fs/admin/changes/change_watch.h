// ChangeWatch reads the changes below a directory, page by page (docs/watch.md). Blocking. Not thread-safe.
#pragma once

#include <cstdint>
#include <optional>

#include "fs/admin/changes/file_names.h"

namespace cairn {

class ChangeWatch {
 public:
  struct Start {
    ReadChangesRequest request;  // has `after`, `since`, `snapshot`, or none of them
    InodeId directory;           // with `after`: whose changes were read up to there
    bool operator==(const Start&) const = default;
  };
  // With `once`, the watch ends at the list's present end. It also ends there after a gap.
  ChangeWatch(MountedDirectory directory, Start start, bool once);

  InodeId directory() const { return inode_; }
  // Waits some seconds at most, so the page may be empty. After kAgain and kInterrupted, call it again.
  Result<ReadChangesReply> next();
  bool has_ended() const { return end_ && request_.after.record >= *end_; }
  bool had_gap() const { return had_gap_; }
  // Whether the last page has reached the end of the list.
  bool is_current() const { return is_current_; }

 private:
  const MountedDirectory directory_;
  const InodeId inode_;
  ReadChangesRequest request_;
  bool is_other_directory_;  // than that of the start, and no page has said so yet
  const bool once_;
  std::optional<uint64_t> end_;
  bool had_gap_ = false;
  bool is_current_ = false;
  FileNames names_;
};

}  // namespace cairn
