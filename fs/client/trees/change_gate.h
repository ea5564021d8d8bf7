// ChangeGate: holds back the changes that this mount makes without asking the masters, while it is frozen for a
// snapshot or returns its escrow.
//
// Event-loop thread only.
#pragma once

#include <utility>

#include "common/runtime/sync.h"
#include "common/runtime/world.h"
#include "fs/client/data/patience.h"

namespace cairn {

class ChangeGate {
 public:
  ChangeGate(World& world, Patience& patience)
      : clock_(world.clock()), patience_(patience), causes_(world.executor().causes()), changed_(world.executor()) {}

  // ---- for changes
  // `urgent`: a recall waits for it. Such changes pass until the gate is sealed.
  bool is_open(bool urgent = false) const { return urgent ? sealed_ == 0 : closed_ == 0; }
  // kIo at the deadline.
  Task<Result<void>> wait_open(Deadline deadline, bool urgent = false) {
    while (!is_open(urgent)) {
      const NamedWait wait(causes_, clock_);
      Result<void> waited = co_await patience_.wait(changed_, deadline);
      wait.end(WaitKind::kFreeze);
      if (!waited) co_return Error(ErrorCode::kIo, "the masters did not thaw this mount in time");
    }
    co_return Result<void>();
  }
  // A change that is under way. Create it while the gate is open.
  class Inside {
   public:
    explicit Inside(ChangeGate& gate) : gate_(gate) { ++gate_.inside_; }
    // A copy continues the same change, so the gate may be closed.
    Inside(const Inside& other) : Inside(other.gate_) {}
    ~Inside() {
      if (--gate_.inside_ == 0 && gate_.closed_ > 0) gate_.changed_.notify_all();
    }
    Inside& operator=(const Inside&) = delete;

   private:
    ChangeGate& gate_;
  };

  // ---- for those who close it
  // The gate is closed while one of these exists.
  class Closed {
   public:
    explicit Closed(ChangeGate& gate) : gate_(gate) { ++gate_.closed_; }
    ~Closed() {
      --gate_.closed_;
      if (seals_) --gate_.sealed_;
      gate_.changed_.notify_all();
    }
    Closed(const Closed&) = delete;
    Closed& operator=(const Closed&) = delete;
    void seal() {
      if (!std::exchange(seals_, true)) ++gate_.sealed_;
    }

   private:
    ChangeGate& gate_;
    bool seals_ = false;
  };
  bool is_empty() const { return inside_ == 0; }
  Task<Result<void>> wait_empty(Deadline deadline) {
    while (!is_empty()) {
      Result<void> waited = co_await patience_.wait(changed_, deadline);
      if (!waited) co_return Error(ErrorCode::kTimeout, "a write does not end");
    }
    co_return Result<void>();
  }

 private:
  const Clock& clock_;
  Patience& patience_;
  Causes& causes_;
  uint32_t inside_ = 0, closed_ = 0, sealed_ = 0;
  Condition changed_;
};

}  // namespace cairn
