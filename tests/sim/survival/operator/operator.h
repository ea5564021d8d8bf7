// Operator runs the cluster by the manual: it announces maintenances, drains and reboots chunkservers, and lets disks
// fill up. It believes what the masters answer, and acts on it. A broken promise fails the Scene.
//
// One thread. Its functions run the simulation.
#pragma once

#include "tests/sim/survival/operator/beliefs.h"
#include "tests/sim/survival/operator/drains.h"

namespace cairn::survival {

class Operator {
 public:
  Operator(Scene& scene, History& history) : scene_(scene), history_(history) {}

  void step();
  // Ends all drains and maintenances, and gives the disks their size back.
  void undo_all();

 private:
  // Reasons for which a chunkserver takes fewer chunks, or none.
  enum class Handicap { kMaintenance, kDrained, kFull, kDown, kSmall, kNearlyFull };

  void leave_few_takers();
  void reboot_in_turn();
  void handicap(size_t server, Handicap handicap);
  void ask_and_believe();
  void remove_surplus_files();
  Numbers known_servers();
  Duration draw_maintenance();

  Scene& scene_;
  History& history_;
  Orders orders_{scene_};
  Beliefs beliefs_{scene_, history_, orders_};
  Drains drains_{scene_, history_, orders_};
};

}  // namespace cairn::survival
