# The load of mounts and disks, and single calls (cairn top, cairn trace). Rules: types.capnp.
@0xe7a41c09b35d82f6;

using Cxx = import "/capnp/c++.capnp";
using Types = import "/common/proto/types.capnp";
using Types.as;
using Types.defined;
using Types.itemsMax;
$Cxx.namespace("cairn::wire");

struct Load {
  # In messages, all values are per second.

  calls @0 :UInt64;
  readBytes @1 :UInt64;
  writtenBytes @2 :UInt64;
  waitUs @3 :UInt64;              # the sum of the calls' durations
  limitedUs @4 :UInt64;           # the sum of their waits for rate limits, which `waitUs` leaves out
}

struct LoadRow {
  name @0 :Data;                  # users: the uid, or "?"
  load @1 :Load;
  place @2 :Text;                 # the mount with the largest part; for a disk, its chunkserver
  places @3 :UInt32;              # number of mounts with a part
  process @4 :UInt32;             # programs: one of their processes at `place`
  notReported @5 :Bool;           # a mount that has not reported yet, or a chunkserver that is down
}

struct Wait $defined {
  # See common/base/wait.h.

  kind @0 :UInt8;
  server @1 :Data;
  object @2 :Data;
  timeUs @3 :UInt64;
}

struct CallRecord {
  # A request of the kernel that a mount has answered.

  began @0 :Int64;                # by the mount's clock
  durationUs @1 :UInt64;
  mount @2 :Text;                 # set by the leader
  uid @3 :UInt32;                 # kUnknownUser: the kernel itself, or a process that the mount cannot see
  process @4 :UInt32;             # 0: likewise
  program @5 :Data;
  call @6 :Text;                  # such as "lookup"
  path @7 :Data;
  error @8 :UInt16;               # errno; 0: success
  bytes @9 :UInt32;               # read or written
  waits @10 :List(Wait) $itemsMax("kWaitsMax");
}

struct Activity {
  # The last second. Each list has only the heaviest rows.

  total @0 :Load;
  users @1 :List(LoadRow);
  programs @2 :List(LoadRow);
  directories @3 :List(LoadRow);
  files @4 :List(LoadRow);
  slowest @5 :List(CallRecord);   # of the last hour
}

struct ReportActivityRequest {
  # A mount sends this every second, from RenewSessionReply.watched on.

  session @0 :UInt64 $as("SessionId");
  activity @1 :Activity;          # paths begin at the root of the cluster
}

struct ReportActivityReply {
  watched @0 :Bool;               # false: send no more
}

struct ActivityRequest {
  # To the leader, or through an ioctl to one mount (fs/fuse/tree_ioctl.h). The mount reports the calls below the ioctl's
  # directory, with relative paths. Unless the caller is an administrator, it reports only the caller's own.

  details @0 :Bool;               # count by user, program, directory and file for the next seconds
}

struct ActivityReply {
  activity @0 :Activity;          # without details, only `total`
  complete @1 :Bool;              # all mounts that can report details have done so
  mounts @2 :List(LoadRow);       # this and the rest: only from the leader
  chunkservers @3 :List(LoadRow);
  disks @4 :List(LoadRow);
  mountsTotal @5 :UInt32;
  mountsNotReported @6 :UInt32;
  ownOnly @7 :Bool;               # only from a mount: it has left out the calls of other users
}

struct TraceRequest {
  # Only through an ioctl, with the same limits as ActivityRequest. Returns the calls that have ended since the previous
  # request of this reader. The first request sets the filters.

  reader @0 :UInt64;              # random
  slowUs @1 :UInt64;              # only calls that take at least this long
  errorsOnly @2 :Bool;
  process @3 :UInt32;             # only calls of this process; 0: all
  ownFamily @4 :Bool;             # only calls of the caller's process and its descendants
  past @5 :Bool;                  # the slowest calls of the last hour instead, as of the first request
  end @6 :Bool;                   # the reader has finished
}

struct TraceReply {
  calls @0 :List(CallRecord);
  more @1 :Bool;                  # ask again immediately
  lost @2 :UInt64;                # calls that were dropped since the previous request, because the reader was slow
  began @3 :Bool;                 # the mount did not know this reader
  ownOnly @4 :Bool;               # as in ActivityReply
}
