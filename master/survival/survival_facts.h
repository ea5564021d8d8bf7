// Everything on which the judgement of survival rests, at one moment. A plain value.
#pragma once

#include "master/placement/cluster_view.h"
#include "master/redundancy/spread.h"
#include "master/survival/loss_layout.h"

namespace cairn {

// What the chunk lists of servers that are down have shown.
struct ChunksBesideDown {
  AmountsBySpread left;  // their spreads without these servers; a chunk can occur once for each of them
  ChunkAmount lacking;   // chunks that are below their goal only because of these servers
};

struct SurvivalFacts {
  ClusterView view;
  LossLayout layout;
  AmountsBySpread recorded;  // the census: as if all servers were up
  ChunksBesideDown down;     // for the servers that are kDownAndRead
  Goal default_goal;
};

}  // namespace cairn
