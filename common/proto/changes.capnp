# Clients to masters: changes, which the masters log and apply exactly once. Rules: types.capnp.
#
# `session` is always the sender's own, from OpenSessionReply. 0 is refused.
@0xc7e51d09a3b6f284;

using Cxx = import "/capnp/c++.capnp";
using Lists = import "/common/proto/change_lists.capnp";
using Mirror = import "/common/proto/mirror.capnp";
using Trees = import "/common/proto/trees.capnp";
using Types = import "/common/proto/types.capnp";
using Types.also;
using Types.as;
using Types.byHand;
using Types.itemsMax;
using Types.message;
using Types.omitDefault;
using Types.optional;
$Cxx.namespace("cairn::wire");

struct CreateOp {
  # create, mkdir, mknod and symlink.

  parent @0 :UInt64 $as("InodeId");  # inode of the directory
  name @1 :Data;                  # the master checks its length, and refuses NUL and '/'
  type @2 :Types.FileType = regular;
  mode @3 :UInt32;                # 07777, after the umask
  uid @4 :UInt32;
  gid @5 :UInt32;                 # a set-gid parent overrides it, and passes set-gid to new directories
  rdev @6 :UInt32;                # devices only
  symlinkTarget @7 :Data;         # symlinks only; empty for others
  open @8 :Bool;                  # the session has the file open from now on
  masked @9 :UInt32;              # the permission bits that the umask removed; used if the parent has a default ACL
  reserved10 @10 :Void;           # never set
  reserved11 @11 :Void;
  unnamed @12 :Bool;              # O_TMPFILE: `name` is empty. Removed with the last handle, unless a link names it
  inode @13 :UInt64 $as("InodeId");  # in a JournalOp: one of the session's own numbers (GrantInodesOp); otherwise 0
}

struct LinkOp {
  inode @0 :UInt64 $as("InodeId");  # of the file
  newParent @1 :UInt64 $as("InodeId");
  newName @2 :Data;
}

struct UnlinkOp {
  parent @0 :UInt64 $as("InodeId");
  name @1 :Data;
  holders @2 :List(UInt64) $as("SessionId");
  # Sessions that have the file open, filled in by the leader. A mount lists only itself, if its kernel may still use
  # the file: the file then counts as open there until a CloseRequest.

  manyHolders @3 :Data;           # replaces `holders` above 30,000 sessions: ascending ids, as LEB128 differences
  hasBy @4 :Bool;
  by @5 :UInt32;                  # the calling user, for the trash
  removal @6 :UInt64;             # for the trash: equal for all names that one `rm -r` removes; 0: unknown
  underLock @7 :Bool;             # for the trash: a lock file, or the caller has locked another file in `parent`
}

struct RmdirOp {
  parent @0 :UInt64 $as("InodeId");
  name @1 :Data;
  hasBy @2 :Bool;
  by @3 :UInt32;                  # as in UnlinkOp
  removal @4 :UInt64;             # as in UnlinkOp
}

struct RenameOp {
  parent @0 :UInt64 $as("InodeId");
  name @1 :Data;
  newParent @2 :UInt64 $as("InodeId");
  newName @3 :Data;
  noReplace @4 :Bool;             # RENAME_NOREPLACE
  exchange @5 :Bool;              # RENAME_EXCHANGE
  holders @6 :List(UInt64) $as("SessionId");  # as in UnlinkOp, for the replaced file
  whiteout @7 :Bool;              # RENAME_WHITEOUT: leaves a character device 0:0 under the old name
  manyHolders @9 :Data;           # as in UnlinkOp
  keepsPlace @8 :Bool;            # set by the leader: within a directory, the new name keeps the position in listings
  hasBy @10 :Bool;
  by @11 :UInt32;                 # as in UnlinkOp
}

struct Ownership {
  # The owner for whom permissions were checked. If the inode has another owner by now, the change is refused
  # (kConflict).

  uid @0 :UInt32;
  gid @1 :UInt32;
}

struct SetAttributesOp {
  # Fields with a has... flag apply only if it is set; their zero is a value like any other.

