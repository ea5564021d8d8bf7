// Programs remembers to which program and user a thread belongs. It reads /proc/THREAD/status, which is safe on the
// loop (KernelDevice::about()). Ask before answering the thread's request, because it may then exit.
//
// Event-loop thread only.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include <boost/unordered/unordered_flat_map.hpp>

#include "common/proto/messages.h"
#include "common/runtime/clock.h"
#include "fs/fuse/callers/caller_state.h"

namespace cairn {

struct Program {
  std::string name = "?";
  uint32_t uid = kUnknownUser;  // as the cluster numbers it; unknown for a thread of the kernel
  uint32_t process = 0;         // 0: the kernel itself, or a thread that /proc does not show
  uint32_t parent = 0;
  bool borrows_user = false;  // as a thread of a file server, whose next call may be for another user

  bool operator==(const Program&) const = default;
};
using ProgramRef = std::shared_ptr<const Program>;  // shared with the counts of its calls

class Programs {
 public:
  explicit Programs(CallerInfo::About about) : about_(std::move(about)) {}

  // Valid until the next call.
  const ProgramRef& of(uint32_t thread, TimePoint now);
  // The next of() reads /proc.
  void doubt(uint32_t thread) { threads_.erase(thread); }
  // Whether the program is this process or one of its descendants.
  bool descends_from(const Program& program, uint32_t process, TimePoint now);

 private:
  struct Known {
    ProgramRef program;
    Duration lasts{};
    TimePoint until{};
  };
  Program read(uint32_t thread) const;

  CallerInfo::About about_;
  boost::unordered_flat_map<uint32_t, Known> threads_;
};

}  // namespace cairn
