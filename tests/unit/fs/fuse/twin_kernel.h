// TwinKernel records notifications as text, and lets a test hold them back.
#pragma once

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "fs/fuse/caches/notifier.h"

namespace cairn {

using Calls = std::vector<std::string>;

class TwinKernel : public KernelNotifications {
 public:
  explicit TwinKernel(Executor& executor) : go_(executor) {}

  Task<int> notify(Notification what, std::shared_ptr<std::atomic<bool>> begun) override {
    *begun = true;
    std::string call = text_of(what);
    calls_.push_back(call);
    most_ = std::max(most_, ++inside_[what.inode.value]);
    uint64_t before = let_go_;
    while (let_go_ == before && holds(call))
      co_await go_.wait();
    --inside_[what.inode.value];
    co_return answer_;
  }

  // Notifications that begin with one of `calls` wait until let_go().
  void hold(Calls calls) { held_ = std::move(calls); }
  void let_go() {
    held_.clear();
    ++let_go_;
    go_.notify_all();
  }
  void answer(int value) { answer_ = value; }
  void can_expire(bool can) { expires_ = can; }
  bool expires_names() const override { return expires_; }
  const std::vector<std::string>& calls() const { return calls_; }
  size_t count(const std::string& call) const { return static_cast<size_t>(std::ranges::count(calls_, call)); }
  void forget_calls() { calls_.clear(); }
  int most_at_once() const { return most_; }

 private:
  static std::string text_of(const Notification& what) {
    std::string end = what.size == 0 ? "end" : std::to_string(what.offset + what.size);
    switch (what.kind) {
      case Notification::Kind::kAttributes:
        return "attributes " + to_string(what.inode);
      case Notification::Kind::kPages:
        return "pages " + to_string(what.inode) + " " + std::to_string(what.offset) + ".." + end;
      case Notification::Kind::kEntry:
        return (what.expire ? "expire " : "entry ") + to_string(what.inode) + " " + what.name;
      case Notification::Kind::kSize:
        return "size " + to_string(what.inode) + " " + std::to_string(what.size);
      case Notification::Kind::kInodes:
        return "inodes " + std::to_string(what.inodes.size());
    }
    return "unknown";
  }

  bool holds(const std::string& call) const {
    return std::ranges::any_of(held_, [&](const std::string& start) { return call.starts_with(start); });
  }

  std::vector<std::string> calls_;
  std::map<uint64_t, int> inside_;
  int most_ = 0;
  Calls held_;
  uint64_t let_go_ = 0;
  int answer_ = 0;
  bool expires_ = true;
  Condition go_;
};

}  // namespace cairn
