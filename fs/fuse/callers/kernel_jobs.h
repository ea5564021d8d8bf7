// KernelJobs tells the file system to which process groups the callers of requests belong.
//
// Event-loop thread only. Its arguments must outlive it.
#pragma once

#include "fs/client/file_system.h"
#include "fs/fuse/kernel_channel.h"
#include "fs/fuse/reply.h"

namespace cairn {

class KernelJobs final : public JobSource {
 public:
  KernelJobs(const RequestGate& gate, const KernelChannel& channel) : gate_(gate), channel_(channel) {}

  std::optional<uint32_t> group_of(RequestId request) override {
    const Reply* reply = gate_.find(request);
    if (reply == nullptr) return 0;
    return reply->caller() != 0 ? std::optional(channel_.group_of(reply->caller())) : std::nullopt;
  }
  bool has_processes(uint32_t group) override { return channel_.has_processes(group); }

 private:
  const RequestGate& gate_;
  const KernelChannel& channel_;
};

}  // namespace cairn
