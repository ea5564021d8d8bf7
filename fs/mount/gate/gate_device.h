// GateDevice is the loop device of a sync gate (sync_gate.h), and serves the FUSE file behind it. It answers all
// requests immediately, except WRITE. The kernel sends only one WRITE at a time.
//
// The device has two pages that can become dirty. A write to a page can wait until the page's WRITE is answered, so
// make_dirty() never takes the page of the last WRITE. Both pages are locked in memory, because reclaim under cgroup v1
// would wait for them, too.
//
// Event-loop thread only.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "common/runtime/real_world.h"
#include "fs/mount/gate/gate_files.h"

namespace cairn {

class GateDevice {
 public:
  // `memory`: the mount's StateMemory, or -1. The next process finds the unanswered request there.
  static Task<Result<std::unique_ptr<GateDevice>>> create(RealWorld& world, int memory, std::string mountpoint);
  // Continues the gate of the previous process, and takes ownership of `files`.
  static Result<std::unique_ptr<GateDevice>> inherit(RealWorld& world, int memory, std::string_view mountpoint,
                                                     GateFiles files);
  GateDevice(RealWorld& world, int memory, std::string_view mountpoint);
  GateDevice(const GateDevice&) = delete;
  GateDevice& operator=(const GateDevice&) = delete;
  // Ends the connection, also for the other processes.
  ~GateDevice();

  const GateFiles& files() const { return files_; }
  int device() const { return device_.fd(); }

  struct Listener {
    std::function<void()> write_waits;  // answer_write() must follow
    std::function<void()> aborted;      // by someone else
  };
  // Reports a WRITE that is waiting already.
  void listen(Listener listener);

  // From now on, `sync` and `syncfs` wait for a WRITE that has not been reported yet.
  void make_dirty();
  bool is_dirty() const;
  // Makes the kernel send that WRITE soon.
  void write_back();
  // The number of the WRITE that was reported, and has no answer yet; 0: none.
  uint64_t waiting_write() const;
  enum class Outcome : uint8_t {
    kDurable,
    kNotYet,  // `syncfs` fails, until a later WRITE has succeeded
    kLost,    // the next `syncfs` fails, whenever it comes
  };
  void answer_write(uint64_t write, Outcome outcome);

 private:
  struct Kept;
  void start_serving();
  void receive();
  void handle_request();
  std::string content(uint64_t offset, uint32_t bytes) const;
  void note_write();
  void answer(uint64_t request, int error, std::string_view body = {}) const;
  Result<void> map_pages();
  bool lock_page(uint32_t page) const;

  RealWorld& world_;
  Kept* const kept_;
  const std::string label_;  // the beginning of the device; the rest is zeros
  GateFiles files_;
  OwnedFile abort_;
  OwnedFile device_;
  char* pages_ = nullptr;  // maps the whole device
  Listener listener_;
  std::unique_ptr<RealWorld::Watch> watch_;
};

}  // namespace cairn
