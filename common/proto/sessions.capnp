# Clients to masters: sessions and recalls of leases. Rules: types.capnp.
@0x91ad79108ab01015;

using Cxx = import "/capnp/c++.capnp";
using Activities = import "/common/proto/activity.capnp";
using Trees = import "/common/proto/trees.capnp";
using Types = import "/common/proto/types.capnp";
using Types.as;
using Types.defined;
using Types.omitDefault;
using Types.optional;
$Cxx.namespace("cairn::wire");

struct MountPlace {
  # Where a client runs, so that the leader can tell it which copies are near.

  machine @0 :Text;               # as RegisterServerRequest.bootId
  domain @1 :Text;                # empty: that of the chunkservers on its machine
}

struct OpenSessionRequest {
  host @0 :Text;
  mountpoint @1 :Text;            # empty for commands
  program @2 :Text;               # with its version
  obsoleteKeepsJournal @3 :Bool;
  lendsDirectories @4 :Bool;      # this and the other flags are true; a leader of 0.7.0 reads them
  takesOrders @5 :Bool;
  readsParts @6 :Bool;
  limitsRates @7 :Bool;
  place @8 :MountPlace $omitDefault;
  sendsOrigins @9 :Bool;
}

struct ActsAs $defined {
  # The user that a client acts as. See ExportRule.

  squash @0 :UInt8;
  uid @1 :UInt32 = 65534;
  gid @2 :UInt32 = 65534;
  groups @3 :List(UInt32);
}

struct OpenSessionReply {
  session @0 :UInt64 $as("SessionId");
  term @1 :UInt64;                # of the answering master
  durationMs @2 :UInt32;          # how long the session lives, counted from sending the request
  now @3 :Int64;                  # the master's wall clock
  cluster @4 :UInt64 $as("ClusterId");
  takesJournals @5 :Bool;         # false if the client's exports map its users in different ways
  actsAs @6 :ActsAs $omitDefault;  # set if the client's users are mapped
  rules @7 :Trees.TreeRules $omitDefault;
  hasColdData @8 :Bool;           # chunks may be coded: send DecodeChunkRequest before writing to one
  hasRateLimits @9 :Bool;         # some may apply to this client: send RatesRequest
  lapses @10 :Bool;               # a silent session keeps its locks and data until something needs them
}

enum RecallKind {
  # What the leader asks a session to do, so that another one can continue (docs/decisions/007-recalls.md).

  unset @0;
  name @1;         # drop `name` and the attributes of the directory; keep the lease
  attributes @2;   # drop the attributes; keep the lease
  content @3;      # drop attributes and data; return the lease
  reader @4;       # exclusive holders: write back, commit, and keep a shared lease
  exclusive @5;    # write back, commit, drop everything; return the lease
  giveBack @6;     # the session has too many leases: return the `count` least useful ones
  locksBroken @7;  # an administrator has removed the session's locks on the inode; keep the lease
}

struct Recall {
  sequence @0 :UInt64;            # grants of this term up to this number are void for the named object
  kind @1 :RecallKind;
  inode @2 :UInt64 $as("InodeId");
  name @3 :Data;                  # kind name
  count @4 :UInt32;               # kind giveBack
  ownerChanges @5 :Bool;          # kind attributes: the owner changes, so the kernel must look up the names again
}

struct TakeRecallsRequest {
  # Waits at the master until there is a recall; the answer is empty after a timeout. Each client always has one such
  # request waiting.

  session @0 :UInt64 $as("SessionId");
  term @1 :UInt64;                # of the last recall that the client received
  after @2 :UInt64;               # sequence of that recall. If the term has changed, all recalls are returned
  atOnce @3 :Bool;                # do not wait; for clients that were suspended and must know what was recalled
}

struct TakeRecallsReply {
  term @0 :UInt64;
  recalls @1 :List(Recall);       # may be empty: ask again
}

struct RecallAnswer {
  sequence @0 :UInt64;
  returned @1 :Bool;              # return the lease, although the recall would have left it
  released @2 :List(Types.ReleasedChunk) $omitDefault;  # chunks of the inode, if the lease ends
}

struct AnswerRecallsRequest {
  session @0 :UInt64 $as("SessionId");
  term @1 :UInt64;
  answers @2 :List(RecallAnswer);
}

struct ReturnLeasesRequest {
  # Returns shared leases that the session no longer needs. It has already dropped everything that they covered.

  session @0 :UInt64 $as("SessionId");
  term @1 :UInt64;
  inodes @2 :List(UInt64) $as("InodeId");  # whose shared leases are returned
  lowered @3 :List(UInt64) $as("InodeId");  # whose exclusive leases become shared ones
}

struct LeaseNumberReply {
  # The answer to returned leases: grants of them up to this number are void, even if they arrive later.

  term @0 :UInt64;
  sequence @1 :UInt64;            # grants of the returned leases up to this number are void
}

struct HeldLease {
  inode @0 :UInt64 $as("InodeId");
  exclusive @1 :Bool;
  writing @2 :Bool;               # not exclusive: it has the page slot during a recall, and has not committed yet
}

struct MountRestarts {
  # How often the process of a mount was replaced.

  count @0 :UInt32;               # how often the process of a mount was replaced
  reason @1 :Text;                # of the last time
  planned @2 :Bool;               # the last time was a remount, not a crash or a hang
  agoMs @3 :UInt64;               # since the last time
  program @4 :Text;               # that runs now, with its version
}

struct SnapshotRead {
  # A snapshot that a client has recently read. It should not expire.

  slot @0 :UInt16;                # snapshot_slot() of its inodes
  idleMs @1 :UInt32;              # since the last use; 0 while one of its files is open
}

struct RenewSessionRequest {
  session @0 :UInt64 $as("SessionId");
  knownTerm @1 :UInt64;           # of the last answer
  openInodes @2 :List(UInt64) $as("InodeId");  # after a change of leaders: all open inodes; otherwise empty
  more @3 :Bool;                  # the lists continue in the next request
  leases @4 :List(HeldLease);     # like `openInodes`
  unanswered @5 :List(UInt64);    # sequences of changes without an answer; files that they opened count as open
  obsoleteKeepsJournal @6 :Bool;
  lendsDirectories @7 :Bool;      # as in OpenSessionRequest
  takesOrders @8 :Bool;           # as in OpenSessionRequest
  restarts @9 :MountRestarts $omitDefault;
  load @10 :Activities.Load $optional;  # since the previous renewal; null: a command
  readsParts @11 :Bool;           # as in OpenSessionRequest
  writesBack @12 :Bool;           # a recall waits for data, which the chunkservers are taking: allow more time
  limitsRates @13 :Bool;          # as in OpenSessionRequest
  snapshotReads @14 :List(SnapshotRead);  # the most recent ones first
  place @15 :MountPlace $omitDefault;
  sendsOrigins @16 :Bool;         # as in OpenSessionRequest
}

struct RenewSessionReply {
  term @0 :UInt64;
  durationMs @1 :UInt32;          # as in OpenSessionReply
  now @2 :Int64;
  reclaim @3 :Bool;               # ask again, with `openInodes` and `leases`
  takesJournals @4 :Bool;         # as in OpenSessionReply
  actsAs @5 :ActsAs $omitDefault;  # as in OpenSessionReply
  watched @6 :Bool;               # send ReportActivityRequest
  hasColdData @7 :Bool;           # as in OpenSessionReply
  hasRateLimits @8 :Bool;         # as in OpenSessionReply
  lapses @9 :Bool;                # as in OpenSessionReply
}

struct CloseSessionRequest {
  session @0 :UInt64 $as("SessionId");
}
