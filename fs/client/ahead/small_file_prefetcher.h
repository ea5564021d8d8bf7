// SmallFilePrefetcher fetches small files of a directory before a program opens them. Otherwise each file would wait
// for the master, and then for a chunkserver. The FileReader of a fetched file has the data. It recognizes programs
// that read:
//
// - in the order of the directory's listing, as `cp -r`, `tar` and `grep -r` do. It then fetches the next files. Their
//   number grows with each correct guess, and halves with each wrong one.
// - in any order, as compilers, Python and data loaders do. When the round trips so far have cost as much as getting
//   everything, it first lists the directory with the files' layouts, and then fetches their data.
//
// Event-loop thread only. Its tasks run in the client's TaskGroup.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <set>
#include <unordered_map>

#include "common/base/metrics.h"
#include "common/runtime/sync.h"
#include "fs/client/inodes.h"
#include "fs/client/local_files.h"
#include "fs/client/names.h"
#include "fs/client/read/chunk_finder.h"

namespace cairn {

class SmallFilePrefetcher {
 public:
  // Prepares an open for reading, so that it needs no request (ops::open_early).
  using OpenEarly = std::function<Task<void>(Inode&)>;
  // Lists a whole directory, with attributes.
  using List = std::function<Task<void>(InodeId)>;
  SmallFilePrefetcher(ReaderShared& shared, Inodes& inodes, Names& names, LocalFiles& files, OpenEarly open_early,
                      List list);

  // A program reads the start of this file, and the kernel does not have it.
  void note_read(const Inode& file);
  // Call it before opening a file for reading. Waits briefly if the file is being fetched and opened.
  Task<void> wait_for(InodeId file);
  // Whether lookups and listings should ask for the layouts of small files: programs have just read some.
  bool wants_layouts() const { return shared_.world.clock().now() < reading_until_; }

 private:
  struct Directory {
    uint32_t layouts_asked = 0;  // one by one
    uint32_t reads = 0;          // without a long pause
    TimePoint read_at{};
    uint64_t listed_edition = 0;
    TimePoint listed_at{};
    bool listing = false;
  };

  // ---- in the order of the listing
  void follow_listing(const Inode& file);
  bool is_expected(InodeId file) const;
  void expect(InodeId file);
  bool is_worth_fetching(InodeId file) const;
  Task<void> fetch_and_open(InodeId file);
  Task<void> fetch_data(Inode& file, Promise<void> done);

  // ---- in any order
  void count_in_directory(const Inode& file);
  Task<void> list(InodeId directory);
  void fetch_directory_if_worthwhile(const Inode& directory, Directory& state);
  Task<void> fetch(Inode& file);

  ReaderShared& shared_;
  Inodes& inodes_;
  Names& names_;
  LocalFiles& files_;
  OpenEarly open_early_;
  List list_;

  size_t window_ = 0;             // in files
  std::deque<InodeId> expected_;  // the oldest first; a file that leaves it loses its fetched data
  std::set<InodeId> started_;     // expected files that were fetched, and not read since
  std::set<InodeId> fetching_;
  Condition fetched_;
  Counter& fetched_files_;

  std::unordered_map<InodeId, Directory> directories_;
  TimePoint reading_until_{};
};

}  // namespace cairn
