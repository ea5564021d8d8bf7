// Describes each operation once: the names that it looks up, the rights that it needs, and the inodes that it changes.
// The masters use this to check rights, to lock and recall what an operation affects, and to load its records. Mounts
// use it to make changes under exclusive leases, and to update their caches. Pure.
#pragma once

#include <functional>
#include <optional>
#include <string_view>
#include <vector>

#include "common/base/ids.h"
#include "common/base/result.h"
#include "common/namespace/wants.h"
#include "common/proto/messages.h"

namespace cairn {

// The inode that a name refers to before an operation, and how the leases on it are recalled. No value: the operation
// does not change it.
struct NamedBefore {
  std::optional<RecallKind> file = {};
  std::optional<RecallKind> subdirectory = {};
  bool loses_name = false;  // perhaps the last one of a file; a directory must be empty

  bool changes() const { return file || subdirectory; }
};
// What the name refers to afterwards.
enum class NameAfter : uint8_t {
  kUnknown,   // only the masters know
  kNothing,   // the name is gone
  kObject,    // the inode that was created, linked or moved: MutationReply::attributes
  kReplaced,  // the inode that had the other name: MutationReply::replaced
};
// A name that an operation looks up.
struct NameUse {
  InodeId directory;
  std::string_view name;  // refers to the operation's memory
  NameAfter after = NameAfter::kUnknown;
  NamedBefore before = {};
};

struct ChangedInode {
  InodeId inode;
  // How leases of other sessions are recalled first. kReader: the inode is only read, but no other session may write it
  // meanwhile. No value: their holders need not know.
  std::optional<RecallKind> recall = {};
  std::string_view name = {};  // with kName
  bool owner_changes = false;  // see Recall
};

// How an operation changes the file locks that the masters know.
enum class LockChange : uint8_t {
  kNone,
  kRemove,
  kReport,  // adds those that the exclusive holder of the inode has set without asking
  kSet,
};

struct Description {
  std::vector<NameUse> names = {};
  std::vector<ChangedInode> inodes = {};  // without those that names refer to: see affected_by()
  std::vector<Want> rights = {};          // checked in this order
  std::optional<FileType> creates = {};   // the new inode is inodes[0]. Number 0: the masters choose it
  bool opens = false;                     // the session has the new file open afterwards
  bool commits = false;      // reports written data. Recalls wait for this, so it must not wait for what causes them
  bool frees_space = false;  // also accepted if the disk of the masters' log is nearly full
  // A mount may make the change under exclusive leases, and report it in a journal. Masters of different versions must
  // agree on this, so it never changes for an existing operation.
  bool local = false;
  LockChange locks = LockChange::kNone;  // on inodes[0]
  bool about_trees = false;              // trash, snapshots or quotas
  bool freezes = false;                  // all mounts must report everything, and wait until it is applied
  // Until the answer, the mount cannot write back inodes[0], and so may be unable to answer a recall of that file.
  bool blocks_write_back = false;
};
// Empty for a JournalOp: its entries have their own descriptions.
Description describe(const MetaOp& op);
// The member `user` of an operation that a command asks for; null for other operations.
User* user_in(MetaOp& op);
// Whether such a MirrorOp may take or delete snapshots, or must not overlap with their expiry.
bool changes_snapshots(MirrorChange change);

// All inodes that an operation changes.
struct Affected {
  std::vector<ChangedInode> inodes = {};  // first the directories of its names (kName)
  InodeId made = {};                      // the new inode, if the session has chosen its number
  InodeId losing = {};                    // a file that loses a name, perhaps its last one
};
struct NamedInode {
  InodeId inode;  // 0: the name does not exist
  FileType type = FileType::kRegular;
};
// `named`: what the names refer to. Only matters for those with NamedBefore::changes().
Affected affected_by(const Description& description, const std::vector<NamedInode>& named);

// The same for each entry of a journal. Earlier entries may have changed what a name refers to; `find` returns what it
// referred to before the journal. Only fails if `find` does.
using FindName = std::function<Result<NamedInode>(InodeId directory, std::string_view name)>;
Result<std::vector<Affected>> affected_by(const JournalOp& journal, const FindName& find);

}  // namespace cairn
