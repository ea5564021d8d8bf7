# Clients to masters: sessions and recalls of leases. C++ types: meta_types.h. Rules: types.capnp.
@0x91ad79108ab01015;

using Cxx = import "/capnp/c++.capnp";
using Trees = import "/common/proto/trees.capnp";
using Types = import "/common/proto/types.capnp";
using Types.omitDefault;
$Cxx.namespace("cairn::wire");

struct OpenSessionRequest {
  host @0 :Text;
  mountpoint @1 :Text;            # empty for commands
  program @2 :Text;               # with its version
  obsoleteKeepsJournal @3 :Bool;
  lendsDirectories @4 :Bool;      # it can drop all names of a directory from its own and its kernel's cache
  takesOrders @5 :Bool;           # it sends TakeOrderRequest, and uses escrow
}

struct OpenSessionReply {
  session @0 :UInt64;
  term @1 :UInt64;                # of the answering master
  durationMs @2 :UInt32;          # how long the session lives, counted from sending the request
  now @3 :Int64;                  # the master's wall clock
  cluster @4 :UInt64;
  takesJournals @5 :Bool;         # all masters know JournalOp. False if `actsAs` is set, for clients of ec43ad4
  actsAs @6 :ActsAs $omitDefault;  # set if the client's users are mapped; the masters then know JournalOp
  rules @7 :Trees.TreeRules $omitDefault;
}

struct ActsAs {
  # The user that a client acts as. See ExportRule.

  squash @0 :UInt8;
  uid @1 :UInt32 = 65534;
  gid @2 :UInt32 = 65534;
  groups @3 :List(UInt32);
}

enum RecallKind {
  # See RecallKind in meta_types.h.

  unset @0;
  name @1;
  attributes @2;
  content @3;
  reader @4;
  exclusive @5;
  giveBack @6;
  locksBroken @7;
}

struct Recall {
  sequence @0 :UInt64;            # grants of this term up to this number are void for the named object
  kind @1 :RecallKind;
  inode @2 :UInt64;
  name @3 :Data;                  # kind name
  count @4 :UInt32;               # kind giveBack
  ownerChanges @5 :Bool;          # kind attributes: the owner changes, so the kernel must look up the names again
}

struct TakeRecallsRequest {
  # Waits at the master until there is a recall.

  session @0 :UInt64;
  term @1 :UInt64;                # of the last recall that the client received
  after @2 :UInt64;               # sequence of that recall. If the term has changed, all recalls are returned
  atOnce @3 :Bool;                # answer immediately, even if there is none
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
  session @0 :UInt64;
  term @1 :UInt64;
  answers @2 :List(RecallAnswer);
}

struct ReturnLeasesRequest {
  session @0 :UInt64;
  term @1 :UInt64;
  inodes @2 :List(UInt64);        # whose shared leases are returned
  lowered @3 :List(UInt64);       # whose exclusive leases become shared ones
}

struct LeaseNumberReply {
  term @0 :UInt64;
  sequence @1 :UInt64;            # grants of the returned leases up to this number are void
}

struct HeldLease {
  inode @0 :UInt64;
  exclusive @1 :Bool;
  writing @2 :Bool;               # not exclusive: it has the page slot during a recall, and has not committed yet
}

struct MountRestarts {
  # How often the process of a mount was replaced.

  count @0 :UInt32;
  reason @1 :Text;                # of the last time
  planned @2 :Bool;               # the last time was a remount, not a crash or a hang
  agoMs @3 :UInt64;               # since the last time
  program @4 :Text;               # that runs now, with its version
}

struct RenewSessionRequest {
  session @0 :UInt64;
  knownTerm @1 :UInt64;           # of the last answer
  openInodes @2 :List(UInt64);    # after a change of leaders: all open inodes; otherwise empty
  more @3 :Bool;                  # the lists continue in the next request
  leases @4 :List(HeldLease);     # like `openInodes`
  unanswered @5 :List(UInt64);    # sequences of changes without an answer; files that they opened count as open
  obsoleteKeepsJournal @6 :Bool;
  lendsDirectories @7 :Bool;      # as in OpenSessionRequest
  takesOrders @8 :Bool;           # as in OpenSessionRequest
  restarts @9 :MountRestarts $omitDefault;
}

struct RenewSessionReply {
  term @0 :UInt64;
  durationMs @1 :UInt32;          # as in OpenSessionReply
  now @2 :Int64;
  reclaim @3 :Bool;               # ask again, with `openInodes` and `leases`
  takesJournals @4 :Bool;         # as in OpenSessionReply
  actsAs @5 :ActsAs $omitDefault;  # as in OpenSessionReply
}

struct CloseSessionRequest {
  session @0 :UInt64;
}
