#include "fs/mount/gate/sync_gate.h"

#include <chrono>
#include <utility>

namespace cairn {

namespace {
constexpr Duration kCleanGateEvery = std::chrono::milliseconds(250);
constexpr Duration kLastGateWriteWait = std::chrono::seconds(1);
}  // namespace

SyncGate::SyncGate(World& world, std::unique_ptr<GateDevice> device, DurableWait& wait, std::function<void()> aborted)
    : device_(std::move(device)), wait_(wait), tasks_(world.executor(), world.clock()) {
  device_->listen({.write_waits = [this] { tasks_.spawn(answer_write()); }, .aborted = std::move(aborted)});
  if (device_->is_dirty()) make_dirty();
}

void SyncGate::before_answer() {
  is_busy_ = true;
  make_dirty();
}

void SyncGate::make_dirty() {
  if (is_stopping_) return;
  device_->make_dirty();
  if (!std::exchange(is_cleaning_, true)) tasks_.spawn(clean_when_durable());
}

Task<void> SyncGate::answer_write() {
  const uint64_t write = device_->waiting_write();
  // A store into a mapping sends no request. The next `sync` writes its page back, and must then find a dirty gate.
  if (wait_.backlog().has_mappings) make_dirty();
  const bool is_durable = co_await wait_.run();
  if (!is_durable) make_dirty();
  const uint64_t losses = wait_.backlog().losses;
  using enum GateDevice::Outcome;
  const bool has_lost = write == device_->waiting_write() && losses != std::exchange(losses_reported_, losses);
  device_->answer_write(write, has_lost ? kLost : is_durable ? kDurable : kNotYet);
}

// A dirty gate would block `sync` for the whole machine if this process were stopped or frozen.
Task<void> SyncGate::clean_when_durable() {
  while (device_->is_dirty() && !is_stopping_) {
    (void)co_await tasks_.sleep_for(kCleanGateEvery);
    if (std::exchange(is_busy_, false) || device_->waiting_write() != 0) continue;
    const FileSystem::Backlog backlog = wait_.backlog();
    if (backlog.size == 0 && !backlog.has_mappings) device_->write_back();
  }
  is_cleaning_ = false;
}

Task<void> SyncGate::stop() {
  is_stopping_ = true;
  const TimePoint until = tasks_.clock().now() + kLastGateWriteWait;
  while ((device_->is_dirty() || device_->waiting_write() != 0) && tasks_.clock().now() < until) {
    device_->write_back();
    (void)co_await tasks_.sleep_for(std::chrono::milliseconds(1));
  }
  co_await tasks_.stop();
}

}  // namespace cairn
