# Requests to chunkservers: data from clients and other chunkservers, and orders from the master. Rules: types.capnp.
#
# File data is never part of a message: it is the frame's payload. A `capability` is signed by a master, and permits
# reading, writing or copying one chunk. Requests without a valid one are refused.
@0xeefc6c7f3aa0b48e;

using Cxx = import "/capnp/c++.capnp";
using Types = import "/common/proto/types.capnp";
using Types.as;
using Types.itemsMax;
$Cxx.namespace("cairn::wire");

enum WriteKind {
  unknown @0;      # never sent
  data @1;         # write the payload at `offset`
  truncate @2;     # everything from `offset` on reads as zeros
  zero @3;         # [offset, offset + length) reads as zeros, and uses no space
}

struct ChunkWriteRequest {
  # One write to a chunk. Each replica forwards it to the next one in the chain as it arrives. The writes of a version
  # are numbered without gaps, from OpenChunkReply.sequence + 1. Replicas apply them in that order, and only acknowledge
  # repeated ones.

  capability @0 :Data;
  chunk @1 :UInt64 $as("ChunkId");
  version @2 :UInt64;             # from the ChunkGrant
  sequence @3 :UInt64;            # numbered without gaps, from OpenChunkReply.sequence + 1; in new chunks from 1
  kind @4 :WriteKind = data;
  offset @5 :UInt32;              # in the chunk, in bytes
  length @6 :UInt32;              # bytes; kind data: length of the payload
  checksums @7 :List(UInt32);
  # CRC32C of each piece of the payload, split at multiples of 4 KiB of the chunk. The first and last piece may be
  # short.

  sync @8 :Bool;                  # acknowledge only when the data is on disk
  inode @9 :UInt64 $as("InodeId");  # stored with the chunk, so that a recovery can find its file
  index @10 :UInt32;              # of the chunk in the file
  fileSizeBytes @11 :UInt64;      # as far as the writer knows it; stored with the chunk
  chain @12 :List(Types.ReplicaAddress) $itemsMax("kMaxReplicaItems");  # the replicas after this one
  wideIndex @13 :UInt64;          # see types.capnp
}

struct ChunkWriteManyRequest {
  # Several writes of data to one chunk, for writers with scattered pages. Each has the next sequence number and is
  # accepted or refused like a single write. The payload contains their data in the same order.

  struct Range {
    offset @0 :UInt32;            # in the chunk, in bytes
    length @1 :UInt32;            # bytes
  }
  common @0 :ChunkWriteRequest;   # `sequence`: of the first write; `checksums`: of all; `offset` and `length`: unused
  ranges @1 :List(Range) $itemsMax("kWriteRangesMax");  # at most 1,024
}

struct WriteFilesRequest {
  # Writes to several chunks. Each is accepted or refused like a single write. The payload contains their data in the
  # same order.

  writes @0 :List(ChunkWriteRequest) $itemsMax("kWrittenFilesMax");  # at most 256, of kind data, without a chain
}

struct ReplicaAck {
  server @0 :UInt64 $as("ServerId");
  incarnation @1 :UInt64;         # of its process; a restart changes it, and may lose unsynced writes; 0: not reached
  sequence @2 :UInt64;            # all writes up to this one are accepted
  syncedSequence @3 :UInt64;      # all writes up to this one are on disk
  error @4 :UInt16;               # ErrorCode if this replica refused the request; 0: success
  context @5 :Text;               # of the error, for logs
  allocatedBytes @6 :UInt32 = 0xffffffff;  # space used; exact when everything is on disk; 0xffffffff: unknown
}

struct ChunkWriteReply {
  # In the order of the chain, up to the first replica that could not be reached.

  acks @0 :List(ReplicaAck) $itemsMax("kMaxReplicaItems");
}

struct WriteFilesReply {
  acks @0 :List(ReplicaAck) $itemsMax("kWrittenFilesMax");  # one per write, in the same order
}

struct ChunkSyncRequest {
  # Syncs chunks on one replica. The client sends this to all replicas of the chain in parallel.

