# Trash, snapshots and quotas. Rules: types.capnp.
@0xd3b1c6f0a97e5c42;

using Cxx = import "/capnp/c++.capnp";
using Types = import "/common/proto/types.capnp";
using Types.also;
using Types.as;
using Types.itemsMax;
using Types.message;
using Types.optional;
$Cxx.namespace("cairn::wire");

struct User {
  # The user of a command, as the mount's kernel reports it.

  uid @0 :UInt32;
  gid @1 :UInt32;
  groups @2 :List(UInt32);
  admin @3 :Bool;                 # may do everything
}

# ---------------------------------------------------------------- settings of directories

struct KeepRule {
  # Of the scheduled snapshots that are younger than `forMs`, keeps the first one in each period of `everyMs`.

  forMs @0 :UInt64;               # applies to snapshots up to this age
  everyMs @1 :UInt64;             # keeps the first one in each such period
}

struct Schedule {
  everyMs @0 :UInt64;             # 0: no schedule
  keep @1 :List(KeepRule);        # empty: keep all
  byAdmin @2 :Bool;               # owners may neither change it nor delete its snapshots; ignored if an owner sets it
  lockMs @3 :UInt64;              # its snapshots are locked while `keep` keeps them, but at most so long; 0: not at all
}

struct SetTreeOp {
  # Changes the settings that have a value. Subdirectories inherit `trashMs`, `trashLimitMs` and `ownerSnapshots`.

  directory @0 :UInt64 $as("InodeId");
  hasTrashMs @1 :Bool;
  trashMs @2 :UInt64;             # how long removed files are kept; 0: not at all
  hasOwnerSnapshots @3 :Bool;
  ownerSnapshots @4 :Bool;        # owners may snapshot and clone their directories
  schedule @5 :Schedule $optional;  # null: unchanged
  user @6 :User;
  hasTrashLimitMs @7 :Bool;
  trashLimitMs @8 :UInt64;        # the longest trash time; 0: remove the directory's own limit
  hasBytesPerSecond @9 :Bool;
  bytesPerSecond @10 :UInt64;     # this and the next: the directory's own RateLimit; 0: no limit
  hasChangesPerSecond @11 :Bool;
  changesPerSecond @12 :UInt64;
}

# ---------------------------------------------------------------- claims

enum ClaimChange {
  unset @0;
  take @1;                        # the session's mount becomes the only one that may change the tree
  offer @2;                       # it stays the only one, but any other mount may take the claim
  release @3;                     # all mounts may change the tree again
}

struct ClaimOp {
  directory @0 :UInt64 $as("InodeId");
  change @1 :ClaimChange = take;
  force @2 :Bool;                 # even if another mount has the claim
  user @3 :User;
}

struct ClaimInfo {
  host @0 :Text;                  # this and the next: of the mount that has the claim
  mountpoint @1 :Text;
  offered @2 :Bool;
  own @3 :Bool;                   # it is the mount that asks
  path @4 :Data;
  # Of the claimed directory, from the root of the cluster. In a list: relative to the directory of the request, and
  # empty for that directory.
  directory @5 :UInt64 $as("InodeId");  # this and the next: only in a list
  sessions @6 :UInt32;            # open sessions with this host and mountpoint
}

# ---------------------------------------------------------------- snapshots and clones

struct SnapshotOp {
  directory @0 :UInt64 $as("InodeId");
  name @1 :Data;
  remove @2 :Bool;
  user @3 :User;
  sessionsBelow @4 :UInt64;       # set by the leader: it has frozen all mounts with lower session numbers
  extended @5 :Bool;              # false only in old logs: the SnapshotRecord has the fields of 0.3.0
  lockMs @6 :UInt64;              # locks it for so long, unless it has a longer lock; the leader may shorten this
  lockOnly @7 :Bool;              # the snapshot exists already
}

struct CloneTreeOp {
  # Creates `directory`/`name` as a writable copy of `source`, a directory that may be in a snapshot.

  directory @0 :UInt64 $as("InodeId");  # gets the new name
  name @1 :Data;
  source @2 :UInt64 $as("InodeId");  # a directory, perhaps in a snapshot
  user @3 :User;
  sessionsBelow @4 :UInt64;       # as in SnapshotOp
}

struct SnapshotInfo {
  name @0 :Data;
  epoch @1 :UInt64;               # increases with each snapshot of the cluster
  created @2 :Int64;
  keptBytes @3 :UInt64;           # data that has changed or gone since, and that no newer snapshot has; one copy
  scheduled @4 :Bool;
  lockedMs @5 :UInt64;            # the time left; 0: it is not locked
}

