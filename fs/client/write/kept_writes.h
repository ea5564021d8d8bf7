// KeptWrites records the changes of one file's content in the StateMemory, which outlives the process. If the process
// dies, the next one makes them again, in the same order (FileWriter::resume). A record stays until its change is
// committed or dropped: a sync alone does not free it. It also knows the authors of these changes.
//
// Event-loop thread only.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "common/runtime/sync.h"
#include "fs/client/author.h"
#include "fs/client/data/piece_checksums.h"
#include "fs/client/inode.h"
#include "fs/client/state/state_memory.h"
#include "fs/client/write/pending_attributes.h"

namespace cairn {

struct ContentChange {
  KeptContent kept;
  Buffer data;

  // Whether the data has the right checksum.
  bool intact() const;
};

// What the previous process has left for one file.
struct InheritedWrites {
  std::vector<StateMemory::Found<KeptContent>> changes;  // the oldest first
  std::optional<StateMemory::Found<KeptContentTime>> time;

  bool intact() const;
  std::vector<ContentChange> content() const;
};

class KeptWrites {
 public:
  // Unless `is_on`, it records only the authors.
  KeptWrites(StateMemory& memory, bool is_on, const Inode& inode, const PendingAttributes& pending)
      : memory_(memory), is_on_(is_on), inode_(inode), pending_(pending) {}

  // Call it before `pending` counts the author's next changes.
  void add_author(Author by, uint64_t changes = 1);
  // Returns the authors of changes that are not durable, also after `pending` has discarded these.
  std::vector<Author> take_authors();
  // Returns the uncommitted changes that it has not returned before, the oldest first. They stay recorded.
  std::vector<ContentChange> take_content();

  // Call these after `pending` has counted the change, and before it is sent. `room`: the permit for the data's memory.
  void add_data(uint64_t offset, const Buffer& data, const PieceChecksums& checksums, Semaphore::Permit room);
  void add_range(KeptContent::What what, uint64_t begin, uint64_t end);
  void adopt(StateMemory::Found<KeptContent> found, Semaphore::Permit room);

  // Call it after each change of `pending`. Records the pending mtime, and frees the records of committed changes
  // and of those past a cut. Frees all records if nothing is left to commit.
  void follow();
  // The masters have cut off or replaced [begin, end). Changes that begin in it are dropped whole, so they must end in
  // it too. Changes that only end in it are shortened.
  void drop(uint64_t begin, uint64_t end);

 private:
  struct Change {
    KeptContent kept;
    Buffer data;
    Record record;
    uint64_t generation = 0;  // PendingAttributes::generation() with this change
    Semaphore::Permit room;
  };
  struct PendingAuthor {
    Author author;
    uint64_t generation = 0;  // of its last change
  };
  void add(KeptContent kept, Buffer data, Semaphore::Permit room);

  StateMemory& memory_;
  const bool is_on_;
  const Inode& inode_;
  const PendingAttributes& pending_;
  std::deque<Change> changes_;
  std::vector<PendingAuthor> authors_;  // the latest one is last
  Record time_;
  std::string tail_;    // of that record; a member, so that a write allocates nothing
  uint64_t taken_ = 0;  // the serial of the last change that take_content() has returned
  uint64_t cuts_ = 0;  // PendingAttributes::cuts() at the last follow()
};

}  // namespace cairn
