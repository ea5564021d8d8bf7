# Cold data: requests to chunkservers about the parts of coded chunks, and the masters' summary. Rules: types.capnp.
@0xd3a94c1f6b7e2a58;

using Cxx = import "/capnp/c++.capnp";
using Chunks = import "/common/proto/chunk.capnp";
using Survivals = import "/common/proto/survival.capnp";
using Types = import "/common/proto/types.capnp";
using Types.as;
using Types.omitDefault;
using Types.optional;
$Cxx.namespace("cairn::wire");

struct ChunkSource {
  # Where a chunkserver gets the bytes of a chunk: from one copy, or from the parts.
  capability @0 :Data;            # to read the chunk; it is also valid for the parts
  chunk @1 :UInt64 $as("ChunkId");
  version @2 :UInt64;
  copy @3 :Types.ReplicaAddress;  # server 0: use the parts
  parts @4 :Types.ChunkParts;     # with `copy`: those that are being made
  sequence @5 :UInt64;            # with `copy`: as in ChunkReadRequest
}

struct CodedReadRequest {
  # Reads a range of a coded chunk, also if some parts are lost. Any chunkserver answers, with a ChunkReadReply.
  source @0 :ChunkSource;
  offset @1 :UInt32;              # in the chunk, in bytes
  length @2 :UInt32;              # bytes
}

struct CodedMapRequest {
  # Which ranges of a coded chunk contain data. The answer is a ChunkMapReply.
  source @0 :ChunkSource;
}

# ---------------------------------------------------------------- orders from the master

struct BuildChunkRequest {
  # Makes a part or a copy from the source. The answer arrives when it is on disk, as for CopyChunkRequest.
  header @0 :Chunks.OrderHeader;
  source @1 :ChunkSource;
  target @2 :UInt64 $as("ChunkId");  # the id of a part of the source, or any other id for a copy
  version @3 :UInt64;             # of the target
  inode @4 :UInt64 $as("InodeId");  # with `index`: where the chunk belongs
  index @5 :UInt64;
  seal @6 :Bool;                  # false: a writer continues the copy
  bytesPerSecond @7 :UInt64;      # limit for what the target stores; 0: none
  bytesPerSecondWithClients @8 :UInt64;  # a second limit, which applies while the cluster has clients; 0: none
}

struct VerifyChunkRequest {
  # Reads a copy or part from the disk, because a mount has reported it. kCorrupt: it is damaged.
  header @0 :Chunks.OrderHeader;
  chunk @1 :UInt64 $as("ChunkId");
  version @2 :UInt64;
}

struct CheckPartsRequest {
  # Decodes a sample of each data part as if it were lost, and compares it with a copy. kCorrupt: they differ.
  header @0 :Chunks.OrderHeader;
  copy @1 :ChunkSource;
  parts @2 :ChunkSource;
  seed @3 :UInt64;                # chooses the samples
}

struct MeasureChunkRequest {
  header @0 :Chunks.OrderHeader;
  chunk @1 :UInt64 $as("ChunkId");
  version @2 :UInt64;
}

struct MeasureChunkReply {
  status @0 :Types.ReplicaStatus;
  sharedBytes @1 :UInt32;         # of its space: blocks that relatives use, too, so that deleting it does not free them
}

# ---------------------------------------------------------------- cairn status

struct ColdStatus {
  # Chunks with a cold goal. Sizes count one copy, and each chunk is in one of the first seven.
  warmBytes @0 :UInt64;           # written within `afterMs`
  copiesBytes @1 :UInt64;         # cold, with a goal of copies
  waitingBytes @2 :UInt64;        # to be coded
  smallBytes @3 :UInt64;          # too small or too sparse for a code
  postponedBytes @4 :UInt64;      # in the trash, or they share most blocks with other chunks
  codedBytes @5 :UInt64;
  decodingBytes @6 :UInt64;       # coded, but their files want copies again
  partsBytes @7 :UInt64;          # the space of all parts
  afterMs @8 :UInt64;             # a chunk is cold this long after its last write
  obsoletePartsPerMachine @9 :UInt8;
  oneMachine @10 :Bool;           # all chunkservers are on one machine, and count as machines
  obsoleteDisksApart @11 :Bool;
  obstacle @12 :Text;             # why nothing is coded now, for people; empty: nothing is in the way
  survives @13 :Survivals.Losses $optional;  # of coded data, and of chunks that are coded now; null: not known
  warning @14 :Text $omitDefault; # for people: a loss that copies survive, and coded data does not
}
