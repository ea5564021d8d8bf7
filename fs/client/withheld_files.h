// WithheldFiles keeps the new files and the data that this mount has accepted, but can no longer put in their places.
// ops::save_withheld() writes them into directories `.recovered-HOST-TIME`. Until then, they are in the StateMemory.
//
// Event-loop thread only; no I/O.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "common/proto/messages.h"
#include "fs/client/state/state_memory.h"
#include "fs/client/write/kept_writes.h"

namespace cairn {

class WithheldFiles {
 public:
  struct Piece {
    ContentChange change;
    Record record = {};
  };
  struct File {
    KeptWithheld kept;
    std::string name = {};           // empty: unknown
    std::string target = {};         // of a symlink
    std::vector<Piece> pieces = {};  // the oldest first
    Record record = {};

    bool has(KeptWithheld::Flag flag) const { return (kept.flags & flag) != 0; }
    // The ranges that the pieces have written, from begin to end. They neither overlap nor touch.
    std::map<uint64_t, uint64_t> ranges() const;
  };
  // What was lost together. A file's parent may be one of these directories.
  using Loss = std::map<InodeId, File>;
  // An entry of the journal.
  struct Change {
    const MetaOp* op = nullptr;
    InodeId inode;                   // that it has created, named or changed
    std::optional<Attributes> seen;  // of that inode, if this process has shown them to programs
  };

  explicit WithheldFiles(StateMemory& memory) : memory_(memory) {}
  // Takes over the files of the mount's previous process.
  void restore();

  // Both calls may come in any order.
  // Adds the files, directories and symlinks that exist only through these changes.
  void add_changes(std::span<const Change> changes);
  // Adds the uncommitted content of a file. `directory` and `name` may be unknown. `seen`: as in a Change.
  void add_content(InodeId inode, const std::optional<Attributes>& seen, InodeId directory, std::string name,
                   std::vector<ContentChange> content);

  bool is_collecting(InodeId inode) const { return losses_.contains(open_) && losses_.at(open_).contains(inode); }
  bool empty() const { return losses_.empty(); }
  size_t size() const;  // in files
  // Later calls add nothing to the result. It stays valid until drop_oldest().
  Loss& oldest();
  void drop_oldest() { losses_.erase(losses_.begin()); }

 private:
  File& file_of(InodeId inode);
  void keep(File& file);

  StateMemory& memory_;
  std::map<uint64_t, Loss> losses_;  // by KeptWithheld::loss
  uint64_t open_ = 0;                // the loss that is being collected; 0: none
};

}  // namespace cairn
