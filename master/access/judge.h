// Decides whether a client may perform an operation on an inode: by its exports, by the inode's place in the tree, and
// by owner and mode if the export maps users. Pure. kNotCached if a record must be loaded from disk first.
#pragma once

#include <map>
#include <optional>
#include <set>

#include "common/namespace/actor.h"
#include "common/namespace/wants.h"
#include "common/proto/messages.h"
#include "master/access/client_access.h"
#include "master/namespace/machine.h"

namespace cairn {

using MaybeInode = std::optional<InodeId>;

// Returns the top directory of the client's innermost export that contains `directory`, if there is one.
Result<MaybeInode> export_above(const Machine& machine, ReadMode mode, const ClientAccess& access, InodeId directory);
// Returns the subdirectories of `directory` that are exports of the client or lead to one.
Result<std::set<InodeId>> ways_down(const Machine& machine, ReadMode mode, const ClientAccess& access,
                                    InodeId directory);

struct Found {
  Attributes inode;
  std::optional<PosixAcl> acl;
  MaybeInode begins;               // top directory of the export that contains it
  bool leads = false;              // a directory above an export
  bool held = false;               // has no name any more, but this session has it open
  bool held_alone = false;         // and no other session can reach it
  bool placed = false;             // its record names its only directory; ClientRights::Client::admitted is ignored
  std::optional<Attributes> goes;  // the inode that Want::name refers to, if the directory is sticky
  MaybeInode named;                // the export whose top directory has Want::name
};

Result<Found> find_wanted(const Machine& machine, ReadMode mode, const ClientAccess& access, SessionId session,
                          const Want& want);
// kStale, with the detail NotExported.
Error not_exported(InodeId inode);
// kAccess: nothing is exported to the client. kStale: the inode is in none of its exports, as if it did not exist.
// kReadOnly, kAccess, kPermission: the operation is not allowed.
Result<void> judge(const ClientAccess& access, const Want& want, const Found& found);
// kReadOnly if one of these entries of the trash was removed from a read-only export.
Result<void> judge_trash(const Machine& machine, ReadMode mode, const ClientAccess& access,
                         const std::vector<InodeId>& entries);
// Judges a Want without an inode: the client must be able to write in at least one export.
Result<void> judge_anywhere(const ClientAccess& access);
// Whether a file may be in an export although its record does not say so: it has or had several names, or was created
// before exports existed.
bool may_be_elsewhere(const Found& found);
// Returns the export that contains a file if the file's record may stop showing this, because the file has several
// names or gets another one.
MaybeInode place_to_remember(const Want& want, const Found& found);
// Sets the owner and group that a new inode gets in the directory's export.
void adopt(const ClientAccess& access, const Found& directory, CreateOp& create);
// Drops the set-group-ID bit if the mapped user is not in the file's group. The client's kernel keeps it for root.
bool sets_group_id(const SetAttributesOp& set);
void adopt(const ClientAccess& access, const Found& file, SetAttributesOp& set);

// Checks each change in a session's journal; a change may depend on earlier ones. Replaces those that are not allowed
// by ReleaseOrphansOp, which the machine refuses. `admitted`: see ClientRights::Client.
struct JudgedJournal {
  JournalOp journal;
  std::map<size_t, Error> refused;      // by entry, with the reason
  std::map<InodeId, InodeId> admitted;  // files that may gain or lose names, and the export that contains them
};
Result<JudgedJournal> judge_journal(const Machine& machine, ReadMode mode, const ClientAccess& access,
                                    SessionId session, const std::map<InodeId, InodeId>& admitted, JournalOp journal);

}  // namespace cairn
