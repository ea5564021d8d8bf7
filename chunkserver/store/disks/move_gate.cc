#include "chunkserver/store/disks/move_gate.h"

namespace cairn {

namespace {
// Short, because a running write may wait for an earlier one that the gate holds back.
constexpr Duration kCloseWaits = std::chrono::milliseconds(100);
}  // namespace

Task<MoveGate::Ticket> MoveGate::enter(ChunkId chunk) {
  while (closed_ == chunk)
    co_await changed_.wait();
  ++running_[chunk];
  co_return Ticket(this, Leave{chunk});
}

void MoveGate::leave(ChunkId chunk) {
  auto found = running_.find(chunk);
  if (--found->second > 0) return;
  running_.erase(found);
  if (closed_ == chunk) changed_.notify_all();
}

Task<bool> MoveGate::close(ChunkId chunk) {
  closed_ = chunk;
  const TimePoint deadline = clock_.now() + kCloseWaits;
  while (running_.contains(chunk)) {
    Result<void> changed = co_await changed_.wait_until(clock_, deadline);
    if (!changed) co_return false;
  }
  co_return closed_ == chunk;
}

void MoveGate::open() {
  closed_.reset();
  changed_.notify_all();
}

}  // namespace cairn
