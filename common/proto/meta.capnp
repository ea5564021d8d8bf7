# Clients to masters: reads of the namespace and of layouts, chunks to write, and waits for locks. Rules: types.capnp.
#
# `session` is always the sender's own, from OpenSessionReply. 0 is refused.
@0xae4aab83edf65826;

using Cxx = import "/capnp/c++.capnp";
using Changes = import "/common/proto/changes.capnp";
using Types = import "/common/proto/types.capnp";
using Types.as;
using Types.itemsMax;
using Types.omitDefault;
using Types.optional;
$Cxx.namespace("cairn::wire");

# ---------------------------------------------------------------- reads

struct ChunkLocation {
  # Where one chunk of a file is.

  index @0 :UInt32;               # in the file
  chunk @1 :UInt64 $as("ChunkId");
  version @2 :UInt64;             # sent with each read
  open @3 :Bool;                  # a session may be writing it
  limit @4 :UInt32 = 0xffffffff;  # bytes from this offset on read as zeros, whatever the chunk contains
  replicas @5 :List(Types.ReplicaAddress) $itemsMax("kMaxReplicaItems");
  capability @6 :Data;            # signed by the master, for reading
  wideIndex @7 :UInt64;           # see types.capnp
  lineage @8 :UInt64;             # changes with each recovery of the metadata; 0: the chunk's data must not be cached
  parts @9 :Types.ChunkParts $optional;  # of a coded chunk, which has no `replicas`; null: it is stored in copies
  uniqueLineage @10 :Bool;        # `lineage` also differs if the cluster was restored from a copy, and written again
  cutOffBytes @11 :UInt32;        # the chunk stores at most this much past `limit`
  sequence @12 :UInt64;           # sent with each read: a replica without the writes up to it is outdated; 0: unknown
  nearerCopyIsAway @13 :Bool;     # its server is down or not compared yet; no recall announces its return
}

struct LookupRequest {
  session @0 :UInt64 $as("SessionId");
  parent @1 :UInt64 $as("InodeId");
  name @2 :Data;
  namesSince @3 :UInt64;            # `change` of the parent when the session last knew all its names; 0: never
  chunks @4 :Bool;                  # asks for `onlyChunk`
}

struct EntryReply {
  attributes @0 :Types.Attributes $omitDefault;  # inode 0: the name does not exist, and `lease` covers its absence
  parent @1 :Types.Attributes $omitDefault;
  lease @2 :Types.Lease;            # on the name and the attributes
  symlinkTarget @3 :Data;           # symlinks only
  parentLease @4 :Types.Lease $omitDefault;  # on parent
  namesKnown @5 :Bool;              # `changedNames` contains all names that may have changed since `namesSince`
  changedNames @6 :List(Data) $omitDefault;
  onlyChunk @7 :ChunkLocation $optional;  # of a file of one sealed chunk, if `lease` is set; null: ask for the layout
}

struct GetAttributesRequest {
  session @0 :UInt64 $as("SessionId");
  inode @1 :UInt64 $as("InodeId");
}

struct OpenRequest {
  # Opens the inode for the session, until a CloseRequest or the session's end. Returns current attributes.

  session @0 :UInt64 $as("SessionId");
  inode @1 :UInt64 $as("InodeId");
  write @2 :Bool;
  isOpen @3 :Bool;                # it is open already: wait for no writer, and grant no lease
}

struct AttributesReply {
  attributes @0 :Types.Attributes;
  lease @1 :Types.Lease;
}

struct RefreshRequest {
  # Returns current attributes of inodes, in the order of the request (inode 0: removed). A mount that restarts uses it
  # for the files that it was writing.

  session @0 :UInt64 $as("SessionId");
  inodes @1 :List(UInt64) $as("InodeId");
}

struct RefreshReply {
  attributes @0 :List(Types.Attributes);  # in the order of the request; inode 0: removed
  lease @1 :Types.Lease;          # on all of them
}

struct CloseRequest {
  session @0 :UInt64 $as("SessionId");
  inodes @1 :List(UInt64) $as("InodeId");  # whose last handle in this session was closed
}

struct ReadDirectoryRequest {
  session @0 :UInt64 $as("SessionId");
  directory @1 :UInt64 $as("InodeId");
  cookie @2 :UInt64;              # return entries after this one; 0: from the start
  countMax @3 :UInt32;            # maximum number of entries, at least 1
  plus @4 :Bool;                  # with attributes
  chunks @5 :Bool;                # with `plus`: asks for `onlyChunk`
}

