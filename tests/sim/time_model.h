// TimeModel is the random workload's model of one file's times (docs/consistency.md, "Times"). On all mounts, mtime
// changes only with the content, each write makes it later, and ctime never goes back.
//
// A plain value; no threads.
#pragma once

#include <fmt/core.h>
#include <optional>
#include <string>
#include <utility>

#include "common/proto/messages.h"

namespace cairn {

class TimeModel {
 public:
  void may_change() { may_change_ = true; }  // call it before each change of the content
  void written() { written_ = true; }
  void forget() { *this = {}; }  // the time of a write may be lost

  // Returns what is wrong with these times, or an empty string. `ordered`: all come from one steady clock.
  // `may_be_capped`: a leader whose clock is behind may get a change that a mount has made earlier (seed 77500068).
  std::string see(const Attributes& now, bool ordered, bool may_be_capped) {
    const TimeModel before = std::exchange(*this, {});
    mtime_ = now.mtime;
    ctime_ = now.ctime;
    if (!before.mtime_) return {};
    const int64_t moved_ns = now.mtime - *before.mtime_;
    if (may_be_capped && moved_ns < 0) return {};
    if (!before.may_change_ && moved_ns != 0) return fmt::format("mtime moved by {} ns without a write", moved_ns);
    if (!ordered) return {};
    if (moved_ns < (before.written_ ? 1 : 0)) return fmt::format("a change moved mtime by {} ns", moved_ns);
    if (now.ctime < before.ctime_) return fmt::format("ctime went back by {} ns", before.ctime_ - now.ctime);
    return {};
  }

 private:
  std::optional<FileTime> mtime_;
  FileTime ctime_ = 0;
  bool may_change_ = false;
  bool written_ = false;
};

}  // namespace cairn
