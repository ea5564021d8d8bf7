// LostFiles knows the threads whose new files were lost after their last close. Programs such as `mv`, `cp` and `tar`
// never use these files again, so no handle can report the loss. They would end successfully, and `mv` would remove the
// originals. Instead, the thread's next creation fails.
//
// Event-loop thread only. The mount's next process does not inherit this state.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <set>

#include "common/runtime/clock.h"
#include "fs/client/inodes.h"

namespace cairn {

class LostFiles {
 public:
  // Afterwards, the thread's id may belong to another program.
  static constexpr Duration kKeptFor = std::chrono::minutes(10);

  LostFiles(const Clock& clock, const Inodes& inodes) : clock_(clock), inodes_(inodes) {}

  // The file has lost data or changes.
  void add(const Inode& file, ErrorCode cause);
  // Fails if the thread has lost a file, unless an fsync of that file has reported that. The error is kNoSpace if all
  // these files were lost for lack of space, and otherwise kIo.
  Result<void> check(uint32_t thread);
  // The same, but the loss then counts as reported.
  Result<void> report(uint32_t thread);
  // Whether any file or directory has lost something within kKeptFor.
  bool any_recent() const { return clock_.now() < recent_until_; }
  // Whether a thread with lost files has created this file.
  bool has_created(uint32_t thread, InodeId file) const;
  void keep_creator(const Inode& file);  // call before the record is deleted
  void expire();                         // call regularly

 private:
  struct Losses {
    std::set<InodeId> files;
    std::set<InodeId> others;  // intact files of the thread that have no record
    TimePoint until;
    ErrorCode error = ErrorCode::kNoSpace;
  };

  const Clock& clock_;
  const Inodes& inodes_;
  std::map<uint32_t, Losses> by_thread_;
  TimePoint recent_until_{};
};

}  // namespace cairn