struct TreeInfoRequest {
  session @0 :UInt64 $as("SessionId");
  directory @1 :UInt64 $as("InodeId");
  after @2 :UInt64;               # list snapshots with higher epochs; with `subtrees` or `claims`: the last `next`
  subtrees @3 :Bool;              # instead, list the directories below that have settings, an account or snapshots
  user @4 :User;                  # with `subtrees`: must have the right to snapshot the directory
  claims @5 :Bool;                # instead, list the claims of the directory and below it; for administrators
  ownOnly @6 :Bool;               # with `claims`: only those of the mount that asks
}

struct SnapshotsAbove {
  # Counts for all directories above one, including those that the caller cannot see. So it has no names.

  snapshots @0 :UInt32;
  schedules @1 :UInt32;
}

struct TreeInfoReply {
  trashMs @0 :UInt64;             # own or inherited, and within the limit
  ownerSnapshots @1 :Bool;
  schedule @2 :Schedule;
  snapshots @3 :List(SnapshotInfo);  # oldest first
  more @4 :Bool;
  unfilled @5 :UInt64;            # directories of clones in the cluster whose entries are still to be copied
  hasTrashLimitMs @6 :Bool;       # true; 0.7.0 reads it
  trashLimitMs @7 :UInt64;        # own or inherited; 0: none
  subtrees @8 :List(Subtree);     # this and the rest: if the request has `subtrees`; may be empty although more follow
  next @9 :UInt64;                # 0: this is the last page
  listsSubtrees @10 :Bool;        # true; 0.7.0 reads it
  admin @11 :Bool;                # the user is an administrator
  claim @12 :ClaimInfo $optional;  # of the nearest directory that has one, from this one up
  claims @13 :List(ClaimInfo);    # if the request has `claims`; `next` leads to the next page
  listsClaims @14 :Bool;          # true; 0.7.0 reads it
  rests @15 :Bool;                # the directory is in a mirror, so its trash time and its schedule do not act
  hasLockMaxMs @16 :Bool;         # true; 0.7.0 reads it
  lockMaxMs @17 :UInt64;          # snapshots.lock_max of the leader
  above @18 :SnapshotsAbove $optional;  # null in later pages
  restriction @19 :Data;          # names the export or mount option that takes rights from this user; empty: none does
}

struct LockedSnapshot {
  path @0 :Data;                  # of its directory, from the root of the cluster
  snapshot @1 :SnapshotInfo;
  directory @2 :UInt64 $as("InodeId");
}

struct LockedSnapshotsRequest {
  # Lists the locked snapshots of the whole cluster. Not for clients that exports restrict.

  after @0 :UInt64;               # list higher epochs
}

struct LockedSnapshotsReply {
  snapshots @0 :List(LockedSnapshot);  # oldest first
  more @1 :Bool;
}

struct UnlockSnapshotsRequest {
  # Ends the lock of one snapshot, or all locks from a time on. The latter also keeps the schedules and mirrors that
  # have set them from locking further snapshots.

  path @0 :Data;                  # of a directory, from the root of the cluster; with `since`, also all below it
  name @1 :Data;                  # ignored with `since`
  hasSince @2 :Bool;
  since @3 :Int64;
}

struct UnlockSnapshotsReply {
  unlocked @0 :UInt32;            # snapshots that have lost a lock
  directories @1 :UInt32;         # that no longer lock new snapshots
}

# ---------------------------------------------------------------- trash

struct RestoreTrashOp {
  # Gives a file that was removed below `directory` a name again. A directory is restored as a new, empty one with the
  # same attributes.

  directory @0 :UInt64 $as("InodeId");  # the inode was removed below it
  inode @1 :UInt64 $as("InodeId");
  newParent @2 :UInt64 $as("InodeId");
  newName @3 :Data;
  user @4 :User;
  file @5 :UInt64 $as("InodeId");  # as in TrashEntry
}

struct PurgeTrashOp {
  # Deletes files that were removed below `directory`. Skips those that are no longer in the trash.

  directory @0 :UInt64 $as("InodeId");  # the inodes were removed below it
  inodes @1 :List(UInt64) $as("InodeId") $itemsMax("kPurgedAtOnceMax");
  user @2 :User;
}

