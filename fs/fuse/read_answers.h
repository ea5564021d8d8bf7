// ReadAnswers gives the data of large READs to the kernel from other threads, because the kernel copies it during that
// call. A READ changes nothing, so if the process dies meanwhile, the next one simply repeats it (KeptRequests).
//
// Event-loop thread only. The device must outlive it.
#pragma once

#include <cstdint>
#include <memory>

#include "common/base/buffer.h"
#include "common/runtime/world.h"
#include "fs/fuse/kept_requests.h"
#include "fs/fuse/kernel_device.h"
#include "fs/fuse/reply.h"

namespace cairn {

class ReadAnswers {
 public:
  // Smaller answers than `bytes_min` take less time than waking a thread.
  ReadAnswers(World& world, KeptRequests& requests, uint32_t threads, uint32_t bytes_min)
      : requests_(requests), bytes_min_(bytes_min), pool_(world.make_pool("fuse-read", threads)) {}
  void attach(KernelDevice& device) { device_ = &device; }

  // Whether to use send() for the result of a READ of `size` bytes. Short answers stay on the loop: they tell the
  // kernel where the file ends, so their order matters.
  bool suits(const Result<Payload>& data, uint32_t size) const;
  // Completes when the kernel has the data. `reply` must outlive the call.
  Task<void> send(Reply* reply, Payload data);

 private:
  KeptRequests& requests_;
  const uint32_t bytes_min_;
  KernelDevice* device_ = nullptr;
  std::unique_ptr<BlockingPool> pool_;
};

}  // namespace cairn
