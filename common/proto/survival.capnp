# Which losses the data survives (docs/health.md). Rules: types.capnp.
@0xc1e7a95b30d4f682;

using Cxx = import "/capnp/c++.capnp";
using Types = import "/common/proto/types.capnp";
using Types.as;
$Cxx.namespace("cairn::wire");

struct DomainLosses {
  # A domain of level 2 is all chunkservers whose domain begins with the same two names. A shorter domain counts as one
  # at all deeper levels. Chunkservers without a domain may be lost with any domain.

  level @0 :UInt8;                # 1 to 4; 1 is the widest
  count @1 :UInt8;
  example @2 :Text;               # one domain of this level
}

struct Losses {
  # The data stays readable if any so many are lost at once, in addition to the chunkservers that are down now. Each
  # number holds separately, not together with the others. The numbers are exact, or too low.

  readable @0 :Bool;              # false: some data cannot be read now, and all numbers are 0
  disks @1 :UInt8;                # physical ones
  chunkservers @2 :UInt8;
  machines @3 :UInt8;             # real ones: 0 in a cluster on one machine
  domains @4 :List(DomainLosses); # only levels with several domains, of which one has several machines; in a cluster
                                  # on one machine, several chunkservers
}

struct GoalLosses {
  goal @0 :UInt8 $as("Goal");     # copies, or the number of a code; without the label
  bytes @1 :UInt64;               # one copy
  losses @2 :Losses;
}

struct Survival {
  # Covers the chunks of files, also in snapshots and in the trash, but not the backups of the metadata.

  known @0 :Bool;                 # false: only `unknownBecause` is set, and perhaps `notes`
  unknownBecause @1 :Text;        # for people
  losses @2 :Losses;              # of all data except `apart`; without such data, of new files
  apart @3 :List(GoalLosses);
  # Data whose goal asks for fewer copies than the cluster's default goal. 4+2 counts as three copies. What counts is
  # the goal that applies to a chunk now; a chunk that several files share has the highest of their goals.

  lackingBytes @4 :UInt64;        # with fewer copies or parts than the goal, even if all chunkservers were up
  awayBytes @5 :UInt64;           # likewise, only because chunkservers are down; may be too low while it is counted
  misplacedBytes @6 :UInt64;      # with all copies or parts, but closer together than the manual promises
  belowGoal @7 :Bool;             # there is data of these three kinds
  repairing @8 :Bool;             # and the masters can repair some of it now
  notes @9 :List(Text);           # for people: amount, reason and remedy; misplaced data is in the warnings instead
}
