// RangeCache keeps small ranges of files in memory, which the kernel does not cache and is likely to request:
//
// - Pages of small files that this mount has written only in part, such as the last page of nearly every file. The
//   kernel caches only pages that were written whole.
// - Windows of 64 KiB around small reads of contended files. The kernel has just dropped its pages of such a file, and
//   requests some of them again. The first read in a window gets only what it needs, the second one the whole window.
//
// A range is found only with the Content that it was stored with. Call forget() when a file may change in a way that
// its Content does not show.
//
// Pure; event-loop thread only. Pages and windows each have a limit over all files: the oldest are dropped.
#pragma once

#include <compare>
#include <cstdint>
#include <list>
#include <map>
#include <optional>
#include <vector>

#include "common/base/buffer.h"
#include "common/base/ids.h"
#include "common/base/units.h"
#include "common/runtime/clock.h"
#include "fs/client/content.h"

namespace cairn {

class RangeCache {
 public:
  static constexpr uint64_t kPageBytes = 4 * kKiB;
  static constexpr uint64_t kWindowBytes = 64 * kKiB;
  static constexpr uint64_t kWrittenFileBytesMax = kMiB;

  struct Range {
    uint64_t offset = 0;
    uint32_t size = 0;

    bool operator==(const Range&) const = default;
  };

  explicit RangeCache(uint64_t page_bytes_max = 16 * kMiB, uint64_t window_bytes_max = 32 * kMiB)
      : pages_{.bytes_max = page_bytes_max}, windows_{.bytes_max = window_bytes_max} {}

  // No value unless the range lies within one page or window of this `content`.
  std::optional<Buffer> find(InodeId inode, Content content, Range range) const;
  void forget(InodeId inode);
  // Other mounts may write the file from now on. Forgets its ranges; it counts as contended for a minute.
  void lease_ended(InodeId inode, TimePoint now);
  void clear();
  uint64_t bytes() const { return pages_.bytes + windows_.bytes; }

  // ---- written pages
  // Replaces the file's ranges with these pages. `data` is the whole file; above kWrittenFileBytesMax, nothing is kept.
  void put_pages(InodeId inode, Content content, const Payload& data, const std::vector<uint64_t>& pages);
  // The file's ranges of `from` belong to `to` from now on. All others are dropped.
  void relabel(InodeId inode, Content from, Content to);

  // ---- windows
  // Call after find() has missed. Returns the range to read: `wanted`, or its whole window for put_window().
  Range widen(InodeId inode, Content content, Range wanted, uint64_t file_bytes, TimePoint now);
  void put_window(InodeId inode, Content content, uint64_t offset, Buffer data);

 private:
  struct Key {
    InodeId inode;
    uint64_t unit_bytes = 0;  // kPageBytes or kWindowBytes
    uint64_t index = 0;

    auto operator<=>(const Key&) const = default;
  };
  struct Entry {
    Content content;
    Buffer data;  // from the start of the page or window; empty: only a part of the window was read
    std::list<Key>::iterator in_queue;
    uint64_t bytes = 0;  // counted in the queue
  };
  struct Queue {
    uint64_t bytes_max = 0;
    uint64_t bytes = 0;
    std::list<Key> keys = {};  // the oldest first
  };
  using Entries = std::map<Key, Entry>;

  Queue& queue_of(const Key& key) { return key.unit_bytes == kPageBytes ? pages_ : windows_; }
  const Entry* entry_of(const Key& key, Content content) const;
  void put(const Key& key, Content content, Buffer data, uint64_t bytes);
  Entries::iterator erase(Entries::iterator entry);

  Entries entries_;
  Queue pages_;
  Queue windows_;
  std::map<InodeId, TimePoint> contended_until_;
};

}  // namespace cairn
