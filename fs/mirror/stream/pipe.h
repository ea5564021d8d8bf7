// Pipe carries the bytes of streams: to and from a file, another program, or a simulated site.
//
// Event-loop thread only. One read and one write may run at a time.
#pragma once

#include <cstddef>

#include "common/base/buffer.h"
#include "common/base/result.h"
#include "common/runtime/task.h"

namespace cairn::mirror {

class Pipe {
 public:
  virtual ~Pipe() = default;
  // Fewer than `size` bytes only at the end of the input.
  virtual Task<Result<Buffer>> read(size_t size) = 0;
  virtual Task<Result<void>> write(Buffer bytes) = 0;
};

}  // namespace cairn::mirror
