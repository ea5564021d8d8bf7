# Types that several schemas share. The rules for all schemas, in short (details: docs/internals/formats.md,
# "Messages"):
#
# - Only add. A new field or enumerant goes to the end and takes the next free number. Numbers are never reused and
#   types never change. A field that is no longer used stays, and is renamed to obsoleteX.
# - The default of a field is the initial value of its C++ member. It is what readers see if an older sender does not
#   know the field.
# - A comment follows what it describes. Names such as kBusy are values of ErrorCode.
# - An id of 0 means "none". Masters assign the ids of inodes, chunks and sessions; ids of servers and clusters are
#   random.
# - Data is arbitrary bytes (names, symlink targets, attribute values, capabilities). Text is UTF-8.
# - Strings and lists are limited (kMaxStringBytes, kMaxListItems, kMaxReplicaItems in codec.h). Unknown enumerants are
#   refused.
# - `wideIndex` contains the index of a chunk in its file from 2^32 - 1 on, and is 0 below. The 32-bit field next to it
#   then contains 2^32 - 1, where programs that do not know `wideIndex` find no chunk.
# - The build generates a C++ type from each struct and enum (messages.h), in the order of the schema. So define a type
#   before its first use, except in a list. The field `durationMs` is the member `duration_ms`. A field with a `hasX`
#   next to it is a std::optional, `notX` is the opposite of the member `x`, and a union is a std::variant. Enumerant 0
#   is refused if its name is `unknown` or `unset`. For a field `x` with a `manyX` next to it, codec.cc converts both.
# - Times are nanoseconds since 1970 by the master's wall clock, negative before that. Durations are milliseconds, sizes
#   bytes.
@0xc0f65fd4f874ec83;

using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("cairn::wire");

annotation as (field) :Text;           # the C++ type of this number, or of the numbers in this list
annotation omitDefault (field) :Void;  # the field is not sent if it has its default value
annotation optional (field) :Void;     # a std::optional of the struct, which is null if it is not sent
annotation itemsMax (field) :Text;     # the C++ constant that limits this list, instead of kMaxListItems
annotation message (struct) :Void;     # has encode() and decode(), like all structs named ...Request and ...Reply
annotation also (struct) :Text;        # a further member of the C++ type, which is not sent
annotation defined (struct) :Void;     # common/base defines the C++ type
annotation byHand (struct) :Void;      # codec.cc converts the struct, because it does more than copy fields

enum FileType {
  unknown @0;      # never sent
  regular @1;
  directory @2;
  symlink @3;
  fifo @4;
  socket @5;
  charDevice @6;
  blockDevice @7;
}

enum ChunkState {
  unknown @0;      # never sent
  open @1;         # a session may be writing it; replicas may differ
  sealed @2;       # all replicas in the chunk's record are identical and on disk
}

struct Attributes {
  # The attributes of an inode, as in the masters' namespace.

  inode @0 :UInt64 $as("InodeId");  # 0: no such file; ignore the other fields
  type @1 :FileType = regular;
  mode @2 :UInt32;                # permission bits, set-id bits and sticky bit: 07777
  uid @3 :UInt32;
  gid @4 :UInt32;
  nlink @5 :UInt32;               # directories: 2 + subdirectories; 0: an orphan (unlinked, but still open)
  rdev @6 :UInt32;                # devices: the kernel's 32-bit encoding; others: 0
  size @7 :UInt64;                # files: bytes; directories: entries; symlinks: length of the target
  allocatedBytes @8 :UInt64;      # space used by one copy of its data, as of the last commit
  atime @9 :Int64;
  mtime @10 :Int64;
  ctime @11 :Int64;
  btime @12 :Int64;
  change @13 :UInt64;             # increases with every change of the inode; directories: also of their entries
  dataChange @14 :UInt64;         # increases when data or size change
  goal @15 :UInt8 $as("Goal");    # desired number of replicas and a label, see goal.h
  minCopies @16 :UInt8;           # fsync fails with fewer replicas
  noXattrs @17 :Bool;             # true: no extended attributes, and therefore no ACL; false: unknown
  writerAhead @18 :Bool;          # the writer may have more data on disk than is reported here (CommitOp.staysAhead)
  hasSnapshots @19 :Bool;         # a directory that cannot be removed for this reason
  shownSlot @20 :UInt16;          # in a snapshot: replaces the slot in st_ino (snapshot_inodes.h); 0: the slot stays
}