struct DirectoryEntry {
  name @0 :Data;
  inode @1 :UInt64 $as("InodeId");
  type @2 :Types.FileType = regular;
  cookie @3 :UInt64;              # never changes for this entry; above 2 (1 and 2 are "." and "..")
  attributes @4 :Types.Attributes $optional;  # null: not requested, or removed in the meantime
  leased @5 :Bool;                # includes a shared lease on the inode, with the term and sequence of the page's lease
  exclusive @6 :Bool;             # as Lease.exclusive
  onlyChunk @7 :ChunkLocation $optional;  # as in EntryReply
}

struct ReadDirectoryReply {
  entries @0 :List(DirectoryEntry);
  end @1 :Bool;                   # no entries follow
  parent @2 :UInt64 $as("InodeId");  # the inode of ".."
  directory @3 :Types.Attributes;
  lease @4 :Types.Lease;          # on the directory
  lastCookie @5 :UInt64;          # entries created later have higher cookies
  filtered @6 :Bool;              # not exported: only entries that lead to exports
}

struct ReadLinkRequest {
  session @0 :UInt64 $as("SessionId");
  inode @1 :UInt64 $as("InodeId");
}

struct ReadLinkReply {
  target @0 :Data;
}

struct GetXattrRequest {
  session @0 :UInt64 $as("SessionId");
  inode @1 :UInt64 $as("InodeId");
  name @2 :Data;
}

struct GetXattrReply {
  value @0 :Data;                 # may be empty
}

struct ListXattrRequest {
  session @0 :UInt64 $as("SessionId");
  inode @1 :UInt64 $as("InodeId");
}

struct ListXattrReply {
  names @0 :List(Data);
}

struct StatFsRequest {
  session @0 :UInt64 $as("SessionId");
  inode @1 :UInt64 $as("InodeId");  # sizes are computed for its goal
  fileLimits @2 :Bool;            # also report quotas for a file, as always for a directory. fallocate needs the real space
}

struct StatFsReply {
  totalBytes @0 :UInt64;          # that files with this goal can use
  freeBytes @1 :UInt64;
  inodes @2 :UInt64;
  inodesFree @3 :UInt64;
}

struct GetLayoutRequest {
  session @0 :UInt64 $as("SessionId");
  inode @1 :UInt64 $as("InodeId");
  firstIndex @2 :UInt32;
  count @3 :UInt32 = 1;           # number of indexes, from `firstIndex` on
  wideFirstIndex @4 :UInt64;      # see types.capnp
  forCache @5 :Bool;              # the mount has a disk cache, and needs `uniqueLineage`
}

struct GetLayoutReply {
  chunks @0 :List(ChunkLocation); # indexes without data are omitted
  attributes @1 :Types.Attributes;
  lease @2 :Types.Lease;
}

# ---------------------------------------------------------------- writing

struct WriteLeaseRequest {
  # Gets the exclusive lease, which writing to an inode requires, and waits for its current holder until the deadline.
  # `renew` requests no new lease: it confirms the present one or, while the inode is being recalled from the session,
  # waits for the page slot, to write dirty pages of mappings. kWait: neither applies.

  session @0 :UInt64 $as("SessionId");
  inode @1 :UInt64 $as("InodeId");
  renew @2 :Bool;
}

struct WriteLeaseReply {
  attributes @0 :Types.Attributes;
  lease @1 :Types.Lease;
  notLockedElsewhere @2 :Bool;    # no other session has or waits for a lock on the inode
}

struct ReleaseWriteLeaseRequest {
  session @0 :UInt64 $as("SessionId");
  inode @1 :UInt64 $as("InodeId");
  keepShared @2 :Bool;            # keep a shared lease
}

struct OpenChunkRequest {
  # Opens an existing chunk of a file for writing, under a new version unless its last writer has released it.

  session @0 :UInt64 $as("SessionId");
  inode @1 :UInt64 $as("InodeId");
  index @2 :UInt32;               # in the file
  wideIndex @3 :UInt64;           # see types.capnp
  released @4 :Types.ReleasedChunk $omitDefault;  # if this session released it, and no other opened it since
}

struct OpenChunkReply {
  grant @0 :Types.ChunkGrant;
  limit @1 :UInt32 = 0xffffffff;  # as in ChunkLocation
  length @2 :UInt64;              # end of the last byte in the chunk
  sequence @3 :UInt64;            # of the last write that all replicas have; the next write is one more; 0: none
  lacksSpace @4 :Bool;            # only for ReplicaFailedRequest.keepsData: nothing has changed, and there is no grant
}

struct DecodeChunkRequest {
  # Gives a coded chunk of a file sealed copies, so that opening it is quick. Needs no lease, because the content stays
  # the same. Does nothing if the file has no coded chunk there. The errors are those of OpenChunkRequest.

