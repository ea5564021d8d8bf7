// StallWatch: notices that this master does not keep up with the log. It only compares indexes, so the cause does not
// matter: a full or hung disk, a state machine that hangs, a log that the leader does not repair, or a checkpoint that
// is being fetched. Pure: time arrives as an argument.
#pragma once

#include <chrono>
#include <optional>

#include "common/runtime/clock.h"
#include "master/consensus/engine.h"

namespace cairn {

class StallWatch {
 public:
  static constexpr Duration kLimit = std::chrono::seconds(5);

  explicit StallWatch(LogIndex applied) : applied_(applied) {}

  // This master has to apply the entries up to `index`. A later leader may lower it.
  void expect(LogIndex index, TimePoint now) {
    if (applied_ >= expected_) since_ = now;
    expected_ = index;
    if (!first_ || index < *first_) first_ = index;
  }
  void on_applied(LogIndex index, TimePoint now) {
    applied_ = index;
    since_ = now;
  }

  // True after a start until the first expected entry is applied, and whenever entries wait and none was applied for
  // kLimit.
  bool is_stalled(TimePoint now) const { return !first_ || applied_ < *first_ || hangs(now); }
  bool hangs(TimePoint now) const { return applied_ < expected_ && now - since_ >= kLimit; }

 private:
  LogIndex applied_;
  LogIndex expected_ = 0;
  std::optional<LogIndex> first_;
  TimePoint since_{};  // of the last progress, or since entries are waiting
};

}  // namespace cairn
