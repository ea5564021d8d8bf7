// Open directories and their listings. The kernel asks for few entries at a time, but the file system returns about a
// thousand. The entries that the kernel has not yet asked for are kept with the handle. While it receives one part, the
// next is fetched.
//
// An offset is the cookie of the entry before it ("." is 1, ".." is 2), so a listing continues at the right place even
// if entries were removed or added. It ends where the directory ended when the listing began. Otherwise a program that
// lists a growing directory, or renames each file in it, might never finish.
//
// Pure; event-loop thread only.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <unordered_map>
#include <utility>
#include <vector>

#include "common/runtime/clock.h"
#include "fs/client/file_system.h"
#include "fs/fuse/caches/kernel_inodes.h"

namespace cairn {

inline constexpr uint64_t kDotCookie = 1;
inline constexpr uint64_t kDotDotCookie = 2;
// How long a listing may still be used if others have changed the directory since it was requested.
inline constexpr Duration kOldListingTime = std::chrono::seconds(1);
inline constexpr uint32_t kListingEntriesMax = 1000;  // per request: about 100 KiB with attributes

// Converts the kernel's offset into a cookie for the file system's read_directory().
inline uint64_t file_system_cookie(uint64_t offset) {
  return offset <= kDotDotCookie ? 0 : offset;
}

// A part of a listing.
struct DirectoryPage {
  uint64_t after = 0;  // cookie of the entry before the first one (0: from the start)
  std::vector<DirectoryEntry> entries;
  bool end = false;
  bool plus = false;  // with attributes
  TimePoint asked{};
  Moment moment = 0;         // when it was requested: later changes make its entries outdated
  uint64_t last_cookie = 0;  // the directory's last one at that time; later entries have higher ones
  InodeId parent;
  TimePoint valid_until{};  // for names and attributes: later answers have no timeouts
  // Attributes::shown_slot of the snapshots that the directory and its entries are in, by slot.
  std::map<uint64_t, uint16_t> shown_slots = {};

  // The position of the entry after `cookie`, entries.size() if `cookie` is the last one. None if it is not in this
  // part.
  std::optional<size_t> position_after(uint64_t cookie) const;
};

class OpenDirectory {
 public:
  explicit OpenDirectory(InodeRef directory) : directory_(std::move(directory)) {}
  KernelInode& inode() const { return *directory_; }

  // The part that was stored last or read ahead, if it contains what follows `cookie`; nullptr if it must be fetched.
  // Valid until the next call of page() or store().
  const DirectoryPage* page(uint64_t cookie, bool plus, TimePoint now);
  // Stores a part, without the entries that were created after the listing began. `rewound`: it begins with this part.
  const DirectoryPage& store(DirectoryPage page, bool rewound);
  // A name in the directory has changed since the part was requested, here or on another mount, so the kernel must not
  // cache its names. Fetching the part again after each change would take too long in a busy directory.
  bool names_changed(const DirectoryPage& page) const { return directory_->names_changed_since(page.moment); }

  // The part that follows the stored one.
  struct Ahead {
    uint64_t number = 0;  // unique
    uint64_t after = 0;
  };
  // The part to read now, if there is one and it was not read yet. It is under way until read_ahead().
  std::optional<Ahead> begin_ahead();
  // Stores the part that was read ahead; no part if that failed. Ignored if the listing has been restarted since.
  void read_ahead(uint64_t number, std::optional<DirectoryPage> page);
  bool reading_ahead() const { return ahead_ != 0; }

  // Records how many entries an answer had. looks_at_each() returns whether the kernel has since looked up more than
  // half as many names.
  void given(size_t entries);
  bool looks_at_each() const;

 private:
  friend class OpenDirectories;
  void cut_off(DirectoryPage& page) const;

  InodeRef directory_;
  std::optional<uint64_t> last_cookie_;  // where the listing ends; set when it begins
  std::optional<DirectoryPage> page_;
  std::optional<DirectoryPage> next_;
  size_t given_ = 0;                     // entries in the last answer
  uint64_t looked_up_before_ = 0;        // names looked up in the directory before it
  uint64_t ahead_ = 0;                   // number of the part that is being read ahead; 0: none
  uint64_t aheads_ = 0;                  // parts read ahead so far
  Record record_;  // KeptDirectoryHandle
};

class OpenDirectories {
 public:
  // Records the handles for the mount's next process from now on, and takes over those of the previous one.
  void keep_in(StateMemory& memory, KernelInodes& inodes);
  uint64_t open(InodeRef directory);
  // Records where the handle's listing ends. Call it after OpenDirectory::store().
  void keep(uint64_t handle);
  void release(uint64_t handle);
  // Null if there is none. Shared with the requests that use it: if their callers are gone, the kernel may release the
  // handle before they end.
  std::shared_ptr<OpenDirectory> find(uint64_t handle) const;

  size_t size() const { return handles_.size(); }

 private:
  std::unordered_map<uint64_t, std::shared_ptr<OpenDirectory>> handles_;
  uint64_t next_ = 1;
  StateMemory* memory_ = nullptr;
};

}  // namespace cairn
