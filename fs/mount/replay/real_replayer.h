// RealReplayer is the mount's side of its two helpers for inotify. It knows a replayer by its lock
// (helper_protocol.h), which lasts exactly as long as the process: the id of a dead one may belong to a program.
//
// Event-loop thread only.
#pragma once

#include <set>
#include <string>

#include "fs/fuse/replay/replayer.h"
#include "fs/mount/replay/helper_process.h"

namespace cairn {

class RealReplayer final : public Replayer {
 public:
  // `memory`: the descriptor of the StateMemory, which still belongs to the caller; -1: the mount has none.
  RealReplayer(RealWorld& world, std::string mountpoint, int memory);

  void set_device_number(uint32_t number) { device_number_ = number; }

  Task<Result<void>> call(ReplayCall call) override;
  Task<Result<std::vector<InodeId>>> find_watched() override;
  void stop() override;
  bool accept_ticket(std::string_view ticket, uint32_t process) override;
  bool was_replayer(uint32_t process) const override { return known_.contains(process); }
  bool is_replayer(uint32_t process) override;

 private:
  void find_locks(off_t begin, off_t end);

  const std::string mountpoint_;
  const std::string ticket_;
  const OwnedFile own_lock_file_;
  const int lock_file_;
  uint32_t device_number_ = 0;
  bool has_logged_refusal_ = false;
  std::set<uint32_t> known_;  // the processes that may have a lock
  HelperProcess replayer_;
  HelperProcess scanner_;
};

}  // namespace cairn
