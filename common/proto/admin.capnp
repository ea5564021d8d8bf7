# Commands to masters: status and administration. Rules: types.capnp.
@0x8bc52b6c460b17f0;

using Cxx = import "/capnp/c++.capnp";
using Types = import "/common/proto/types.capnp";
using Changes = import "/common/proto/changes.capnp";
using Sessions = import "/common/proto/sessions.capnp";
using Survivals = import "/common/proto/survival.capnp";
using Cold = import "/common/proto/cold.capnp";
using Mirror = import "/common/proto/mirror.capnp";
using Control = import "/common/proto/control.capnp";
using Types.as;
using Types.defined;
using Types.itemsMax;
using Types.omitDefault;
using Types.optional;
$Cxx.namespace("cairn::wire");

struct StatusRequest {
  sessionsAfter @0 :UInt64 $as("SessionId");  # return sessions with higher ids
  sessionsMax @1 :UInt32;         # at most; 0: as many as fit
  coldLabel @2 :Text $omitDefault;  # for which ColdStatus describes the placement of parts
  judgesCertificates @3 :Bool;    # the command warns about `certificates` itself, so `codedWarnings` omits them
  without @4 :List(UInt64) $as("ServerId") $omitDefault;  # `survival` counts these chunkservers as down
}

struct ServerStatus {
  server @0 :UInt64 $as("ServerId");
  address @1 :Text;
  domain @2 :Text;                # failure domain; empty: not configured
  program @3 :Text;               # with its version
  alive @4 :Bool;
  silentMs @5 :UInt64;            # since its last heartbeat
  space @6 :Control.SpaceReport;  # of its last heartbeat
  draining @7 :Bool;              # all its chunks are being moved to other chunkservers
  chunksLeft @8 :UInt64;          # while draining: chunks that still have to be moved
  maintenanceMs @9 :UInt64;       # time left until it is expected back; 0: not in maintenance
  labels @10 :List(Text) $omitDefault;
  host @11 :Text $omitDefault;    # name of its machine; empty: unknown
}

struct RepairStatus {
  lastCopies @0 :UInt64;          # chunks with one reachable copy that need more
  underGoal @1 :UInt64;           # other chunks with too few copies
  misplaced @2 :UInt64;           # chunks with a copy in the wrong place, or with one too many
  more @3 :Bool;                  # there are more such chunks than are counted here
  running @4 :UInt32;             # copies in progress
  chunksPerMinute @5 :UInt64;
  bytesPerSecond @6 :UInt64;
  balancing @7 :Bool;             # chunks are being moved to emptier chunkservers
  balanceOff @8 :Bool;            # an administrator has turned rebalancing off
}

struct SessionStatus {
  session @0 :UInt64 $as("SessionId");
  host @1 :Text;
  mountpoint @2 :Text;            # empty for commands
  program @3 :Text;
  idleMs @4 :UInt64;              # since its last renewal
  openFiles @5 :UInt64;
  sharedLeases @6 :UInt64;
  exclusiveLeases @7 :UInt64;
  unansweredRecalls @8 :UInt64;   # recalls that it has not answered
  restarts @9 :Sessions.MountRestarts $omitDefault;
  certificateExpires @10 :Int64;  # or its CA, if that is earlier; 0: no TLS, or unknown
  domain @11 :Text $omitDefault;  # its own, or that of the chunkservers on its machine; empty: none
  lapsed @12 :Bool;               # its time is over, and it keeps what it holds until something needs that
  lockedFiles @13 :UInt64;        # only if it has lapsed: the files on which the masters know locks of it
}

struct ChunkHealth {
  # Numbers of chunks. A chunk can be in several of them.

  total @0 :UInt64;
  healthy @1 :UInt64;             # with as many replicas as their goal, all of them current
  underGoal @2 :UInt64;
  atRisk @3 :UInt64;              # with one replica left
  lost @4 :UInt64;                # without a replica
  open @5 :UInt64;                # open for writing
  unverified @6 :UInt64;          # with a replica that must be checked after a restart
  overGoal @7 :UInt64;
  garbage @8 :UInt64;             # not part of any file; to be deleted
  counting @9 :Bool;              # still counting: the numbers of chunks without enough copies are lower bounds
}

struct CertificateUse {
  # A certificate, and one program that uses it.

