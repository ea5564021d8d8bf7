// ReplayGate sees each request before libfuse does. It answers those of the replayer as ReplayRules decides, so that no
// operation ever gets one of its changes.
//
// Event-loop thread only. Its arguments must outlive it.
#pragma once

#include <string_view>

#include "fs/fuse/kernel_channel.h"
#include "fs/fuse/ops/ops.h"
#include "fs/fuse/replay/replay_rules.h"

namespace cairn {

class ReplayGate {
 public:
  ReplayGate(fuse_ops::Mount& mount, KernelChannel& channel, ReplayRules& rules, Replayer& replayer)
      : mount_(mount), channel_(channel), rules_(rules), replayer_(replayer) {}

  // For the channel's last request. False: it goes on to the operations.
  bool takes_request();

 private:
  bool is_replayed(const ReplayRequest& request);
  bool takes_ticket(const ReplayRequest& request);
  void note_request(const ReplayRequest& request, const ReplayVerdict& verdict);
  void answer(const ReplayRequest& request, const ReplayVerdict& verdict);
  Task<void> answer_entry(uint64_t request, InodeId id, bool moves_aside);
  Task<void> answer_attributes(uint64_t request, InodeId id);

  fuse_ops::Mount& mount_;
  KernelChannel& channel_;
  ReplayRules& rules_;
  Replayer& replayer_;
};

}  // namespace cairn
