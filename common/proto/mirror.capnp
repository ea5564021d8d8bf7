# Mirrors, and the differences of snapshots (docs/decisions/046-mirror.md). Rules: types.capnp.
@0xe4a7c2d95b18f063;

using Cxx = import "/capnp/c++.capnp";
using Trees = import "/common/proto/trees.capnp";
using Types = import "/common/proto/types.capnp";
using Types.also;
using Types.as;
using Types.itemsMax;
using Types.omitDefault;
using Types.optional;
$Cxx.namespace("cairn::wire");

# ---------------------------------------------------------------- differences of snapshots

struct SnapshotChangesRequest {
  # Lists the inodes that two snapshots of `directory` both contain, and that differ. For administrators.

  session @0 :UInt64 $as("SessionId");
  directory @1 :UInt64 $as("InodeId");
  user @2 :Trees.User;
  oneEpoch @3 :UInt64;            # this and the next: of the snapshots, in any order
  otherEpoch @4 :UInt64;
  from @5 :Data;                  # `next` of the previous page; empty: from the start
  parentsOf @6 :List(UInt64) $itemsMax("kParentsAskedMax");  # not empty: only list their parents, and some above
}

struct SnapshotChangesReply {
  # Inodes are given as snapshot_file() (snapshot_inodes.h), and may repeat.

  changed @0 :List(UInt64);
  written @1 :List(UInt64);       # those of `changed` whose data may differ
  parents @2 :List(UInt64);       # the directories in which they have names, in either snapshot
  parentsUnknown @3 :Bool;        # one of them may have further names in any directory
  next @4 :Data;                  # empty: this is the last page
}

# ---------------------------------------------------------------- what the masters store

struct StateId $also("explicit operator bool() const { return epoch != 0; }") {
  # Identifies one instant of a tree in all clusters: by the snapshot that was taken of the original.

  cluster @0 :UInt64 $as("ClusterId");
  epoch @1 :UInt64;               # 0: no state
  created @2 :Int64;
}

struct MirrorReport {
  # What the services of a mirror tell the masters of both sites, for `cairn status`.

  maxLagMs @0 :UInt64;            # a longer lag is a warning; 0: none is
  paceMs @1 :UInt64;              # rewritten chunks make the source wait this long between rounds; 0: they do not
  host @2 :Data;                  # on which `cairn mirror pull` runs
  error @3 :Data;                 # why the last attempt has failed; empty: it has not
}

struct MirrorCheck {
  # The comparison of a mirror with its source, which goes through the tree in many steps.

  cursor @0 :Data;                # where the source continues; empty: at the start
  verifiedAt @1 :Int64;           # when it last reached the end; 0: never
  doubtedAt @2 :Int64;            # when the metadata of either site was last repaired or recovered
  sourceRepairedAt @3 :Int64;     # the last MirrorPin.repairedAt that the source has sent
  damaged @4 :Data;               # the path that differs; empty: none
  difference @5 :Data;            # how, in words. Without `damaged`: why the comparison cannot continue
  resend @6 :Bool;                # the next round must send that path in full
}

struct MirrorRound {
  # A change of a mirror that has begun. Until it is finished, the directory is between two states.

  target @0 :StateId;             # none: a revert to the empty directory
  name @1 :Data;                  # of the snapshot at its end
  currentAt @2 :Int64;            # as in MirrorState
  isFinal @3 :Bool;               # this and the next: for MirrorRecord
  source @4 :Data;
  resent @5 :Data;                # the paths that it sends in full, separated by zero bytes
  position @6 :Data;              # everything before it is durable; only the sender understands it
  session @7 :UInt64 $as("SessionId");  # the only one that may continue
  revertFrom @8 :UInt64;          # not 0: it is a revert, and this is the epoch of the directory before it
  revertTo @9 :UInt64;            # the epoch of `target`
  compares @10 :Bool;             # it is a resync, which has no `target` until the source answers
}

struct MirrorKeep {
  # The stored `--keep` of a directory. It outlasts changes of the role, but acts only in a mirror.

  rules @0 :List(Trees.KeepRule);  # empty: keep all
  lockMs @1 :UInt64;              # as in Schedule
}

struct MirrorRecord {
  # mirror_phase.h derives the phase from it.