  holder @0 :Text;                # such as "chunkserver 10.0.0.4:9500" or "mount laptop:/mnt/cairn"
  role @1 :Text;                  # in the certificate, as for `cairn cluster issue --role`
  name @2 :Text;                  # in the certificate
  issued @3 :Int64;               # 0: unknown
  expires @4 :Int64;
  authorityExpires @5 :Int64;     # the earliest end of the certificates that it depends on; 0: unknown
}

struct ExpiringCertificates {
  warnBeforeMs @0 :UInt64;        # master.certificate_warning
  uses @1 :List(CertificateUse);  # that end within this time: servers first, then the most urgent mounts
  omitted @2 :UInt64;             # number of further ones
}

struct Warning {
  # Something that needs an administrator's attention. warnings.h creates them.

  code @0 :Text;                  # stable, such as "cannot_write"; not an enum, so that older commands show new codes
  level @1 :Text;                 # "warning" or "critical"
  text @2 :Text;                  # for people: what is wrong
  remedy @3 :Text;                # for people: what to do
}

struct FormatStatus {
  # Whether the cluster can still return to the previous release.

  finalized @0 :Bool;             # the stored state has the leader's format, which earlier releases cannot use
  previous @1 :Text;              # the oldest release that can use the stored state; empty if it is finalized
  obstacles @2 :List(Text);       # for people: the servers that prevent finalizing
  finalizesInMs @3 :UInt64;       # until the leader finalizes automatically; 0: finalized, or there are obstacles
}

struct ClusterData {
  # What the cluster stores, in bytes of one copy. Clones count in full.

  filesBytes @0 :UInt64;          # without the trash, and without space that is only reserved
  trashBytes @1 :UInt64;          # an estimate: it assumes the default goal
  snapshotBytes @2 :UInt64;       # what only snapshots have
}

struct StatusReply {
  cluster @0 :UInt64 $as("ClusterId");
  program @1 :Text;               # of the master, with its version
  term @2 :UInt64;
  logTimeMs @3 :UInt64;
  inodes @4 :UInt64;
  appliedIndex @5 :UInt64;        # of the log entry that was applied last
  defaultGoal @6 :UInt8 $as("Goal");
  health @7 :ChunkHealth;
  servers @8 :List(ServerStatus);
  sessions @9 :List(SessionStatus);
  obsoleteWarnings @10 :List(Text);
  sessionsTotal @11 :UInt64;
  moreSessions @12 :Bool;         # there are sessions after the last one in `sessions`
  repair @13 :RepairStatus;
  exports @14 :UInt32;            # number of export rules; 0: none has been set
  restricted @15 :Bool;           # false: every client can access everything as root
  reachable @16 :ChunkHealth;     # like `health`, without copies on chunkservers that are down;
  fullInMs @17 :UInt64;           # until the chunkservers are full at the current growth; 0: not soon
  backupTrouble @18 :Text;        # why the chunkservers have no recent metadata backup; empty: none is known
  backupAgeMs @19 :UInt64;        # a rescue would lose the changes of this time, at least 1; 0: no backup is known
  cold @20 :Cold.ColdStatus $optional;
  certificates @21 :ExpiringCertificates $optional;
  survival @22 :Survivals.Survival $optional;
  mirrors @23 :List(Mirror.MirrorStatus);
  codedWarnings @24 :List(Warning) $omitDefault;
  leftoverStates @25 :List(Mirror.LeftoverStates) $omitDefault;  # the largest first
  format @26 :FormatStatus $optional;
  silentMounts @27 :List(SessionStatus) $omitDefault;  # the first of the sessions that have lapsed
  silentTotal @28 :UInt64;        # all of them
  data @29 :ClusterData $optional;
}

struct FinalizeRequest {
  # Raises the stored format to the leader's. Not an error if that was done before.
}

struct FinalizeReply {
  changed @0 :Bool;               # false: the cluster was already finalized
}

struct SetDefaultGoalRequest {
  # Changes the goal of metadata backups, by which the status also judges the cluster. No file's goal changes.

  copies @0 :UInt8;
  minCopies @1 :UInt8;            # 0: as before, but at most `copies`
}

struct SetDefaultGoalReply {
  minCopies @0 :UInt8;
}

struct InfoRequest {
  inode @0 :UInt64 $as("InodeId");
  firstIndex @1 :UInt32;          # the first index to return
  count @2 :UInt32 = 1024;        # maximum number of indexes
  wideFirstIndex @3 :UInt64;      # see types.capnp
}

