// Claims asks the leader which losses the data survives and which stops it allows, and compares the answers with the
// ground truth. Any difference that it does not allow fails the Scene.
//
// One thread. Its functions run the simulation.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "tests/sim/survival/scene.h"

namespace cairn::survival {

class Claims {
 public:
  explicit Claims(Scene& scene) : scene_(scene) {}

  // No number in the status may be too high, also if it is asked to count some chunkservers as down.
  void check_status(const Numbers& without = {});
  // Likewise, while the masters must know that the units of `away` do not respond.
  void check_status_during(const Loss& away);
  // Likewise, and returns one of the losses that the status claims, usually a worst one. Nullopt: it claims none, or
  // some damage is undiscovered.
  std::optional<Loss> draw_claimed_loss();
  // If the leader allows the stop, the data must be readable without these chunkservers.
  bool allows_stop(const Numbers& stopping);
  // For a calm cluster whose chunkservers all run: the status must be known and exact, the cluster must be healed, and
  // the data must survive what the manual promises. Returns the first difference, which may be temporary; empty: there
  // is none.
  std::string compare_calm();

 private:
  struct Claim;
  static std::vector<Claim> claims_in(const Survival& survival);
  // Returns the claims of the status; none while some damage is undiscovered.
  std::vector<Claim> check(const Numbers& without, const Loss& away = {});
  Result<bool> ask_to_stop(const Numbers& stopping);
  std::string compare_exactly(const Survival& survival, const std::vector<PlacedChunk>& chunks);

  Scene& scene_;
};

Loss loss_of(const Numbers& servers);

}  // namespace cairn::survival