  inode @0 :UInt64 $as("InodeId");
  hasMode @1 :Bool;
  hasUid @2 :Bool;
  hasGid @3 :Bool;
  hasSize @4 :Bool;
  hasAtime @5 :Bool;
  hasMtime @6 :Bool;
  mode @7 :UInt32;                # 07777
  uid @8 :UInt32;
  gid @9 :UInt32;
  size @10 :UInt64;               # bytes; truncates or extends the file, and updates mtime
  atime @11 :Int64;
  mtime @12 :Int64;
  atimeNow @13 :Bool;             # set atime to the time of the change
  mtimeNow @14 :Bool;
  clearSetId @15 :Bool;           # a caller without CAP_FSETID wrote to the file or truncated it
  clearSetGid @16 :Bool;          # clear set-group-id, even if the group has no execute permission
  dropCapability @17 :Bool;       # remove the extended attribute security.capability
  ownedBy @18 :Ownership $optional;  # null: no check
}

enum AclKind {
  none @0;                        # `name` names the attribute
  access @1;
  default @2;                     # a directory's, for new entries in it
}

struct SetXattrOp {
  inode @0 :UInt64 $as("InodeId");
  name @1 :Data;                  # with its prefix, as in "user.x"
  value @2 :Data;                 # may be empty
  createOnly @3 :Bool;            # XATTR_CREATE
  replaceOnly @4 :Bool;           # XATTR_REPLACE
  acl @5 :AclKind;                # an ACL: `name` is empty, so that masters without ACLs refuse it; also sets the mode
  clearSetGid @6 :Bool;           # with `acl`: the caller is not a member of the file's group
  ownedBy @7 :Ownership $optional;  # with `acl`; null: no check
}

struct RemoveXattrOp {
  inode @0 :UInt64 $as("InodeId");
  name @1 :Data;
  ownedBy @2 :Ownership $optional;  # null: no check
}

struct CommitOp {
  # Adds written data to the file. The data must be on disk on every replica before this is sent.

  struct Chunk {
    index @0 :UInt32;             # in the file
    chunk @1 :UInt64 $as("ChunkId");
    version @2 :UInt64;           # the version that was written
    allocatedBytes @3 :UInt32;    # space used by the chunk
    trimmed @4 :Bool;             # the writer has truncated the chunk to its ChunkLocation.limit, which is now lifted
    length @5 :UInt32;            # end of the last byte in the chunk; 0: empty
    seal @6 :Bool;
    # Seal the chunk: all replicas of this version have everything on disk, and the session writes nothing more with
    # this version. To continue, it needs an OpenChunkRequest.

    wideIndex @7 :UInt64;         # see types.capnp
    sequence @8 :UInt64;          # every replica has all writes up to this one on disk; 0: unknown
  }
  inode @0 :UInt64 $as("InodeId");
  hasSizeAtLeast @1 :Bool;
  sizeAtLeast @2 :UInt64;         # bytes; end of the written data. A commit never shrinks a file
  hasMtime @3 :Bool;
  mtime @4 :Int64;                # of the last write
  clearSetId @5 :Bool;            # as in SetAttributesOp
  chunks @6 :List(Chunk);

  struct Reservation {
    # fallocate: blocks that count as used from now on, written or not, or no longer do.

    begin @0 :UInt64;             # bytes, a multiple of the block size
    end @1 :UInt64;
    released @2 :Bool;
  }
  reservations @7 :List(Reservation) $omitDefault;  # applied in this order
  staysAhead @8 :Bool;
  # Until its next commit, the writer may make more data in these chunks durable without reporting it
  # (docs/decisions/012-a-writer-may-be-ahead.md). Allowed only if Attributes.writerAhead is set in the reply.

  withoutEscrow @9 :Bool;         # only in old logs: the commit is refused if it exceeds a quota

  struct Overwritten {
    # A chunk that is not in `chunks`, because only its sequence number has changed. Ignored unless the session has it
    # open under this version.

    chunk @0 :UInt64 $as("ChunkId");
    version @1 :UInt64;
    sequence @2 :UInt64;          # as in Chunk
  }
  overwritten @10 :List(Overwritten) $omitDefault;
}

struct SetGoalOp {
  inode @0 :UInt64 $as("InodeId");
  goal @1 :UInt8 $as("Goal");     # 1 to kMaxGoal; 0: unchanged
  minCopies @2 :UInt8;            # 0: unchanged; never above the goal
  label @3 :Text $omitDefault;  # of preferred chunkservers; empty with a goal: any chunkserver
  setsCold @4 :Bool;              # false: the cold goal stays as it is
  coldGoal @5 :UInt8 $as("Goal"); # copies, or Code::number; 0: cold data is stored like other data
  coldLabel @6 :Text $omitDefault;  # like `label`
  coldNow @7 :Bool;               # the file's present chunks count as cold at once
}