  struct Item {
    capability @0 :Data;
    chunk @1 :UInt64 $as("ChunkId");
    version @2 :UInt64;
    sequence @3 :UInt64;          # sync all writes up to this one
    incarnation @4 :UInt64;
    # From the acknowledgement of the writes. After a restart the chunkserver has a new incarnation, and answers
    # kMissingWrites unless it still has all writes up to `sequence`.
  }
  items @0 :List(Item);
}

struct ChunkSyncReply {
  acks @0 :List(ReplicaAck);      # one per item, in the same order
}

struct ChunkReadRequest {
  capability @0 :Data;
  chunk @1 :UInt64 $as("ChunkId");
  version @2 :UInt64;             # must be the replica's version
  offset @3 :UInt32;              # in the chunk, in bytes
  length @4 :UInt32;              # bytes
  sequence @5 :UInt64;            # kMissingWrites unless the replica has all writes up to this one
  verify @6 :Bool;                # the reader got wrong checksums: check the disk, and report damage to the masters
}

struct ChunkReadReply {
  # The payload consists of whole blocks of 4 KiB that cover the requested range. It ends at the end of the chunk.

  offset @0 :UInt32;              # of the payload in the chunk; a multiple of 4 KiB
  length @1 :UInt32;              # of the payload; if it is shorter than requested, the rest is zeros
  checksums @2 :List(UInt32);     # CRC32C of each block of 4 KiB
  copyPace @3 :UInt64;            # for a copy: the bytes per second that the source can spare now
}

struct DiskWorkRequest {
  # Asks why other requests are late. The answer needs no disk.
}

struct DiskWorkReply {
  work @0 :Types.DiskWork;
}

# ---------------------------------------------------------------- orders from the master

struct OrderHeader {
  # Part of every order. An order with a lower term than the chunkserver knows is refused (kNotLeader).

  term @0 :UInt64;                # of the master; refused if the chunkserver knows a higher one
  cluster @1 :UInt64 $as("ClusterId");
  server @2 :UInt64 $as("ServerId");  # another chunkserver may have got its address, and refuses the order; 0: any
}

struct RaiseVersionRequest {
  # Bumps the version: refuses writes with lower versions from now on, and makes all accepted writes durable. The answer
  # arrives when this is on disk.

  header @0 :OrderHeader;
  chunk @1 :UInt64 $as("ChunkId");
  fromVersion @2 :UInt64;         # the replica's current version
  toVersion @3 :UInt64;
}

struct RaiseVersionReply {
  # The answer to every order about a single chunk.

  status @0 :Types.ReplicaStatus;
  incarnation @1 :UInt64;         # of the chunkserver's process
}

struct CopyChunkRequest {
  # Makes this replica equal to `source`. The answer arrives when the copy is on disk.

  header @0 :OrderHeader;
  chunk @1 :UInt64 $as("ChunkId");
  version @2 :UInt64;
  source @3 :Types.ReplicaAddress;
  capability @4 :Data;            # to read from the source
  seal @5 :Bool;                  # seal the replica afterwards
  bytesPerSecond @6 :UInt64;      # limit for the copy, until the source names one (ChunkReadReply); 0: none
  sequence @7 :UInt64;            # kMissingWrites unless the source has all writes up to this one
}

struct SetDiskRequest {
  # Start or stop moving all chunks of a data directory to the server's other directories. Survives a restart.

  header @0 :OrderHeader;
  folder @1 :Text;
  draining @2 :Bool;
}

struct SealChunkRequest {
  header @0 :OrderHeader;
  chunk @1 :UInt64 $as("ChunkId");
  version @2 :UInt64;
  sequence @3 :UInt64;            # the replica must have exactly the writes up to this one
}

struct DeleteChunksRequest {
  struct Item {
    chunk @0 :UInt64 $as("ChunkId");
    version @1 :UInt64;           # delete replicas up to this version
  }
  header @0 :OrderHeader;
  chunks @1 :List(Item);
}

struct CloneChunkRequest {
  # Copy a sealed chunk under a new id in the same store, without copying bytes. The copy belongs to the file `inode` at
  # `index`; inode 0: to the same place as the source.

  header @0 :OrderHeader;
  source @1 :UInt64 $as("ChunkId");
  sourceVersion @2 :UInt64;
  target @3 :UInt64 $as("ChunkId");
  targetVersion @4 :UInt64;
  inode @5 :UInt64 $as("InodeId");  # with `index`: where the copy belongs; 0: where the source does
  index @6 :UInt64;
  forWriter @7 :Bool;             # seal the source if needed, and leave the copy open
}