struct ReplicaInfo {
  server @0 :UInt64 $as("ServerId");
  address @1 :Text;               # empty: currently unknown
  alive @2 :Bool;
  state @3 :Text;                 # "ok", "missing", "unverified", "bad", ...
}

struct ChunkInfo {
  index @0 :UInt32;               # in the file
  chunk @1 :UInt64 $as("ChunkId");
  version @2 :UInt64;
  state @3 :Types.ChunkState = sealed;
  length @4 :UInt32;              # end of the last byte in the chunk
  replicas @5 :List(ReplicaInfo) $itemsMax("kMaxReplicaItems");
  places @6 :UInt32;              # number of references from files
  wideIndex @7 :UInt64;           # see types.capnp
  code @8 :UInt8;                 # Code::number; `replicas` are then its parts, in order. 0: it is stored in copies
  cold @9 :Text $omitDefault;     # "warm", "waiting", "coded", ...; empty: it has no cold goal
}

struct InfoReply {
  attributes @0 :Types.Attributes;
  chunks @1 :List(ChunkInfo);
  chunksTotal @2 :UInt64;         # in the whole file
  label @3 :Text $omitDefault;  # of the preferred chunkservers; empty: any
  coldGoal @4 :UInt8 $as("Goal"); # as in SetGoalOp
  coldLabel @5 :Text $omitDefault;
  snapshotsExist @6 :Bool;        # anywhere in the cluster
}

struct RemoveServerRequest {
  # Removes a chunkserver that will not return from the records, with its replicas. kBusy: it was active recently.
  # kNotEmpty: some chunks have no other copy that can be reached now, and `force` is not set.

  server @0 :UInt64 $as("ServerId");
  force @1 :Bool;                 # even if some chunks have no copy on other chunkservers
}

struct RemoveServerReply {
  chunks @0 :UInt64;              # number of chunks that had a replica on it
  lost @1 :UInt64;                # of these, chunks without a replica elsewhere
  lostInodes @2 :List(UInt64) $as("InodeId");  # the first few files with lost chunks
  lostUnnamed @3 :UInt64;         # of `lost`: chunks that only snapshots or clones have, so no inode is known
}

enum ServerCare {
  unknown @0;      # never sent
  drain @1;        # move all chunks to other chunkservers, and place no new ones on it
  undrain @2;
  maintenance @3;  # it will be away for a while: place no new chunks on it, and do not replace its copies
}

struct CareForServerRequest {
  server @0 :UInt64 $as("ServerId");
  care @1 :ServerCare = drain;
  forMs @2 :UInt64;               # duration of the maintenance; 0: end it
  folder @3 :Text;                # drain, undrain: only this data directory
}

struct CareForServerReply {
  chunks @0 :UInt64;              # on the chunkserver
  warning @1 :Text;               # for people: a reason against it
  lessSafe @2 :Text $omitDefault; # for people: losses that the data will no longer survive
}

struct SetBalancingRequest {
  off @0 :Bool;
}

struct ServerDisksRequest {
  server @0 :UInt64 $as("ServerId");  # 0: all
  after @1 :UInt64 $as("ServerId");  # return chunkservers with higher ids
}

struct ServerDisksReply {
  servers @0 :List(ServerStatus);
  more @1 :Bool;                  # there are chunkservers after the last one
}

struct CheckStopRequest {
  # Checks whether all chunks stay readable and writable if these chunkservers stop together: one page of the chunks of
  # `server`, which is one of them.

  servers @0 :List(UInt64) $as("ServerId");  # the chunkservers that are to stop together
  server @1 :UInt64 $as("ServerId");  # the one among them whose chunks are checked
  after @2 :UInt64 $as("ChunkId");  # check chunks with higher ids
}

struct CheckStopReply {
  # A chunk on several of the chunkservers counts only for the first of them.

  chunks @0 :UInt64;              # checked in this page
  unreadable @1 :UInt64;          # chunks without a reachable copy
  unwritable @2 :UInt64;          # chunks with a reachable copy, but too few for writers
  inodes @3 :List(UInt64) $as("InodeId");  # the first few files with such chunks
  missing @4 :List(UInt64) $as("ServerId");  # chunkservers whose copies of them do not count: down, or still reporting
  takersLeft @5 :UInt32;          # number of remaining chunkservers that can take new chunks
  takersNeeded @6 :UInt32;        # number that new files need, but at most those that are available now
  next @7 :UInt64 $as("ChunkId");  # last chunk of this page
  last @8 :Bool;
  unconfirmed @9 :List(UInt64) $as("ServerId");
  # The first few chunkservers that seem to be up, but do not count: asked for this page, they did not answer, are
  # shutting down, or have lost chunks that the leader does not know of yet.

