// RateBucket meters bytes or changes against one limit. A call may begin while the bucket has no debt, and is charged
// in full then. So a call of any size can pass, and the following ones wait for it.
//
// Pure: time arrives as an argument.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <utility>

#include "common/runtime/clock.h"

namespace cairn {

class RateBucket {
 public:
  // After a pause, a program may use the allowance of this time at full speed.
  static constexpr Duration kBurst = std::chrono::milliseconds(500);
  // Calls that cannot wait add to the debt. Without a bound, they could hold up the other calls for hours.
  static constexpr Duration kDebtMax = std::chrono::seconds(60);

  bool is_limited() const { return per_second_ != 0; }
  uint64_t per_second() const { return per_second_; }
  bool has_debt(TimePoint now) const { return paid_at_ > now; }

  // 0: no limit. The debt is paid at the new rate.
  void set_rate(uint64_t per_second, TimePoint now) {
    if (per_second == per_second_) return;
    const double owed = has_debt(now) ? Seconds(paid_at_ - now).count() * static_cast<double>(per_second_) : 0;
    per_second_ = per_second;
    paid_at_ = std::min(paid_at_, now);
    add(owed, now);
  }
  void charge(uint64_t amount, TimePoint now) { add(static_cast<double>(amount) + std::exchange(deferred_, 0), now); }
  // For a call that has not waited for its turn. The debt grows only when the next waiting call has passed, because a
  // stream of such calls would otherwise hold that one up forever.
  void charge_out_of_turn(uint64_t amount, TimePoint now) {
    deferred_ += static_cast<double>(amount);
    if (waiting == 0) charge(0, now);
  }

  // The calls that wait for it. New calls must not overtake them.
  uint32_t waiting = 0;

 private:
  using Seconds = std::chrono::duration<double>;

  void add(double amount, TimePoint now) {
    if (!is_limited()) return;
    const Seconds time = std::min<Seconds>(Seconds(amount / static_cast<double>(per_second_)), kBurst + kDebtMax);
    paid_at_ = std::min(std::max(paid_at_, now - kBurst) + std::chrono::round<Duration>(time), now + kDebtMax);
  }

  uint64_t per_second_ = 0;
  double deferred_ = 0;
  TimePoint paid_at_ = TimePoint::min();
};

}  // namespace cairn