  session @0 :UInt64 $as("SessionId");
  inode @1 :UInt64 $as("InodeId");
  index @2 :UInt64;               # in the file
}

struct DecodeChunkReply {
  underWay @0 :Bool;              # the copies are still being built: ask again
}

struct ReplicaFailedRequest {
  # Reports replicas that failed. The master bumps the chunk's version on the others, and adds a replacement if fewer
  # than minCopies are left. The answer contains the new chain, and the sequence number after which the writer must
  # send all writes again.

  session @0 :UInt64 $as("SessionId");
  chunk @1 :UInt64 $as("ChunkId");
  version @2 :UInt64;             # which they were written with
  failed @3 :List(UInt64) $as("ServerId") $itemsMax("kMaxReplicaItems");  # chunkservers
  reason @4 :Text;                # for the master's log
  syncedSequence @5 :UInt64;      # the writer cannot send the writes up to this one again; 0: none, or unknown
  error @6 :UInt16;               # ErrorCode of the last failure
  keepsData @7 :Bool;             # if no server has space, the writer asks again later. False: it gives its writes up
}

struct SpaceShare {
  # Free space that the leader has promised to one session, for files with this goal and minCopies.

  goal @0 :UInt8 $as("Goal");
  minCopies @1 :UInt8;
  leftBytes @2 :UInt64;           # not used yet
  wantedBytes @3 :UInt64;         # the size that the share should have
}

struct SpaceNeed {
  # One call that its share does not cover.

  goal @0 :UInt8 $as("Goal");
  minCopies @1 :UInt8;
  bytes @2 :UInt64;               # that it may take on one chunkserver
  inode @3 :UInt64 $as("InodeId");
  offset @4 :UInt64;              # of its range in the file
  length @5 :UInt64;
  reserves @6 :Bool;              # it is fallocate, and not a write
}

struct AskSpaceRequest {
  # Reports all promised space that the session still has, and asks for more (docs/decisions/073-shares.md). A session
  # has one such request at a time. Errors concern `need`, and leave the shares as they are: kNoSpace, or
  # kTooFewReplicas if the session should ask again.

  session @0 :UInt64 $as("SessionId");
  takenBytes @1 :UInt64;          # by calls whose data is not durable, or whose reservations are not committed
  takenGoal @2 :UInt8 $as("Goal");  # the highest one of these
  shares @3 :List(SpaceShare);
  need @4 :SpaceNeed $optional;
}

struct AskSpaceReply {
  shareBytes @0 :List(UInt64);    # replaces each `leftBytes`, as of the time of the request
  neededBytes @1 :UInt64;         # promised to the call in `need`; includes the copies of a cold chunk
}

struct RenewGrantRequest {
  # Requests a new capability before the old one expires, for a chunk that is open for or granted to this session.

  session @0 :UInt64 $as("SessionId");
  chunk @1 :UInt64 $as("ChunkId");  # granted to this session, or open for it
}

struct ReportBadReplicaRequest {
  # Reports a replica that returned wrong data to a reader. The master checks it.

  session @0 :UInt64 $as("SessionId");
  chunk @1 :UInt64 $as("ChunkId");
  version @2 :UInt64;
  server @3 :UInt64 $as("ServerId");  # the chunkserver that returned wrong data
  error @4 :UInt16;               # ErrorCode; 0: unknown
}

# ---------------------------------------------------------------- waiting for locks

struct TestLockRequest {
  # Returns a lock that conflicts with the given one (F_GETLK), if any.

  session @0 :UInt64 $as("SessionId");
  inode @1 :UInt64 $as("InodeId");
  lock @2 :Changes.FileLock;
}

struct TestLockReply {
  conflict @0 :Changes.FileLock $optional;  # null: no conflict
}

struct WaitLockRequest {
  # Waits at the master, in FIFO order, until the lock may be free or a timeout passes. The client then tries SetLockOp
  # again. kDeadlock: an owner of a conflicting lock is waiting for this owner.

  session @0 :UInt64 $as("SessionId");
  inode @1 :UInt64 $as("InodeId");
  lock @2 :Changes.FileLock;
  wait @3 :UInt64;                # chosen by the session, for CancelWaitRequest
  place @4 :UInt64;               # in the queue, from the previous answer; 0: none yet
}

struct WaitLockReply {
  place @0 :UInt64;
}

struct CancelWaitRequest {
  session @0 :UInt64 $as("SessionId");
  wait @1 :UInt64;
}

struct EmptyReply {
  # Success.
}