  base @0 :UInt64;                # the epoch of the snapshot with the newest state; 0: none
  source @1 :Data;                # MirrorInfoReply.name of the directory that it came from; empty: a stored stream
  isFinal @2 :Bool;               # the source was demoted, and has no later state
  demoted @3 :Bool;               # the directory was a source, and has received nothing since
  handedTo @4 :Data;              # with `demoted`: the mirror that gets `base` as the final state
  reverted @5 :Bool;              # it wants a new state, not one that the source has offered before
  since @6 :Int64;                # when it became a mirror
  round @7 :MirrorRound $optional;
  report @8 :MirrorReport;
  check @9 :MirrorCheck;
  usedBefore @10 :Trees.Amount $optional;  # by the top's account, when the round began; null: unknown, or a revert
}

struct MirrorPin {
  # The snapshots that a source keeps for one of its mirrors.

  mirror @0 :Data;                # its MirrorInfoReply.name
  epochs @1 :List(UInt64);        # ascending
  confirmed @2 :UInt64;           # the one that the mirror has; 0: none
  since @3 :Int64;                # when the mirror first asked
  repairedAt @4 :Int64;           # when the source's metadata was last repaired or recovered; 0: not since then
  report @5 :MirrorReport;
  session @6 :UInt64 $as("SessionId");  # of the `serve` that has last answered; in replies 0 if it has ended
  damage @7 :Data;                # in words: how the directory differed from `mirror` at its promotion; empty: it did not
}

# ---------------------------------------------------------------- changes

struct DirectorySettings {
  # The settings that `pull --with-settings` carries, without inherited ones.

  directory @0 :UInt64 $as("InodeId");  # only in a MirrorOp
  path @1 :Data;                  # everywhere else: below the top; empty for the top
  limits @2 :Trees.Limits;        # ignored for the top
  hasTrashMs @3 :Bool;
  trashMs @4 :UInt64;
  schedule @5 :Trees.Schedule;
}

enum MirrorChange {
  # Those from `handOver` to `promote` need the claim that `take` and `demote` give.

  unset @0;
  take @1;                        # makes the session the only one that may change the mirror: `create`, `force`
  demote @2;                      # likewise, and makes any directory a mirror: `report`
  handOver @3;                    # takes the final state of a demoted directory, for the mirror `peer`: `name`
  begin @4;                       # begins or resumes a round from `base`: `round`, `ageMs`, `repairedAt`, `report`
  checkpoint @5;                  # stores `round.position`
  revert @6;                      # takes the snapshot `name`, and begins a round to `round.revertTo`
  finish @7;                      # ends the round with a snapshot: `expires`, `keep`
  report @8;                      # stores `report`. With `base`: the source says whether that is final, in `round.isFinal`
  verify @9;                      # stores `check`: `completes`
  promote @10;                    # makes the directory writable: `force`
  pin @11;                        # the mirror `peer` has `base`, if given, and needs `round.target`, if given: `report`
  takeState @12;                  # takes the snapshot `name`, and keeps it for the mirror `peer`
  forget @13;                     # drops the pin of the mirror `peer`
  accept @14;                     # clears MirrorPin.damage. This and all later ones need apply level 12
  settings @15;                   # stores `settings`; needs the claim
  keepState @16;                  # exempts the snapshot `name` from `--keep`; with `expires`: ends that
  resync @17;                     # takes the snapshot `name`, and begins a round that `compares`. Needs the claim
}

struct MirrorOp {
  # MirrorChange lists the fields that each change uses.

  directory @0 :UInt64 $as("InodeId");
  change @1 :MirrorChange = take;
  user @2 :Trees.User;
  sessionsBelow @3 :UInt64;       # as in SnapshotOp
  create @4 :Bool;                # an empty directory without snapshots may become a mirror
  force @5 :Bool;                 # although another receiver is connected; without a final state
  peer @6 :Data;
  name @7 :Data;                  # gets a number if a snapshot has it already
  base @8 :StateId;
  round @9 :MirrorRound;
  ageMs @10 :UInt64;              # of `round.target`
  repairedAt @11 :Int64;          # as in MirrorPin
  report @12 :MirrorReport;
  check @13 :MirrorCheck;
  completes @14 :Bool;            # the comparison has reached the end
  expires @15 :Bool;              # `keep` applies to the new snapshot
  keep @16 :List(Trees.KeepRule);  # `finish` uses it only while the directory has no MirrorKeep
  expired @17 :List(UInt64);      # set by the leader: the epochs that `keep` does not keep
  settings @18 :List(DirectorySettings) $itemsMax("kCarriedAtOnceMax");  # replace those that the directories have
  storesKeep @19 :Bool;           # with the change `report`: `keep` and `lockMs` become the MirrorKeep
  lockMs @20 :UInt64;             # the leader may shorten it. With `finish`, the leader sets it to the longest lock
}

