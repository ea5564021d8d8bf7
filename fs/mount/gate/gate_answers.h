// Answers on the private FUSE connections of a sync gate. They need so few requests that libfuse would not save code.
#pragma once

#include <array>
#include <cstdint>
#include <linux/fuse.h>
#include <string_view>
#include <sys/uio.h>
#include <tuple>

#include "fs/mount/gate/gate_loop.h"

namespace cairn {

template <class T>
std::string_view as_body(const T& value) {
  return {reinterpret_cast<const char*>(&value), sizeof value};
}

inline fuse_init_out gate_init_answer() {
  constexpr uint32_t kMinorOfLinux5_4 = 31;
  fuse_init_out init{};
  init.major = FUSE_KERNEL_VERSION;
  init.minor = kMinorOfLinux5_4;
  init.max_write = kGateRequestBytesMax;
  return init;
}

// After an error, the kernel no longer waits for the request.
inline void send_gate_answer(int connection, uint64_t request, int error, std::string_view body = {}) {
  if (error != 0) body = {};
  fuse_out_header head{.len = static_cast<uint32_t>(sizeof head + body.size()), .error = -error, .unique = request};
  const std::array<iovec, 2> pieces{{{&head, sizeof head}, {const_cast<char*>(body.data()), body.size()}}};
  std::ignore = ::writev(connection, pieces.data(), pieces.size());
}

}  // namespace cairn