struct Lease {
  # Permission to use the names or attributes of an answer until they are recalled (docs/decisions/007-recalls.md).

  durationMs @0 :UInt32;          # 0: no lease, the answer is valid for one use; else: valid until it is recalled
  term @1 :UInt64;                # of the leader that granted it
  sequence @2 :UInt64;            # the leader's counter, which orders the grants and recalls of a term
  exclusive @3 :Bool;             # no other session has one: changes may be made without asking, and reported later
}

struct RateLimit $defined {
  # See common/base/rate_limit.h.

  bytesPerSecond @0 :UInt64;      # 0: no limit
  changesPerSecond @1 :UInt64;    # 0: no limit
}

struct ReplicaAddress {
  server @0 :UInt64 $as("ServerId");  # id of the chunkserver
  address @1 :Text;               # where it listens (common/runtime/transport.h); empty: currently unknown
  nearness @2 :UInt8;             # to the session that has asked: higher is nearer. 0: far, or in doubt
  ownMachine @3 :Bool;            # the server runs on that session's machine
}

struct ChunkParts {
  # Where the parts of a coded chunk are (common/coding/part_layout.h).
  code @0 :UInt8;                 # Code::number
  length @1 :UInt32;              # end of the last byte in the chunk
  servers @2 :List(ReplicaAddress) $itemsMax("kMaxReplicaItems");  # by the number of the part; server 0: it is lost
  doubtful @3 :UInt16;            # bit i: part i is damaged, or its server is down or slow, so use it last
}

struct ReplicaStatus {
  # One replica, as its chunkserver reports it.

  chunk @0 :UInt64 $as("ChunkId");
  version @1 :UInt64;             # of this replica; the master's record determines which version is current
  state @2 :ChunkState = open;
  verified @3 :Bool = true;       # false: the replica is open, and the machine has restarted since the last write
  complete @4 :Bool = true;       # false: data is still being copied to it
  sequence @5 :UInt64;            # all writes up to this one are accepted; 0: none, or unknown after a restart
  syncedSequence @6 :UInt64;      # all writes up to this one are on disk; 0: none
  length @7 :UInt32;              # end of the last byte in the chunk; 0: empty
  allocatedBytes @8 :UInt32;      # space used by its data
  inode @9 :UInt64 $as("InodeId");  # a hint: the file that it was last written for; 0: unknown
  index @10 :UInt32;              # of the chunk in that file
  wideIndex @11 :UInt64;
}

struct ChunkGrant $message {
  # Permission for a session to write a chunk.

  chunk @0 :UInt64 $as("ChunkId");
  version @1 :UInt64;             # sent with each write
  replicas @2 :List(ReplicaAddress) $itemsMax("kMaxReplicaItems");  # in the order of the chain
  minCopies @3 :UInt8;            # fsync fails with fewer acknowledgements
  capability @4 :Data;            # signed by the master, for reading and writing; opaque to the client
}

struct ReleasedChunk {
  # A chunk that its writer has released: all data sent under this version is committed, and on disk on every replica.
  # The next writer continues after `sequence` under the same version.

  chunk @0 :UInt64 $as("ChunkId");
  version @1 :UInt64;
  sequence @2 :UInt64;            # of the last write
  length @3 :UInt64;              # end of the last byte in the chunk
}

struct DiskWork {
  # The last two seconds of a chunkserver's busiest disk. disk_work.h judges it.

  jobs @0 :UInt32;                # reads, writes and syncs that it has finished
  busyUs @1 :UInt64;              # the time in which it had any
  silentUs @2 :UInt64;            # for how long it has finished none, although it has some
  busy @3 :Bool;                  # it has had enough jobs to explain a late answer
  stuck @4 :Bool;                 # one of the server's disks hangs, or is far slower than a hard disk
  hardDisk @5 :Bool;
}
