// RuleFaults makes the faults of `cairn_sim --trees --rules`. Each begins immediately, and ends in a later event of the
// simulator. One fault of a mount and one of a server may overlap.
#pragma once

#include "tests/sim/rules/programs.h"

namespace cairn::rule_sim {

class RuleFaults {
 public:
  RuleFaults(Scene& scene, Programs& programs) : scene_(scene), programs_(programs) {}

  void hit_mount(size_t mount);
  void hit_server();
  bool have_ended() const { return running_ == 0; }
  // Runs the simulation until the mounts in trouble have a session. Fails if another mount has lost its session.
  void recover();

 private:
  Duration some_ms(uint64_t min, uint64_t max);
  void begin(const std::string& kind, const std::string& victim, Duration time, std::function<void()> end);
  void begin_trouble(size_t mount);

  Scene& scene_;
  Programs& programs_;
  size_t running_ = 0;
  std::map<size_t, Scene::DangerId> troubles_;  // by mount
  std::map<size_t, SessionId> sessions_;
};

}  // namespace cairn::rule_sim
