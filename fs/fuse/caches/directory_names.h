// DirectoryNames stores the names that the kernel has received in one directory: the inode of each, and how long the
// kernel may use it without asking. A name stays here until the kernel forgets its inode.
//
// Pure; event-loop thread only. KernelInode owns and updates it.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/ids.h"
#include "common/runtime/clock.h"

namespace cairn {

// The kernel processes an answer some time after it was sent. All times include that delay.
struct NameTimeout {
  TimePoint until{};    // the kernel may use the name until then
  TimePoint applied{};  // the kernel has the name by then; before that, it may report the name as unknown
  // The same, but only for answers to a LOOKUP of a name that the kernel already had. The kernel holds no lock for
  // these, so such an answer can undo an earlier FUSE_EXPIRE_ONLY.
  TimePoint renewed{};
  // The part of `until` that needs the directory's lease. The inode's lease covers the rest (MovedName).
  TimePoint in_directory = until;

  // The later one of each time.
  NameTimeout with(const NameTimeout& other) const;
  bool operator==(const NameTimeout&) const = default;
};

class DirectoryNames {
 public:
  // The inode that the kernel last received under this name; 0 if there is none.
  InodeId inode_of(std::string_view name) const;
  void append_inodes(std::vector<InodeId>& inodes) const;
  void set_inode(std::string_view name, InodeId inode);
  // Removes the name if it belongs to `inode`, and returns its timeout. The target of a rename only loses its inode.
  NameTimeout erase(std::string_view name, InodeId inode);
  // This mount has removed or renamed the name. The kernel can still use it until it has processed the answer, at the
  // latest at `applied`. It holds the directory's lock until then, so there is only one such name.
  void leaves(std::string_view name, TimePoint applied);
  // The kernel has processed that answer if it begins another change here, or forgets the name's inode.
  void change_begins() { leaving_.reset(); }
  void forgotten(InodeId inode);
  // The kernel was sent a subdirectory under another name. It may keep the subdirectory under this one until `applied`.
  void found_elsewhere(std::string_view name, TimePoint now, TimePoint applied);
  // That time; in the past for all other names.
  TimePoint kept_until(std::string_view name) const;
  // A rename may move another name here, with this timeout. Call rename_ended() afterwards.
  void may_be_target(std::string_view name, const NameTimeout& timeout);
  void rename_ended(std::string_view name);

  // Timeouts only grow, until expired() is called.
  void extend(std::string_view name, const NameTimeout& timeout);
  NameTimeout timeout_of(std::string_view name) const;
  // The kernel has ended the timeout `seen`. Does nothing if the name has got another one since.
  void expired(std::string_view name, const NameTimeout& seen);
  // A call may use the name until then, even without a timeout. Recalls do not wait for that.
  void use_until(std::string_view name, TimePoint until);
  // That time, or the end of the timeout if it is later.
  TimePoint used_until(std::string_view name) const;
  // The names whose timeouts are running, and need the directory's lease.
  std::vector<std::string> timed(TimePoint now) const;

  // For names that the kernel may have, but that are not stored here, such as those from the mount's previous process.
  void extend_unlisted(const NameTimeout& timeout);
  const NameTimeout& unlisted() const { return unlisted_; }

  // No timeout of a name, listed or not, runs longer.
  TimePoint until() const { return until_; }

 private:
  struct Name {
    InodeId inode;
    NameTimeout timeout;
    TimePoint used_until{};
    bool is_target = false;
  };
  struct Leaving {
    std::string name;
    InodeId inode;
    TimePoint until{};
  };
  Name& find_or_add(std::string_view name);

  std::map<std::string, Name, std::less<>> names_;
  std::optional<Leaving> leaving_;
  std::vector<Leaving> found_elsewhere_;
  NameTimeout unlisted_;
  TimePoint until_{};
};

}  // namespace cairn