struct StatChunksRequest {
  header @0 :OrderHeader;
  chunks @1 :List(UInt64) $as("ChunkId");
}

struct StatChunksReply {
  chunks @0 :List(Types.ReplicaStatus);  # those that exist on this chunkserver
  incarnation @1 :UInt64;
  doubtful @2 :Bool;              # it is shutting down, or has lost chunks that it has not reported yet
}

struct ChunkMapRequest {
  # Which parts of a chunk contain data. Requested for copying, and by clients for SEEK_DATA.

  capability @0 :Data;
  chunk @1 :UInt64 $as("ChunkId");
  version @2 :UInt64;
}

struct ChunkMapReply {
  struct Range {
    offset @0 :UInt32;            # in the chunk, in bytes
    length @1 :UInt32;            # bytes
  }
  status @0 :Types.ReplicaStatus;
  data @1 :List(Range);           # in ascending order
}

struct ChunkRelativesRequest {
  # Returns the relatives of a chunk: the chunks that share blocks with it on one disk, so that copies can share them
  # too (docs/decisions/019-copies-keep-sharing.md). The capability must permit copying.

  capability @0 :Data;
  chunk @1 :UInt64 $as("ChunkId");
  version @2 :UInt64;
}

struct ChunkRelativesReply {
  relatives @0 :List(UInt64) $as("ChunkId") $itemsMax("kRelativesMax");
  # at most 256: the next lower id, the next higher, and so on
}

struct SharedBlocksRequest {
  # Which blocks a chunk shares with these relatives. The capability must permit copying. Or there is one relative, and
  # both capabilities permit reading.

  capability @0 :Data;
  chunk @1 :UInt64 $as("ChunkId");
  version @2 :UInt64;
  relatives @3 :List(UInt64) $as("ChunkId") $itemsMax("kComparedMax");
  # at most 8; a block is listed for the first one that has it

  relativeCapability @4 :Data;    # this and the rest: only from clients
  relativeVersion @5 :UInt64;
  sequence @6 :UInt64;            # this and the next: as in ChunkLocation
  relativeSequence @7 :UInt64;
}

struct SharedBlocks {
  # Blocks that a chunk shares with one relative. They have the same offsets in both.

  relative @0 :UInt64 $as("ChunkId");
  version @1 :UInt64;             # of the relative; with `sequence`, it identifies the content of any replica
  sequence @2 :UInt64;            # the relative has exactly the writes up to this one
  ranges @3 :List(ChunkMapReply.Range);  # whole blocks, in ascending order; the same offsets in both chunks
  checksum @4 :UInt32;            # CRC32C of the blocks' checksums, each as 4 bytes, little-endian
}

struct SharedBlocksReply {
  shared @0 :List(SharedBlocks) $itemsMax("kComparedMax");  # omits relatives without any such block
}

# ---------------------------------------------------------------- cairn rescue, when all masters are lost

struct ListChunksRequest {
  # Returns a page of the chunkserver's chunks. Either an order from the leader, or (term 0) a request by `cairn
  # rescue`. The latter needs no capability, because no master could sign one, and is refused while a master is running
  # (kBusy).

  cluster @0 :UInt64 $as("ClusterId");  # 0: any; the answer contains it
  after @1 :UInt64 $as("ChunkId");  # return chunks with higher ids
  header @2 :OrderHeader;         # of the asking leader; term 0: from `cairn rescue`, refused while a master is running
  countMax @3 :UInt32;            # 0: a whole page
}

struct ListChunksReply {
  cluster @0 :UInt64 $as("ClusterId");
  server @1 :UInt64 $as("ServerId");
  chunks @2 :List(Types.ReplicaStatus);  # in ascending order
  last @3 :Bool;
}

struct ReadKeptDumpRequest {
  # Reads a chunk that belongs to a metadata dump. Other chunks are refused. The answer is a ChunkReadReply.

  chunk @0 :UInt64 $as("ChunkId");
  version @1 :UInt64;
  offset @2 :UInt32;
  length @3 :UInt32;
}
