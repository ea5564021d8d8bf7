// RenameRaces detects a LOOKUP that may be the target of a rename which another mount has just made, too.
//
// Linux looks up the source of a rename, and then its target. If both have the same inode, it returns 0 without a
// request. So such a LOOKUP gets a stand-in: the right attributes, with a node id that no inode has. The kernel then
// sends the RENAME, and the masters decide. If /proc does not tell them from renames, other calls get ESTALE when they
// use the stand-in, and the kernel repeats them (docs/decisions/049-outdated-names.md).
//
// Event-loop thread only. Its size is bounded. Thread 0 stands for all threads in other PID namespaces.
#pragma once

#include <cstdint>
#include <vector>

#include <boost/unordered/unordered_flat_map.hpp>

#include "common/runtime/clock.h"
#include "fs/fuse/caches/kernel_inodes.h"

namespace cairn {

// Far above the numbers of all inodes, including those of metadata backups.
inline constexpr uint64_t kFirstStandIn = uint64_t{3} << 62;
// The lowest bits of a stand-in are a tag, which tells which name the kernel looks up again after ESTALE.
inline constexpr uint64_t kStandInTags = 65'536;
// 0 stands for any name: a path may continue after a directory or a symbolic link.
int stand_in_tag(const KernelInode::Place& place, FileType type);

class RenameRaces {
 public:
  using Place = KernelInode::Place;
  struct Lookup {
    int thread = 0;
    Place place;
    TimePoint started{};
    bool tries_again = false;  // another ESTALE may reach the program
  };

  RenameRaces(const Clock& clock, KernelInodes& inodes) : clock_(clock), inodes_(inodes) {}

  // The other names of the inode that the caller may hold as the source of a rename. If one of them is outdated, the
  // caller needs a stand-in.
  std::vector<Place> possible_sources(const Lookup& lookup, const Attributes& found) const;
  // Call one of these after each answer to a LOOKUP. Inode 0: it has found nothing.
  void answered(Lookup lookup, InodeId found);
  void stand_in_sent(const Lookup& lookup, InodeId found, Place source);
  // The kernel sends no other request between the two lookups of a rename.
  void other_request(int thread);

 private:
  struct Source {
    InodeId inode;
    Place place;
    TimePoint until{};
    bool had_stand_in = false;
  };
  const Source* source_of(const Lookup& lookup, InodeId found) const;
  void remember(int thread, Source source);

  const Clock& clock_;
  KernelInodes& inodes_;
  boost::unordered_flat_map<int, Source> sources_;  // what each thread has found with its last request
};

}  // namespace cairn