struct ReleaseOrphansOp {
  inodes @0 :List(UInt64) $as("InodeId");  # unlinked files that the session no longer has open
}

struct GrantChunksOp {
  # Allocates chunks for future writes. The leader chooses the chunkservers, and the state machine ids and versions.

  goal @0 :UInt8 $as("Goal");     # replicas of each chunk; 0: the cluster's default
  minCopies @1 :UInt8;            # 0: the cluster's default
  placements @2 :List(List(UInt64)) $as("ServerId");
  # the servers of each chunk; clients send empty lists, which the leader fills in

  avoid @3 :List(UInt64) $as("ServerId") $omitDefault;
  # servers that do not answer this client: the last choice; not logged
}

struct ReturnChunksOp {
  # Returns granted chunks that the session does not need.

  chunks @0 :List(UInt64) $as("ChunkId");  # granted to this session, and not used
}

enum LockKind {
  # The two kinds never conflict. Locks of open file descriptions are fcntl locks with an owner of their own
  # (docs/decisions/008-locks.md).

  unset @0;
  posix @1;                       # fcntl: ranges of bytes
  flock @2;                       # flock: whole files
}

enum LockMode {
  unset @0;
  unlock @1;
  shared @2;
  exclusive @3;
}

struct FileLock {
  session @0 :UInt64 $as("SessionId");  # the owner; a client sends its own
  owner @1 :UInt64;               # the number by which the session's kernel knows the owner
  kind @2 :LockKind = posix;
  mode @3 :LockMode = shared;
  start @4 :UInt64;
  end @5 :UInt64 = 0x7fffffffffffffff;  # the last byte; 2^63 - 1: up to the end of the file
  pid @6 :UInt32;                 # of the process that set the lock, on the session's machine
  program @7 :Data $omitDefault;  # name of that process; empty: unknown
}

struct SetLockOp {
  # Sets or removes (kUnlock) a range of one owner's locks. If another owner has a conflicting lock, the reply contains
  # it and nothing changes, with one exception: an flock whose mode was to change is lost, see flock(2).

  inode @0 :UInt64 $as("InodeId");
  lock @1 :FileLock;
}

struct ReplaceLocksOp {
  # Replaces the session's locks on the inode, as the masters know them, by those that it set under its exclusive lease.
  # Sent before the lease is returned. If another session has a conflicting lock, nothing changes (kConflict).

  inode @0 :UInt64 $as("InodeId");
  locks @1 :List(FileLock);       # all that the session has on the inode
}

struct ReleaseLocksOp {
  # Removes all locks of these owners on the inode.

  inode @0 :UInt64 $as("InodeId");
  owners @1 :List(UInt64);
}

struct CloneRangeOp {
  # Shares the chunks of a range with another file, or another part of the same file (master/namespace/ops/clone.cc).
  # Both offsets are starts of chunks, and the length is a whole number of chunks unless the target ends within the last
  # one. kBusy: a chunk is not sealed. kConflict: the source does not have the whole range.

  source @0 :UInt64 $as("InodeId");
  sourceOffset @1 :UInt64;        # bytes; the start of a chunk
  target @2 :UInt64 $as("InodeId");
  targetOffset @3 :UInt64;        # likewise
  length @4 :UInt64;              # bytes; whole chunks, unless the target ends within the last one
}

struct SetAccessTimesOp {
  # Access times of files that were read. Removed inodes and those with a later atime are skipped. `change` stays the
  # same. Other mounts are informed afterwards, if a time is on a later day than the stored one.

  struct Item {
    inode @0 :UInt64 $as("InodeId");
    atime @1 :Int64;
  }
  items @0 :List(Item);           # at most kAccessTimesMax
}

struct GrantInodesOp {
  # Reserves inode numbers for files that the session creates without asking. The master may grant fewer.

  count @0 :UInt32;               # the master may grant fewer
}

struct JournalOp {
  # Changes that the session has already made, in this order, to objects that it holds exclusively or has created
  # (docs/decisions/009-journals.md). Each entry is applied or refused separately.

  entries @0 :List(JournalEntry) $itemsMax("kJournalEntriesMax");
}

