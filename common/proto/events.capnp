# The last events of a cluster (cairn events). Rules: types.capnp.
@0xd3b6a1f04c7e9285;

using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("cairn::wire");

struct ClusterEvent {
  timeNs @0 :Int64;               # by the clock of the master that led then
  kind @1 :Text;                  # "election", "joined", "left", "returned", "restarted", "unstable", "action" or "space"
  server @2 :UInt64;              # id of the master or chunkserver; 0 for "action" and "space"
  text @3 :Data;                  # a sentence for people
}

struct EventsRequest {
}

struct EventsReply {
  events @0 :List(ClusterEvent);  # oldest first; the list is complete from the first one on
  stored @1 :Bool;                # true; 0.7.0 reads it
}
