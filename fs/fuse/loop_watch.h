// LoopWatch shows what the event loop of a mount is doing, in memory that its watchdog shares (guardian.h). The loop
// only writes to it, and never waits. The watchdog sees when the loop has stopped, and logs where it is stuck.
//
// Each function belongs either to the loop's thread or to the watchdog.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <sys/types.h>
#include <vector>

#include "common/runtime/clock.h"

namespace cairn {

class LoopWatch {
 public:
  static constexpr Duration kCountEvery = std::chrono::seconds(1);

  struct Unmap {
    void operator()(LoopWatch* watch) const;
  };
  using Shared = std::unique_ptr<LoopWatch, Unmap>;
  // Call it before fork(), so that the child shares it.
  static Shared make();

  // For the loop's thread.
  void begin();   // once
  void count_pass();  // every kCountEvery
  void request_came(uint64_t number, uint32_t opcode, uint64_t inode, uint32_t caller, TimePoint now);
  void request_answered(uint64_t number);

  // For the watchdog.
  uint64_t passes() const { return passes_.load(std::memory_order_relaxed); }
  // The requests under way, one line each, the oldest first.
  std::vector<std::string> requests(size_t max) const;
  // The stack of the loop's thread ("cairn+0x1234 (name) < ...", for addr2line), as far as it can be determined. Sends
  // the thread a signal, and waits a moment. The signal may interrupt a system call.
  std::string stack(pid_t loop);

 private:
  struct Request {
    std::atomic<uint64_t> number = 0;  // 0: none
    std::atomic<uint64_t> inode = 0;
    std::atomic<int64_t> came = 0;
    std::atomic<uint32_t> opcode = 0;
    std::atomic<uint32_t> caller = 0;
  };
  static constexpr size_t kRequests = 4096;  // slots; one that several requests share belongs to the oldest
  static constexpr size_t kFrames = 48;

  static void note_stack(int signal);
  Request& place_of(uint64_t number) { return requests_[number / 2 % kRequests]; }

  std::atomic<uint64_t> passes_ = 0;
  std::atomic<int> frames_ = -1;  // -1: no result yet
  std::array<void*, kFrames> stack_{};
  std::array<Request, kRequests> requests_;
};

}  // namespace cairn
