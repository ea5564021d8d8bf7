// ChangeWatch reads the changes below a directory, page by page (docs/watch.md). Blocking. Not thread-safe.
#pragma once

#include <cstdint>
#include <optional>
#include <utility>

#include "fs/admin/changes/file_names.h"

namespace cairn {

class ChangeWatch {
 public:
  // `start` has `after`, `since`, `snapshot`, or none of them. With `once`, the watch ends at the list's present end.
  // It also ends there after a gap.
  ChangeWatch(MountedDirectory directory, ReadChangesRequest start, bool once)
      : directory_(std::move(directory)), request_(std::move(start)), once_(once) {}

  // Waits some seconds at most, so the page may be empty. After kAgain and kInterrupted, call it again.
  Result<ReadChangesReply> next();
  bool has_ended() const { return end_ && request_.after.record >= *end_; }
  bool had_gap() const { return had_gap_; }
  // Whether the last page has reached the end of the list.
  bool is_current() const { return is_current_; }

 private:
  const MountedDirectory directory_;
  ReadChangesRequest request_;
  const bool once_;
  std::optional<uint64_t> end_;
  bool had_gap_ = false;
  bool is_current_ = false;
  FileNames names_;
};

}  // namespace cairn
