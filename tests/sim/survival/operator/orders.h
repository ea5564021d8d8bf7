// Orders starts and ends drains and maintenances, as `cairn server` does. It checks that the status shows each one for
// as long as it lasts.
//
// One thread. Its functions run the simulation.
#pragma once

#include <map>
#include <optional>

#include "tests/sim/survival/scene.h"

namespace cairn::survival {

class Orders {
 public:
  explicit Orders(Scene& scene) : scene_(scene) {}

  // These need a leader, and a chunkserver that the leader knows. An error fails the Scene.
  CareForServerReply set_draining(size_t server, bool draining);
  CareForServerReply set_maintenance(size_t server, Duration time);  // 0 ends it
  // Two administrators give these orders at the same time.
  void drain_during_maintenance(size_t server, Duration time);

  // Asks for the status, and notes the maintenances that have expired. Nullopt: no master leads.
  std::optional<StatusReply> status();
  // A new leader may continue such a maintenance. Counts an excuse if it returns true.
  bool has_just_expired(size_t server) const;

 private:
  CareForServerReply send(CareForServerRequest request);
  void note_maintenance(size_t server, Duration time);
  void compare(size_t server, const ServerStatus& shown);

  Scene& scene_;
  std::map<size_t, TimePoint> maintenance_ends_, expired_at_;
};

}  // namespace cairn::survival
