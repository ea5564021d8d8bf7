// Removers tells the trash which names were removed together, so that `cairn trash restore` can undo one `rm -r` and
// nothing else (docs/decisions/024-removals.md).
//
// A removal is what one process removes. A process begins its next removal when it opens a directory after it has
// created, renamed or synced a file. Threads of the kernel have no removals: the NFS server spreads one `rm -r` over
// all its threads.
//
// Event-loop thread only. A `thread` is the id in a request of the kernel; 0: unknown.
#pragma once

#include <cstdint>
#include <optional>

#include <boost/unordered/unordered_flat_map.hpp>

#include "common/runtime/clock.h"
#include "fs/client/file_system.h"
#include "fs/fuse/callers/caller_state.h"

namespace cairn {

class Removers {
 public:
  // The last this many threads are remembered, and up to as many before them.
  static constexpr size_t kThreadsKept = 4096;

  Removers(const Clock& clock, const CallerInfo& callers) : clock_(clock), callers_(callers) {}

  // The thread creates, renames or syncs a file.
  void changes_file(uint32_t thread);
  void opens_directory(uint32_t thread);
  // The thread asks for an exclusive lock on a file in `directory`. 0: it asks for a shared lock, or unlocks.
  void locks(uint32_t thread, InodeId directory);
  // The caller removes a name from `directory`.
  Remover removes(const Caller& caller, InodeId directory);

 private:
  struct Thread {
    uint32_t process = 0;
    std::optional<uint32_t> user;
    TimePoint known_until{};  // `process` and `user`
    uint64_t changed = 0;     // the moment of its last changes_file()
    InodeId locked_in;        // its last lock was an exclusive one, on a file in this directory
    // These belong to the process that has this thread's id.
    uint64_t opened = 0;  // the moment of its last opens_directory()
    uint32_t removals = 0;
  };
  // The result is valid until the next call of one of them.
  Thread& find(uint32_t thread);
  Thread& identify(uint32_t thread);

  const Clock& clock_;
  const CallerInfo& callers_;
  uint64_t moment_ = 0;
  boost::unordered_flat_map<uint32_t, Thread> recent_, older_;
};

}  // namespace cairn