struct TrashEntry {
  inode @0 :UInt64 $as("InodeId");
  path @1 :Data;                  # relative to the directory of the request
  directory @2 :Bool;
  owner @3 :UInt32;
  size @4 :UInt64;                # bytes
  removedBy @5 :UInt32;           # kUnknownUser if the mount did not report it
  removed @6 :Int64;
  leftMs @7 :UInt64;
  parent @8 :UInt64 $as("InodeId");
  removal @9 :UInt64;             # this and the next: as in UnlinkOp
  underLock @10 :Bool;
  file @11 :UInt64 $as("InodeId");  # not 0: the entry is a removed hard link to this file
}

struct ListTrashRequest {
  # Lists what was removed below `directory`: everything for administrators, otherwise the user's own files.

  session @0 :UInt64 $as("SessionId");
  directory @1 :UInt64 $as("InodeId");
  user @2 :User;
  from @3 :Data;                  # `next` of the previous page; empty: from the start
}

struct ListTrashReply {
  entries @0 :List(TrashEntry);   # in any order; may be empty although more follow, and may repeat earlier ones
  next @1 :Data;                  # empty: this is the last page
  parents @2 :List(TrashEntry);
  # The other removed directories: those of other users, and those that were restored. Entries may have been in them.
  # They have only `inode`, `directory`, `parent`, `removed`, `removal`, and the `path` "." if `parent` replaces them.
  hasAllUsers @3 :Bool;           # true; 0.7.0 reads it
  allUsers @4 :Bool;              # the user is an administrator, so `entries` has those of all users
}

# ---------------------------------------------------------------- usage and quotas

enum AccountKind {
  unset @0;
  tree @1;
  user @2;
  group @3;
}

struct AccountId $also("auto operator<=>(const AccountId&) const = default;") {
  kind @0 :AccountKind = tree;
  number @1 :UInt64;              # a directory's inode, a uid or a gid
}

struct Amount {
  # The two things that quotas limit: the sum of the sizes of regular files, and the number of inodes.

  bytes @0 :UInt64;               # the sum of the sizes of regular files
  files @1 :UInt64;               # inodes of all types
}

struct Limits $also("bool any() const { return hard != Amount{} || soft != Amount{}; }") {
  hard @0 :Amount;                # 0: no limit
  soft @1 :Amount;
  graceMs @2 :UInt64;             # for how long a soft limit may be exceeded
}

struct Subtree {
  # What a directory has of its own, without what it inherits.

  path @0 :Data;                  # relative to the directory of the request
  settings @1 :SetTreeOp;
  # Gives another directory the same ones. Its `directory` is set if the directory has an export, a claim
  # or a mirror.
  limits @2 :Limits $optional;    # null: it has no account
  snapshots @3 :UInt32;
}

struct Usage {
  files @0 :UInt64;               # all inodes except directories
  directories @1 :UInt64;
  bytes @2 :UInt64;
  storedBytes @3 :UInt64;         # allocated bytes times the goal
}

struct SetQuotaOp {
  # Creates the account if it does not exist, and sets its limits. The number of a tree's account is `directory`.

  directory @0 :UInt64 $as("InodeId");
  account @1 :AccountId;          # the number of a tree is ignored: it is `directory`
  limits @2 :Limits $optional;    # null: unchanged
  remove @3 :Bool;                # remove the account
  user @4 :User;
  sessionsBelow @5 :UInt64;       # as in SnapshotOp
  relaxes @6 :Bool;               # set by the leader: no limit gets stricter, so no mount is frozen and escrow stays
}

struct CreateTreeOp {
  # Creates the directory `directory`/`name` with an account. It belongs to `user`, who must be an administrator.

  directory @0 :UInt64 $as("InodeId");  # gets the new name
  name @1 :Data;
  mode @2 :UInt32;                # 07777
  limits @3 :Limits;
  hasTrashMs @4 :Bool;            # false: the trash time is inherited
  trashMs @5 :UInt64;
  user @6 :User;
  firstLimits @7 :Bool;           # set by the leader: no tree has limits yet, so all mounts are frozen
  sessionsBelow @8 :UInt64;       # as in SnapshotOp
}

