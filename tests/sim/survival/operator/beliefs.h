// Beliefs takes the status, `df` and the answer to a maintenance at their word, and writes. A write that they promise
// must succeed. If they deny that data can be written, the ground truth must agree.
//
// One thread. Its functions run the simulation, and need a leader.
#pragma once

#include <optional>
#include <string>

#include "tests/sim/survival/history.h"
#include "tests/sim/survival/operator/orders.h"

namespace cairn::survival {

class Beliefs {
 public:
  Beliefs(Scene& scene, History& history, Orders& orders) : scene_(scene), history_(history), orders_(orders) {}

  void believe_status();
  void believe_df();
  void believe_maintenance(const CareForServerReply& reply);

 private:
  // Nullopt while the masters cannot know of a recent loss.
  std::optional<StatusReply> informed_status();
  // The takers that have registered with the leader.
  Numbers known_takers(const StatusReply& status);
  void check_healthy();
  void write_without_warning(InodeId inode);
  void fill(InodeId directory, uint64_t promised_bytes, const std::string& after);

  Scene& scene_;
  History& history_;
  Orders& orders_;
};

}  // namespace cairn::survival
