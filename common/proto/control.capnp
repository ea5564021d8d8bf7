# Chunkservers to masters: registration, heartbeats and reports. Rules: types.capnp.
@0x8ef88fb6d3aaa154;

using Cxx = import "/capnp/c++.capnp";
using Activities = import "/common/proto/activity.capnp";
using Types = import "/common/proto/types.capnp";
using Types.as;
using Types.defined;
using Types.omitDefault;
using Types.optional;
$Cxx.namespace("cairn::wire");

struct DiskReport {
  # A data directory of a chunkserver and its disk.

  store @0 :UInt64;               # id of the directory
  folder @1 :Text;
  totalBytes @2 :UInt64;
  freeBytes @3 :UInt64;           # as in SpaceReport
  chunks @4 :UInt64;
  state @5 :Text;                 # "ok", "draining", "empty" or "failed"; read it with disk_state()
  reason @6 :Text;                # of the state, for people
  description @7 :Text;           # of the disk, by the operating system
  smart @8 :Text;                 # the disk's own health report; empty: unknown
  load @9 :Activities.Load $optional;  # since the previous heartbeat
  device @10 :UInt64;             # equal for directories on one physical disk, also in different chunkservers; differs
                                  # between machines, and changes when the machine restarts; 0: unknown
  filesystem @11 :UInt64;         # likewise, for directories on one filesystem
  members @12 :List(UInt64) $omitDefault;  # if `device` stands for several disks, as in an array: the number of each
  kind @13 :Text $omitDefault;    # "hdd" or "flash"; empty: unknown
  compresses @14 :Bool;           # it is in store.compress
  savedBytes @15 :UInt64;         # as in SpaceReport
  uncompressedBytes @16 :UInt64;  # in closed segments that wait for the compressor
}

struct SpaceReport {
  totalBytes @0 :UInt64;
  freeBytes @1 :UInt64;           # for new data, without the reserve
  chunks @2 :UInt64;
  stores @3 :UInt32;              # data directories in use
  storesFailed @4 :UInt32;        # data directories that failed
  failures @5 :List(Text);        # one per failed directory: "DIRECTORY: reason"
  disks @6 :List(DiskReport) $omitDefault;  # omitted in StatusReply, where they might not fit
  freeingBytes @7 :UInt64;        # deleted data that is about to be freed; an estimate. freeBytes may include a part
  partsApart @8 :Bool;            # the server knows that no two of its parts of one chunk share a physical disk
  sharedBy @9 :UInt32;            # the sizes above, but not those in `disks`, were divided by this
  savedBytes @10 :UInt64;         # by compressed segments; an estimate. It is not divided by `sharedBy`
}

struct CapabilityKey {
  id @0 :UInt32;                  # named in each capability
  key @1 :Data;                   # secret
}

struct RevokedName $defined {
  name @0 :Text;                  # certificates with this name are revoked, whatever their role,
  beforeNs @1 :UInt64;            # if they were issued before this time
}

struct RegisterServerRequest {
  server @0 :UInt64 $as("ServerId");
  cluster @1 :UInt64 $as("ClusterId");  # 0: a new server, which belongs to none; the answer contains it
  address @2 :Text;               # where clients and other servers reach it
  domain @3 :Text;                # failure domain ("room/rack1"); empty: not configured
  program @4 :Text;               # with its version
  incarnation @5 :UInt64;         # increases with each start of the process
  bootId @6 :Text;                # changes when the machine restarts, which may lose unsynced data
  space @7 :SpaceReport;
  labels @8 :List(Text) $omitDefault;  # of the server; files can prefer them (SetGoalOp)
  formerly @9 :List(UInt64) $as("ServerId") $omitDefault;  # servers that its data directories belonged to before
  proof @10 :UInt64;              # the newest one from a leader, if the server has lost no chunks since; 0: none
  buildsParts @11 :Bool;          # true; 0.7.0 reads it
  host @12 :Text $omitDefault;    # name of its machine, for people
  level @13 :UInt8;               # the apply level of its release
}

struct RegisterServerReply {
  cluster @0 :UInt64 $as("ClusterId");
  term @1 :UInt64;                # of the answering master
  logTimeMs @2 :UInt64;           # of the masters' log; capabilities expire by it
  keys @3 :List(CapabilityKey);   # all valid ones, the newest last
  heartbeatMs @4 :UInt32;         # interval between heartbeats
  revocations @5 :UInt64;         # number of the list in `revoked`; increases with each change
  revoked @6 :List(RevokedName);
  listsChunks @7 :Bool;           # true; 0.7.0 reads it
  proof @8 :UInt64;               # this and the next: as in HeartbeatReply
  writeFenceMs @9 :UInt64;
}

struct HeartbeatRequest {
  server @0 :UInt64 $as("ServerId");
  incarnation @1 :UInt64;
  space @2 :SpaceReport;
  badChunks @3 :List(UInt64) $as("ChunkId");
  # chunks with a wrong checksum or on a failed disk, since the last heartbeat

  copyBytesPerSecond @4 :UInt64;  # what copies between servers may use without slowing down clients; 0: unknown
  revocations @5 :UInt64;         # number of the server's list of revoked names
  hasClients @6 :Bool;            # mounts have read or written in the last seconds
  diskWork @7 :Types.DiskWork $optional;
  address @8 :Text;                       # as in its registration
}

struct HeartbeatReply {
  term @0 :UInt64;
  logTimeMs @1 :UInt64;
  keys @2 :List(CapabilityKey);
  registerAgain @3 :Bool;         # the master does not know this incarnation
  revocations @4 :UInt64;         # number of the current list
  revoked @5 :List(RevokedName);  # the whole list, if the server has another one
  proof @6 :UInt64;               # not 0: the server's chunks were compared with the records (protocol.md, "Proofs")
  catchingUp @7 :Bool;            # its chunks are still being compared, or chunks are still getting their copies
  hasClients @8 :Bool;            # some chunkserver has reported clients in the last seconds
  writeFenceMs @9 :UInt64;        # log time; mounts' capabilities that expire earlier can no longer change a chunk
}