  unnamed @10 :UInt64;            # of `unreadable` and `unwritable`: as RemoveServerReply.lostUnnamed
}

enum MasterRole {
  unknown @0;      # never sent
  voter @1;        # votes in elections and on log entries
  standby @2;      # has the log, but no vote
  spare @3;        # is only known to the group; must catch up before its role can change
}

struct MasterMember {
  # A master of the group, as the answering master knows it.

  master @0 :UInt64 $as("MasterId");
  address @1 :Text;
  role @2 :MasterRole = voter;
  matchIndex @3 :UInt64;          # its log is on disk and equal to the leader's up to here; 0: not known by this master
  silentMs @4 :UInt64;            # since the leader last heard from it; 0: the leader itself, or unknown
}

struct MasterStatusRequest {
  # Every master answers this request, not only the leader.

  tick @0 :Bool;                  # a leader first adds an entry to its log, which shows whether the others advance
}

struct MasterStatusReply {
  # Every master answers this request, not only the leader.

  cluster @0 :UInt64 $as("ClusterId");
  master @1 :UInt64 $as("MasterId");  # the answering master
  address @2 :Text;
  program @3 :Text;               # with its version
  leading @4 :Bool;
  joining @5 :Bool;               # its directory belongs to no group yet; it waits for `add_master`
  term @6 :UInt64;
  leader @7 :UInt64 $as("MasterId");  # 0: unknown
  leaderAddress @8 :Text;         # empty: unknown
  last @9 :UInt64;                # log index: the newest entry on its disk
  committed @10 :UInt64;
  applied @11 :UInt64;
  first @12 :UInt64;              # the oldest entry in its log
  checkpoint @13 :UInt64;         # the newest durable checkpoint
  logBytes @14 :UInt64;           # on its disk, including segments kept for reuse
  diskLow @15 :Bool;              # less free space than the reserve
  members @16 :List(MasterMember) $itemsMax("kMaxReplicaItems");
  diskFreeBytes @17 :UInt64;      # of the disk with the log
  diskTotalBytes @18 :UInt64;     # 0: unknown
  probeMs @19 :UInt32;            # a mount should ask the leader at most this often; 0: no limit
  host @20 :Text $omitDefault;    # name of its machine
  stalled @21 :Bool;              # it lacks entries, and has applied none for seconds, or has just started
  stopping @22 :Bool;             # it is shutting down
  machine @23 :Text;              # the same for all servers on one kernel
  now @24 :Int64;                 # its wall clock
  applyLevel @25 :UInt8;          # its kApplyLevel
}

struct AddMasterRequest {
  # Adds the master that waits at `address` to the group, as a voter. This may take minutes, because the master first
  # copies the state. A repeated request continues where the previous one stopped, and succeeds immediately if the
  # master is a voter.

  address @0 :Text;               # of a master that was started with --join
  replace @1 :Bool;               # first remove the member with this address, if another master answers there now
}

struct AddMasterReply {
  master @0 :UInt64 $as("MasterId");
}

struct RemoveMasterRequest {
  master @0 :UInt64 $as("MasterId");
}

struct TransferLeadershipRequest {
  to @0 :UInt64 $as("MasterId");  # 0: any master that is up to date
}

struct TransferLeadershipReply {
  leader @0 :UInt64 $as("MasterId");  # the new leader
}

# ---------------------------------------------------------------- metadata dumps and recovery

struct ExportRequest {
  # Returns one part of a metadata dump in the payload. `exportId` 0 begins a new dump. The last part can be requested
  # again, in case its answer was lost. `locks`: include file locks, which a recovery does not need.

  export @0 :UInt64 $Cxx.name("exportId");  # 0: begin a new dump
  part @1 :UInt64;                # numbered from 0; the last part can be requested again
  locks @2 :Bool;                 # for a new dump: include file locks, which a recovery does not need
}

struct ExportReply {
  # The payload is this part of the dump.

  export @0 :UInt64 $Cxx.name("exportId");
  last @1 :Bool;                  # this is the last part
}

struct UnknownChunk {
  # A chunk that is on chunkservers but in no file, or in a file but on no chunkserver.