struct MetaOp $message {
  # One change of the namespace. The masters' log stores it in this form, so this is also an on-disk format.

  union {
    unset @0 :Void;               # never sent
    create @1 :CreateOp;
    link @2 :LinkOp;
    unlink @3 :UnlinkOp;
    rmdir @4 :RmdirOp;
    rename @5 :RenameOp;
    setAttributes @6 :SetAttributesOp;
    setXattr @7 :SetXattrOp;
    removeXattr @8 :RemoveXattrOp;
    commit @9 :CommitOp;
    setGoal @10 :SetGoalOp;
    releaseOrphans @11 :ReleaseOrphansOp;
    grantChunks @12 :GrantChunksOp;
    returnChunks @13 :ReturnChunksOp;
    setLock @14 :SetLockOp;
    replaceLocks @15 :ReplaceLocksOp;
    releaseLocks @16 :ReleaseLocksOp;
    cloneRange @17 :CloneRangeOp;
    setAccessTimes @18 :SetAccessTimesOp;
    grantInodes @19 :GrantInodesOp;
    journal @20 :JournalOp;
    setTree @21 :Trees.SetTreeOp;
    snapshot @22 :Trees.SnapshotOp;
    cloneTree @23 :Trees.CloneTreeOp;
    restoreTrash @24 :Trees.RestoreTrashOp;
    purgeTrash @25 :Trees.PurgeTrashOp;
    setQuota @26 :Trees.SetQuotaOp;
    escrow @27 :Trees.EscrowOp;
    claim @28 :Trees.ClaimOp;
    createTree @29 :Trees.CreateTreeOp;
    mirror @30 :Mirror.MirrorOp;
    setChangeList @31 :Lists.SetChangeListOp;
    closedFiles @32 :Lists.ClosedFilesOp;
  }
}

struct JournalEntry $byHand {
  at @0 :Int64;                   # when the change was made
  op @1 :MetaOp;                  # not a JournalOp
  origin @2 :Lists.Origin;        # not sent if it has its default value
}

struct MutateRequest {
  session @0 :UInt64 $as("SessionId");
  sequence @1 :UInt64;            # numbered by the session from 1; a retry has the same number
  firstUnacknowledged @2 :UInt64; # the session has received all replies below this number
  now @3 :Int64;                  # the time of the change if the master's clock is behind it, by up to 10 s
  op @4 :MetaOp;
  origin @5 :Lists.Origin $omitDefault;
  certificate @6 :Data $omitDefault;  # set by the leader, for lists of changes: the name in the sender's certificate
}

struct MutationReply $also("bool repeated = false;") {
  # The masters store it until the client has confirmed it. Attributes with inode 0 are absent. Within a
  # master, `repeated` marks the stored reply to a request that was sent again.

  attributes @0 :Types.Attributes $omitDefault;  # of the object that was created, changed or unlinked, after the change
  parent @1 :Types.Attributes $omitDefault;  # of the directory; rename: of the old one
  newParent @2 :Types.Attributes $omitDefault;  # of rename and link
  replaced @3 :Types.Attributes $omitDefault;  # rename: of the inode that was replaced or exchanged
  grants @4 :List(Types.ChunkGrant);      # GrantChunksOp
  lease @5 :Types.Lease;            # on `attributes`; after a create also on the name
  parentLease @6 :Types.Lease $omitDefault;  # on `parent` and `newParent`
  conflict @7 :FileLock $optional;  # SetLockOp: the conflicting lock; null: none
  notLockedElsewhere @8 :Bool;      # operations on locks: no other session has or waits for a lock on the inode
  notLeasedElsewhere @9 :Bool;      # operations on locks: no other session has a lease on the inode
  firstInode @10 :UInt64 $as("InodeId");  # GrantInodesOp: the first of `inodeCount` consecutive numbers
  inodeCount @11 :UInt32;

  struct Refusal {
    entry @0 :UInt32;               # index in JournalOp.entries
    error @1 :UInt16;               # ErrorCode
    context @2 :Text;
  }
  refusals @12 :List(Refusal) $omitDefault $itemsMax("kJournalEntriesMax");  # JournalOp: entries that were not applied
  touched @13 :List(Types.Attributes) $omitDefault;
  # JournalOp: each changed inode that still exists, after all entries

  escrow @14 :Trees.Amount $omitDefault;  # EscrowOp
}
