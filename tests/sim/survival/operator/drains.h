// Drains empties a chunkserver or a disk, after all faults have ended. A drain must end unless its answer has a
// warning, and must still move the chunks that have another place. An emptied chunkserver is stopped without asking.
//
// One thread. Its functions run the simulation.
#pragma once

#include <optional>

#include "tests/sim/survival/history.h"
#include "tests/sim/survival/operator/orders.h"

namespace cairn::survival {

class Drains {
 public:
  Drains(Scene& scene, History& history, Orders& orders) : scene_(scene), history_(history), orders_(orders) {}

  void empty_server();
  void empty_disk();

 private:
  bool end_faults();
  bool can_leave(const PlacedChunk& chunk);
  bool must_leave(const PlacedChunk& chunk, bool has_warned);
  bool has_plenty_of_space();
  std::vector<PlacedChunk> chunks_on(size_t server);
  bool is_shown_emptied(size_t server);
  void write_open_files();
  // Returns whether the status calls the chunkserver emptied.
  bool wait_for_drain(size_t server, bool has_warned);
  void stop_emptied(size_t server);

  Scene& scene_;
  History& history_;
  Orders& orders_;
};

}  // namespace cairn::survival
