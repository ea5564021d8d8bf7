// The replayer is a child process of the mount. It repeats other machines' changes as system calls, so that the kernel
// raises inotify events (docs/decisions/063-inotify.md). The simulator has a model of it.
//
// Event-loop thread only.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/ids.h"
#include "common/base/result.h"
#include "common/runtime/task.h"

namespace cairn {

enum class InotifyMode : uint8_t {
  kOff,
  kWatched,  // for the watches that /proc shows
  kAll,      // for each inode that the kernel has
};

// Before each call, the replayer reads this attribute of the mount's root, with its ticket appended. Only its own mount
// answers, with the id that the kernel reports for the replayer (u32).
inline constexpr std::string_view kReplayTicketXattr = "system.cairn.replayer.";

struct ReplayCall {
  enum class Kind : uint8_t {
    kCreateFile,       // mknod
    kCreateDirectory,  // mkdir
    kRemoveFile,       // unlink
    kRemoveDirectory,  // rmdir
    kMove,             // rename
    kModify,           // utimensat, of the mtime alone
    kCloseWrite,       // open for writing, and close
    kAttributes,       // setxattr
  };
  struct Path {
    std::string directory;  // from the mount's root, which is "."
    std::string name;       // empty: the directory itself, only for kAttributes
  };
  Kind kind = Kind::kAttributes;
  Path at;
  Path to;  // only for kMove
  // Not empty: the kernel already has a live directory under the new name. Unless a program uses a path in it, the
  // replayer looks it up under this name before the call, and under its own name afterwards. The kernel moves it each
  // time, with its mounts and without an event. The first lookup is that of a mkdir, whose lock on the parent waits
  // until the kernel has applied all earlier answers there.
  std::string aside;
  InodeId opens;  // kCloseWrite opens no other inode, because only this one is known not to be executed

  const Path& new_name() const { return kind == Kind::kMove ? to : at; }
};

class Replayer {
 public:
  virtual ~Replayer() = default;

  // One at a time. Fails only if the replayer cannot work: the mount sees itself what has become of the call.
  virtual Task<Result<void>> call(ReplayCall call) = 0;
  // The inodes that programs watch. A 0 separates one watcher's from the next one's. One at a time.
  virtual Task<Result<std::vector<InodeId>>> find_watched() = 0;
  // Makes both fail, also if they are under way.
  virtual void stop() = 0;

  // True if this is the present replayer's ticket. Before it makes a call, is_replayer() is true for the process.
  virtual bool accept_ticket(std::string_view ticket, uint32_t process) = 0;
  // Whether the process has been a replayer, also of the mount's previous processes. False once is_replayer() was.
  virtual bool was_replayer(uint32_t process) const = 0;
  // False after its end, because a program may get its id.
  virtual bool is_replayer(uint32_t process) = 0;
};

}  // namespace cairn