  chunk @0 :UInt64 $as("ChunkId");
  inode @1 :UInt64 $as("InodeId");  # the file that it was written for
  index @2 :UInt32;               # in that file
  length @3 :UInt32;              # end of the last byte in the chunk
  version @4 :UInt64;             # the highest of its replicas
  replicas @5 :UInt32;            # number of chunkservers that have it
  wideIndex @6 :UInt64;           # see types.capnp
}

struct RestoreStatusRequest {
  after @0 :UInt64 $as("ChunkId");  # return chunks with higher ids
  count @1 :UInt32 = 1024;        # at most
}

struct RestoreStatusReply {
  restored @0 :Bool;              # the metadata was restored from a dump, and this was not accepted yet
  fromChunkservers @1 :Bool;      # the dump came from chunkservers (`cairn rescue`)
  takenNs @2 :Int64;              # when the dump was made
  finished @3 :Bool;               # all chunkservers have reported, so chunks can be used
  waitingFor @4 :List(Text);      # addresses of chunkservers that have not reported their chunks
  unknownChunks @5 :UInt64;
  unknownBytes @6 :UInt64;        # counting one copy of each
  staleReplicas @7 :UInt64;       # replicas of known chunks on chunkservers that are not in the chunk's record
  lostChunks @8 :UInt64;          # chunks of files that no chunkserver has
  chunks @9 :List(UnknownChunk);  # in ascending order
  lost @10 :List(UnknownChunk);   # the first few
}

struct AcceptRestoreRequest {
  # Ends a recovery: chunks that only chunkservers know are deleted. kBusy: some chunkservers have not reported yet.
}

# ---------------------------------------------------------------- cairn doctor

struct ExamineRequest {
  # Every master and chunkserver answers this request.

  disks @0 :Bool;                 # also examine its directories, which takes some syncs
}

enum Encryption {
  undetermined @0;                # the disks below the directory cannot be seen
  plain @1;                       # at least one of them is not encrypted
  encrypted @2;                   # dm-crypt lies above each of them
}

struct ExaminedDisk {
  folder @0 :Text;
  device @1 :Text;                # the same for all directories of a machine that share a disk
  system @2 :Bool;                # the root directory is on the same filesystem
  syncUs @3 :UInt64;              # the median time to write and sync a few bytes
  error @4 :Text;                 # why that failed; empty: it worked
  filesystem @5 :Text;            # its type, such as "ext4"; empty: unknown
  flashReadUs @6 :UInt64;         # of a disk that counts as flash: the median time of a random read; 0: unknown
  encryption @7 :Encryption;
  index @8 :Text $omitDefault;    # the directory of its index, if that is elsewhere
  indexEncryption @9 :Encryption;  # of `index`
}

struct ServerSetting {
  key @0 :Text;                   # as in the configuration file
  value @1 :Text;                 # in TOML syntax
  given @2 :Bool;                 # false: it is the default
  inForce @3 :Text;               # not empty: the cluster ignores `value`, and uses this one
}

struct ExamineReply {
  now @0 :Int64;                  # the server's wall clock
  machine @1 :Text;               # the same for all servers on one kernel
  certificateExpires @2 :Int64;   # 0: no TLS
  filesMax @3 :UInt64;            # its limit of open files
  memoryBytes @4 :UInt64;         # that it may use
  disks @5 :List(ExaminedDisk);
  settings @6 :List(ServerSetting);  # those that servers should have in common
}

# ---------------------------------------------------------------- cairn fsck

struct RepairMetadataRequest {
  # Encoded log commands of type RepairMetadata (master/namespace/command.h). Each is executed or refused separately.

  repairs @0 :List(Data);         # log commands of number 31 (docs/internals/formats.md, "Master's commands")
}

struct RepairOutcome {
  error @0 :UInt16;               # ErrorCode; 0: success
  context @1 :Text;
}

struct RepairMetadataReply {
  outcomes @0 :List(RepairOutcome);  # one per repair, in the same order
}

struct CheckServerRequest {
  # Compares a page of a chunkserver's chunks with the records. With `reportAgain`, the chunkserver reports all its
  # chunks again instead, and the master corrects the differences: it replaces missing copies, and deletes unneeded ones
  # after the grace time.

  server @0 :UInt64 $as("ServerId");
  after @1 :UInt64 $as("ChunkId");  # compare chunks with higher ids
  reportAgain @2 :Bool;           # do not compare: the chunkserver reports all its chunks, and the master corrects them
}

