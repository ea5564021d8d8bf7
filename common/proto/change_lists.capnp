# Lists of changes, for `cairn watch` (docs/decisions/062-change-lists.md). Rules: types.capnp.
@0xe4a7c2915bd08f63;

using Cxx = import "/capnp/c++.capnp";
using Trees = import "/common/proto/trees.capnp";
using Types = import "/common/proto/types.capnp";
using Types.as;
using Types.omitDefault;
$Cxx.namespace("cairn::wire");

# ---------------------------------------------------------------- what mounts report

struct Origin {
  # The facts about an operation that only its mount knows. Sent only while TreeRules.changeLists is set.

  uid @0 :UInt32 = 0xffffffff;    # kUnknownUser: unknown
  program @1 :Data $omitDefault;
  directory @2 :UInt64 $as("InodeId");  # this and the next: a name of the file, if the operation has none; 0: unknown
  name @3 :Data $omitDefault;
}

struct ClosedFilesOp {
  # The session has closed its last handle for writing on these files, and has committed their data. Changes no inode.

  struct File {
    inode @0 :UInt64 $as("InodeId");
    origin @1 :Origin;
  }
  files @0 :List(File);           # at most kClosedFilesMax
}

# ---------------------------------------------------------------- settings

struct SetChangeListOp {
  directory @0 :UInt64 $as("InodeId");
  on @1 :Bool;
  keepMs @2 :UInt64;              # this and the next: 0 keeps the list's value, or takes the default
  maxBytes @3 :UInt64;
  user @4 :Trees.User;
  totalMaxBytes @5 :UInt64;       # set by the leader: limits.change_lists
}

struct ChangePosition {
  # The place between two changes.

  list @0 :UInt64;                # random, and new after a recovery; 0: no position
  record @1 :UInt64;
  item @2 :UInt32;                # so many changes of the record precede it
}

struct ChangeListInfo {
  path @0 :Data;                  # from the root of the cluster; empty: the directory was removed
  on @1 :Bool;
  keepMs @2 :UInt64;
  maxBytes @3 :UInt64;
  bytes @4 :UInt64;
  completeSince @5 :Int64;
  directory @6 :UInt64 $as("InodeId");
  end @7 :ChangePosition;
}

struct ChangeListsRequest {
  # Returns the lists that record changes in the directory, the innermost first.

  session @0 :UInt64 $as("SessionId");
  directory @1 :UInt64 $as("InodeId");
  user @2 :Trees.User;
  below @3 :Bool;                 # instead, those of the directory and below it; for administrators
  after @4 :UInt64;               # with `below`: the last `next`
  pathBelow @5 :UInt64 $as("InodeId");  # instead, only the directory's path below this one
}

struct ChangeListsReply {
  lists @0 :List(ChangeListInfo); # may be empty although more follow
  next @1 :UInt64;                # 0: this is the last page
  obsoleteOlderMounts @2 :List(Data);
  obsoleteOlderMountCount @3 :UInt32;
  path @4 :Data;                  # for `pathBelow`, like "a/b/". kNotFound: the directory is not below it
}

# ---------------------------------------------------------------- reading

enum ChangeKind {
  # The masters' records store these numbers.

  unset @0;
  created @1;
  removed @2;
  moved @3;
  written @4;
  closed @5;
  attributes @6;
  snapshot @7;
  gap @8;                         # changes are missing
}

struct ChangeAuthor {
  uid @0 :UInt32 = 0xffffffff;    # as in Origin
  program @1 :Data;
  host @2 :Data;
  certificate @3 :Data;           # the name in it; only this field is proven
  session @4 :UInt64 $as("SessionId");  # 0: the masters have made the change
}

struct ListedChange {
  kind @0 :ChangeKind = created;
  type @1 :Types.FileType = regular;
  inode @2 :UInt64 $as("InodeId");
  replaced @3 :UInt64 $as("InodeId");  # the inode that had the new name before
  time @4 :Int64;                 # never decreases within a list
  record @5 :UInt64;              # this and the next: of the ChangePosition after the change
  item @6 :UInt32;
  author @7 :UInt16;              # index in ReadChangesReply.authors
  withContent @8 :Bool;           # created: the inode existed before, or is a clone
  nameUnknown @9 :Bool;           # `path` is only that of the file's directory
  path @10 :Data;                 # relative to the directory of the request, which is "."
  from @11 :Data $omitDefault;    # moved: the previous path
  text @12 :Data $omitDefault;    # snapshot: its name; gap: the reason; with nameUnknown: the command sets the present path
  directory @13 :UInt64 $as("InodeId");  # that contains `path`; 0 for "."
  fromDirectory @14 :UInt64 $as("InodeId");
}

struct ReadChangesRequest {
  # Returns the next changes below the directory that the user may see. Without `after`, `since` and `snapshot`, it
  # begins at the end of the list. kNotFound: no list records this directory. kStale: the directory was removed.
  # kAccess: the user may not list it.

  session @0 :UInt64 $as("SessionId");
  directory @1 :UInt64 $as("InodeId");
  user @2 :Trees.User;
  after @3 :ChangePosition;
  hasSince @4 :Bool;
  since @5 :Int64;
  snapshot @6 :Data;              # the name of a snapshot of the directory, or of one above it
  waitMs @7 :UInt32;              # how long the leader may wait for a change
  groupsUnknown @8 :Bool;         # the user may be in further groups, which could exclude that user
  localUser @9 :Trees.User;       # set by the leader: `user` before an export has mapped it
  hasReadRest @10 :Bool;          # the previous reply had `isRest`, and reached its `end`
  forAllUsers @11 :Bool;          # root reads for inotify. With --root-squash, it sees what any other user may see
}

struct ReadChangesReply {
  changes @0 :List(ListedChange); # may be empty although more follow
  authors @1 :List(ChangeAuthor);
  next @2 :ChangePosition;
  end @3 :UInt64;                 # the number that the list's next record will get
  isRest @4 :Bool;                # this list no longer records the directory
}
