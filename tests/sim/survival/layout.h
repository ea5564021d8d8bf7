// Layout: the machines, chunkservers, disks and failure domains of one seed. Plain values.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "common/base/random.h"

namespace cairn::survival {

inline constexpr size_t kServersMax = 10;
inline constexpr size_t kDirectoriesMax = 3;
inline constexpr const char* kLabel = "flash";

struct ServerPlan {
  size_t machine = 0;
  std::string domain;
  bool has_label = false;
  std::vector<size_t> disks;  // the physical disk of each data directory, numbered over the whole cluster
};

class Layout {
 public:
  explicit Layout(Random& random);

  const std::vector<ServerPlan>& servers() const { return servers_; }
  bool is_one_machine() const { return machines_ == Machines::kOne; }
  bool has_labels() const { return has_labels_; }
  bool has_domains() const { return depth_ > 0; }

  // These draw further parts in the style of this layout.
  const ServerPlan& add_server();
  size_t draw_disk(size_t machine);
  std::string draw_domain();
  // For further chunkservers on its machine.
  void set_domain(size_t server, std::string domain) { servers_[server].domain = std::move(domain); }
  // No further directory is put on it.
  void retire_disk(size_t disk) { machine_of_disk_[disk] = SIZE_MAX; }

 private:
  enum class Machines { kOwn, kShared, kOne };

  Random& random_;
  Machines machines_ = Machines::kOwn;
  size_t depth_ = 0;
  size_t directories_ = 0;  // of each chunkserver; 0: random
  bool has_labels_ = false, shares_disks_ = false, has_unnamed_ = false, has_short_paths_ = false;
  std::string rooms_;  // one letter for each machine, in turn
  size_t next_room_ = 0;
  std::vector<size_t> machine_of_disk_;
  std::vector<ServerPlan> servers_;
};

}  // namespace cairn::survival