struct CheckServerReply {
  held @0 :UInt64;                # number of chunks in this page that the chunkserver has
  missing @1 :List(UnknownChunk); # in its records, but not on the chunkserver
  old @2 :List(UnknownChunk);     # on the chunkserver, with a lower version than in the record
  unknown @3 :List(UnknownChunk); # on the chunkserver, but not needed
  next @4 :UInt64 $as("ChunkId");  # last chunk of this page
  last @5 :Bool;
}

# ---------------------------------------------------------------- locks and leases (cairn lock, cairn why)

struct SessionName {
  session @0 :UInt64 $as("SessionId");
  host @1 :Text;
  mountpoint @2 :Text;
}

struct LockInfo {
  inode @0 :UInt64 $as("InodeId");
  lock @1 :Changes.FileLock;
  waits @2 :Bool;                 # the session waits for the lock; otherwise it has it
}

struct LockedFile {
  inode @0 :UInt64 $as("InodeId");
  path @1 :Data;                  # one of its names, from the root of the cluster
}

struct ListLocksRequest {
  # Locks of one inode, including those that only the holder of its exclusive lease knows. 0: all that the master knows.

  inode @0 :UInt64 $as("InodeId");  # 0: all locks that the master knows
}

struct ListLocksReply {
  locks @0 :List(LockInfo);
  sessions @1 :List(SessionName); # all that occur in `locks`
  more @2 :Bool;                  # there are more locks than fit here
  files @3 :List(LockedFile) $omitDefault;  # those in `locks` whose path was found
}

struct BreakLocksRequest {
  inode @0 :UInt64 $as("InodeId");
}

struct BreakLocksReply {
  locks @0 :List(LockInfo);       # the removed locks
  sessions @1 :List(SessionName);
}

struct LeaseInfo {
  session @0 :UInt64 $as("SessionId");
  exclusive @1 :Bool;
  recalled @2 :Bool;              # it has not answered a recall
  recalledMs @3 :UInt64;          # time since that recall
}

struct ChangeInfo {
  session @0 :UInt64 $as("SessionId");  # that makes the change; 0: the master itself
  kind @1 :Sessions.RecallKind = attributes;
  # What other sessions have to drop from their caches. `exclusive`: the session requests the exclusive lease.

  name @2 :Data;                  # kind name
  unanswered @3 :UInt64;          # number of recalls that it waits for
}

struct WhyRequest {
  inode @0 :UInt64 $as("InodeId");
}

struct WhyReply {
  attributes @0 :Types.Attributes;
  leases @1 :List(LeaseInfo);
  changes @2 :List(ChangeInfo);   # in progress
  locks @3 :List(LockInfo);
  locksAreLocal @4 :Bool;         # the holder of the exclusive lease may have more locks
  open @5 :List(UInt64) $as("SessionId");  # sessions that have the inode open
  writing @6 :List(UInt64) $as("ChunkId");  # the first few of its chunks that are open for writing
  sessions @7 :List(SessionName); # all that occur above
}

struct RevokeRequest {
  # Revokes all certificates with this name. Without a name, only returns the list.

  name @0 :Text;                  # name in the certificates; empty: only return the list
}

struct RevokeReply {
  revoked @0 :List(Control.RevokedName);
  sessions @1 :UInt32;            # number of sessions that were ended
}

struct ExportRule $defined {
  # What a client may do in a directory and below. See common/base/export_rule.h.

  directory @0 :UInt64;           # 0 in requests: the master finds it by `path`
  path @1 :Text;                  # when the rule was set
  client @2 :Text;                # name in a certificate, a network, or "*"
  readOnly @3 :Bool;
  squash @4 :UInt8;               # 0: root stays root; 1: root becomes `uid`; 2: every user becomes `uid`
  uid @5 :UInt32 = 65534;
  gid @6 :UInt32 = 65534;
  groups @7 :List(UInt32);        # further groups of `uid`
  rate @8 :Types.RateLimit $omitDefault;
}

struct SetExportRequest {
  # Sets or removes an export rule. Without a client in the rule, only returns the list. The master finds
  # ExportRule.directory by the path.

  rule @0 :ExportRule;            # without a client: only return the list
  remove @1 :Bool;                # remove the rule for this path and client
}

struct SetExportReply {
  rules @0 :List(ExportRule);
  sessions @1 :UInt32;            # number of sessions that were ended because they have fewer rights now
}