struct AccountInfo {
  account @0 :AccountId;
  path @1 :Data;                  # of a tree, from the root of the cluster
  usage @2 :Usage;
  limits @3 :Limits;
  counted @4 :Bool;               # false: `usage` is incomplete, and the limits do not hold yet
  countedPercent @5 :UInt8;
  hasBytesGraceMs @6 :Bool;       # the soft limit is exceeded
  bytesGraceMs @7 :UInt64;        # the time left
  hasFilesGraceMs @8 :Bool;
  filesGraceMs @9 :UInt64;
  snapshotBytes @10 :UInt64;      # trees: SnapshotInfo.keptBytes of all snapshots in it
  trashFiles @11 :UInt64;
  trashBytes @12 :UInt64;
  heldBytes @13 :UInt64;          # count against the limits beside `usage`: reservations, and growth of removed files
  countingCold @14 :Bool;         # `usage.storedBytes` may not show recent changes of cold data yet
  rests @15 :Bool;                # the tree is below a mirror's top, so its limits do not act
}

enum AccountChoice {
  unset @0;
  one @1;                         # `account`; a tree is that of `directory`
  mine @2;                        # the trees that contain `directory`, the user and the user's groups
  all @3;                         # all after `account`; for administrators
}

struct AccountsRequest {
  session @0 :UInt64 $as("SessionId");
  directory @1 :UInt64 $as("InodeId");
  user @2 :User;
  choice @3 :AccountChoice = one;
  account @4 :AccountId;
}

struct AccountsReply {
  accounts @0 :List(AccountInfo);
  more @1 :Bool;
}

# ---------------------------------------------------------------- rate limits

struct AppliedRate {
  directory @0 :UInt64 $as("InodeId");  # the top of the tree or export
  ofExport @1 :Bool;
  limit @2 :Types.RateLimit;
  path @3 :Data;                  # of `directory`, from the root of the cluster; only for commands
}

struct InodeRates {
  inode @0 :UInt64 $as("InodeId");
  rates @1 :List(AppliedRate);    # all of them apply; the innermost first
}

struct RatesRequest {
  # Returns the rate limits that apply to the sender's calls on these inodes.

  session @0 :UInt64 $as("SessionId");
  inodes @1 :List(UInt64) $as("InodeId") $itemsMax("kRatesAskedMax");
  directory @2 :UInt64 $as("InodeId");  # not 0: a command asks about this one instead, and gets paths
}

struct RatesReply {
  inodes @0 :List(InodeRates);    # without those that are unknown, in a snapshot, or hidden from the client
}

# ---------------------------------------------------------------- for mounts

struct EscrowOp {
  # Gets escrow: a part of an account's limit that the session may use without asking. MutationReply.escrow has at least
  # `amount`, or kNoLimit. With `giveBack`, the session instead returns all its escrow of all accounts.

  account @0 :AccountId;
  amount @1 :Amount;              # the least that the session needs
  giveBack @2 :Bool;              # instead, return all escrow of all accounts
  exact @3 :Bool;                 # set by the leader: grant no more than `amount`
}

struct TermsRequest {
  # What applies to an inode, and to new files in a directory.

  session @0 :UInt64 $as("SessionId");
  inode @1 :UInt64 $as("InodeId");
}

struct TermsReply {
  limited @0 :List(UInt64) $as("InodeId");  # the trees with limits that contain the inode, ascending
  trash @1 :Bool;                 # directories: removed files are kept
  reservedTo @2 :UInt64;          # files: the accounts already count growth up to this size in bytes; 0: none
}

struct TreeRules {
  # The features that are in use anywhere in the cluster. A mount asks for terms and escrow only if it must.

  version @0 :UInt64;             # if it changes, terms and escrow are void
  trash @1 :Bool;
  treeLimits @2 :Bool;
  ownerLimits @3 :Bool;
  changeLists @4 :Bool;
}

enum OrderKind {
  run @0;
  flush @1;                       # make everything durable, and go on working
  freeze @2;                      # stop changes and writes, make everything durable, and seal all chunks
}

struct Order $message {
  # What the leader wants all mounts to do (docs/decisions/020-snapshots.md).

  term @0 :UInt64;
  number @1 :UInt64;              # increases within a term
  kind @2 :OrderKind;
  reclaims @3 :UInt64;            # increases when this session must return its escrow
  rules @4 :TreeRules;
}

struct TakeOrderRequest {
  # Waits at the master until there is another order than the one named here. Each mount always has one waiting.

  session @0 :UInt64 $as("SessionId");
  term @1 :UInt64;                # this and the next two: of the last order that the mount has received
  number @2 :UInt64;
  reclaims @3 :UInt64;
  done @4 :Bool;                  # the order is carried out; such a request does not wait
  failure @5 :Text;               # with `done`: why it could not be carried out
}