# ---------------------------------------------------------------- reads

struct MirrorState {
  # A snapshot, as mirrors see it.

  id @0 :StateId;
  name @1 :Data;
  epoch @2 :UInt64;
  top @3 :UInt64 $as("InodeId");  # the directory in the snapshot
  currentAt @4 :Int64;            # when the original was last known to be in this state, by this cluster's clock
  arrivedAt @5 :Int64;            # 0: `--keep` does not apply to it
}

struct MirrorInfoRequest {
  # For administrators.

  session @0 :UInt64 $as("SessionId");
  directory @1 :UInt64 $as("InodeId");
  user @2 :Trees.User;
  after @3 :UInt64;               # list states with higher epochs
  settingsOf @4 :UInt64;          # not 0: only list settings, with their paths in the snapshot of this epoch
  replacedSince @5 :UInt64;       # not 0: only list the directories that were replaced since the snapshot of this epoch
}

struct ReplacedDirectory {
  # A path that leads to another directory than before. The lists name the settings that the new directory lacks.

  path @0 :Data;                  # below the top
  local @1 :List(Text);           # those that no mirror copies, such as "exports"
  carried @2 :List(Text);         # those that `pull --with-settings` copies
}

struct MirrorInfoReply {
  path @0 :Data;                  # from the root of the cluster; only the end of a long one
  name @1 :Data;                  # identifies the directory in other clusters
  now @2 :Int64;
  mirror @3 :MirrorRecord $optional;  # null: it is not a mirror
  pins @4 :List(MirrorPin);
  states @5 :List(MirrorState);   # all snapshots, oldest first
  more @6 :Bool;
  blocks @7 :List(UInt64);        # BlockRecord::high_bits from number 1 on, to get live inodes from those in snapshots
  upgraded @8 :Bool;              # true; 0.7.0 reads it
  settings @9 :List(DirectorySettings);  # the first page begins with the top, even if that has none
  nextSettings @10 :UInt64;       # `after` for the next page of `settings` or `replaced`; 0: this is the last one
  keep @11 :MirrorKeep $optional;  # null: none is stored
  hasLockMaxMs @12 :Bool;         # this and the next: as in TreeInfoReply
  lockMaxMs @13 :UInt64;
  replaced @14 :List(ReplacedDirectory) $omitDefault;
}

struct LeftoverStates {
  # The states that a writable directory has received while it was a mirror, and that no mirror needs. Nothing expires
  # them.

  path @0 :Data;                  # as in MirrorInfoReply
  count @1 :UInt32;
  locked @2 :UInt32;              # how many of them are locked
  keptBytes @3 :UInt64;           # the sum of their SnapshotInfo.keptBytes
}

struct MirrorStatus {
  # One end of a mirror.

  directory @0 :UInt64 $as("InodeId");
  path @1 :Data;
  receives @2 :Bool;              # false: the directory is the source
  peer @3 :Data;                  # the name of the other end; empty: unknown
  state @4 :Data;                 # the snapshot with the mirror's newest state; empty: it has none
  lagMs @5 :UInt64;               # the age of that state, or else of the mirror
  report @6 :MirrorReport;
  inRound @7 :Bool;               # this and the next three: only if it `receives`
  isFinal @8 :Bool;
  demoted @9 :Bool;
  verifiedAt @10 :Int64;          # 0: never, or not since the metadata was repaired
  trouble @11 :Data;              # its warning in `cairn status`; empty: none
  name @12 :Data;                 # of this end, as in the other end's `peer`
  phase @13 :Text;                # of the directory (mirror_phase.h)
  keep @14 :MirrorKeep $optional;  # only if it `receives`; null: none is stored
}
