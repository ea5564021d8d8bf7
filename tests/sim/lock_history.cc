#include "tests/sim/lock_history.h"

#include <algorithm>
#include <fmt/format.h>

namespace cairn {

namespace {
using namespace std::chrono_literals;
constexpr Duration kPutBackWithin = 5s;   // a lock that was set after its call was interrupted
constexpr Duration kUnknownWithin = 60s;  // a call whose result is unknown
constexpr Duration kReleasedWithin = 5s;  // after close() has returned
constexpr Duration kSessionEnds = 25s;    // of a dead mount: its timeout, an election, and repeated lock requests
constexpr uint32_t kErrorsOfAFile = 2;

bool excludes(LockHistory::Mode a, LockHistory::Mode b) {
  constexpr auto kNone = LockHistory::Mode::kNone;
  constexpr auto kExclusive = LockHistory::Mode::kExclusive;
  return a != kNone && b != kNone && (a == kExclusive || b == kExclusive);
}

double in_seconds(TimePoint time) {
  return time == kNever ? -1 : std::chrono::duration<double>(time.time_since_epoch()).count();
}
}  // namespace

template <class Step>
void LockHistory::each_cell(const Wanted& wanted, Step step) {
  for (uint64_t cell = wanted.first; cell <= wanted.last; ++cell)
    step(held_[{wanted.inode, wanted.flock, cell}]);
}

template <class Step>
void LockHistory::each(Step step) {
  for (auto& [cell, all] : held_) {
    for (Held& held : all)
      step(cell, held);
  }
}

LockHistory::Attempt LockHistory::begin(const Wanted& wanted, TimePoint now, bool doubtful) {
  Attempt attempt = next_++;
  attempts_[attempt] = {.wanted = wanted, .begin = now, .blocked = now, .doubtful = doubtful};
  if (!wanted.looks) sets(attempt);
  if (doubtful) errors_[wanted.file] = kErrorsOfAFile;
  return attempt;
}

// From here on, the owner may have the range, and no longer certainly has the locks that the new one replaces.
void LockHistory::sets(Attempt attempt) {
  const One& one = attempts_.at(attempt);
  const Wanted& wanted = one.wanted;
  each_cell(wanted, [&](std::vector<Held>& cell) {
    for (Held& held : cell) {
      if (held.owner != wanted.owner || held.given_up != kNever) continue;
      bool stays = held.mode == wanted.mode || (!wanted.flock && wanted.mode == Mode::kExclusive);
      if (stays) continue;
      held.given_up = one.begin;
      held.ended_by = attempt;
    }
    if (wanted.mode == Mode::kNone) return;
    cell.push_back({.owner = wanted.owner,
                    .file = wanted.file,
                    .mount = wanted.mount,
                    .mode = wanted.mode,
                    .by = attempt,
                    .asked = one.begin,
                    .doubtful = one.doubtful});
  });
}

std::string LockHistory::describe(const Wanted& wanted) const {
  std::string text;
  for (uint64_t cell = wanted.first; cell <= wanted.last; ++cell) {
    auto found = held_.find({wanted.inode, wanted.flock, cell});
    if (found == held_.end()) continue;
    for (const Held& held : found->second) {
      if (held.owner == wanted.owner || !excludes(held.mode, wanted.mode)) continue;
      text += fmt::format("; cell {} was asked for by {:x} at {:.6f}, his from {:.6f} to {:.6f}, gone at {:.6f}{}",
                          cell, held.owner, in_seconds(held.asked), in_seconds(held.had), in_seconds(held.given_up),
                          in_seconds(held.gone), held.doubtful ? ", perhaps lost" : "");
    }
  }
  return text;
}

std::string LockHistory::done(Attempt attempt, TimePoint now) {
  One& one = attempts_.at(attempt);
  one.end = now;
  const Wanted wanted = one.wanted;
  std::string wrong;
  each_cell(wanted, [&](std::vector<Held>& cell) {
    for (Held& held : cell) {
      if (held.by == attempt) {
        held.had = now;
      } else if (held.owner == wanted.owner) {
        held.given_up = std::min(held.given_up, now);
        held.gone = std::min(held.gone, now);
      } else if (excludes(held.mode, wanted.mode) && !one.doubtful) {
        if (held.sure()) wrong = "both have it";
        held.lost = held.lost || (held.doubtful && held.had != kNever && held.given_up == kNever);
      }
    }
  });
  // Another request got the lock first.
  for (auto& [other, waiting] : attempts_) {
    if (waiting.end == kNever && waiting.wanted.inode == wanted.inode) waiting.blocked = now;
  }
  return wrong.empty() ? wrong : wrong + describe(wanted);
}

// The lock was not set. Replaced locks are still held, except those of flock().
void LockHistory::give_back(Attempt attempt, TimePoint now) {
  One& one = attempts_.at(attempt);
  one.end = now;
  each_cell(one.wanted, [&](std::vector<Held>& cell) {
    for (Held& held : cell) {
      if (held.by == attempt) held.given_up = held.gone = now;
      if (held.ended_by != attempt) continue;
      if (one.wanted.flock) {
        held.gone = now;
      } else {
        held.given_up = kNever;
        held.ended_by = 0;
      }
    }
  });
}

std::string LockHistory::refused(Attempt attempt, TimePoint now) {
  const One& one = attempts_.at(attempt);
  std::string wrong;
  if (in_the_way(one.wanted, one.begin, now).empty()) wrong = "no lock can be in its way" + describe(one.wanted);
  give_back(attempt, now);
  return wrong;
}

std::string LockHistory::deadlocked(Attempt attempt, TimePoint now) {
  const One& one = attempts_.at(attempt);
  std::vector<const One*> path;
  std::string wrong;
  if (!circle(one, one.wanted.owner, one.begin, now, path, false))
    wrong = "no owner that it waits for can be waiting for it" + describe(one.wanted);
  give_back(attempt, now);
  return wrong;
}

std::string LockHistory::nobody_there(Attempt attempt, TimePoint now) {
  One& one = attempts_.at(attempt);
  one.end = now;
  for (const Held* held : in_the_way(one.wanted, one.begin, now)) {
    if (held->sure() && held->had <= one.begin && !one.doubtful) return "a lock is in its way" + describe(one.wanted);
  }
  return {};
}

// The previous lock may have been replaced for a moment.
void LockHistory::interrupted(Attempt attempt, TimePoint now) {
  give_back(attempt, now);
  each_cell(attempts_.at(attempt).wanted, [&](std::vector<Held>& cell) {
    for (Held& held : cell) {
      if (held.by != attempt) continue;
      held.gone = std::max(now, slow_until_) + kPutBackWithin;
      held.released = now;
      held.lingers = Gap::kLockAfterSignal;
    }
  });
}

void LockHistory::slow_until(TimePoint now, TimePoint until) {
  slow_until_ = std::max(slow_until_, until);
  each([&](const Cell&, Held& held) {
    bool put_back = held.had == kNever && held.given_up <= now && held.gone > now;
    if (put_back) held.gone = std::max(held.gone, slow_until_ + kPutBackWithin);
  });
}

void LockHistory::failed(Attempt attempt, TimePoint now) {
  One& one = attempts_.at(attempt);
  one.end = now;
  each_cell(one.wanted, [&](std::vector<Held>& cell) {
    for (Held& held : cell) {
      if (held.by != attempt && held.ended_by != attempt) continue;
      held.given_up = std::min(held.given_up, now);
      held.gone = std::min(held.gone, now + kUnknownWithin);
    }
  });
}

// ---- conflicts and deadlocks

std::vector<const LockHistory::Held*> LockHistory::in_the_way(const Wanted& wanted, TimePoint from,
                                                              TimePoint to) const {
  std::vector<const Held*> found;
  for (uint64_t cell = wanted.first; cell <= wanted.last; ++cell) {
    auto all = held_.find({wanted.inode, wanted.flock, cell});
    if (all == held_.end()) continue;
    for (const Held& held : all->second) {
      bool other = held.owner != wanted.owner && excludes(held.mode, wanted.mode);
      if (other && held.asked <= to && held.gone >= from) found.push_back(&held);
    }
  }
  return found;
}

std::optional<Gap> LockHistory::lingering(const Wanted& wanted, TimePoint begin, TimePoint now, bool alone) const {
  std::optional<Gap> gap;
  for (const Held* held : in_the_way(wanted, begin, now)) {
    const bool lingers = held->released <= begin && !held->doubtful && !held->dead;
    if (lingers) gap = held->lingers;
    if (!lingers && alone) return std::nullopt;
  }
  return gap;
}

// Returns whether `one` is part of a cycle: it waits for a lock whose owner waits for another one, and so on, until
// `self`, all at one moment between `from` and `to`. `surely`: count only locks that are certainly held.
bool LockHistory::circle(const One& one, uint64_t self, TimePoint from, TimePoint to, std::vector<const One*>& path,
                         bool surely) const {
  path.push_back(&one);
  bool found = false;
  for (const Held* held : in_the_way(one.wanted, from, to)) {
    TimePoint begin = std::max(from, surely ? held->had : held->asked);
    TimePoint end = std::min(to, surely ? held->given_up : held->gone);
    if (begin > end || (surely && !held->sure())) continue;
    if (held->owner == self) found = true;
    for (const auto& [attempt, other] : attempts_) {
      if (found) break;
      if (other.wanted.owner != held->owner || !other.wanted.waits || other.wanted.flock) continue;
      TimePoint first = std::max(begin, other.begin);
      TimePoint last = std::min(end, surely || other.end == kNever ? other.end : other.end + other.unheard);
      if (first > last || std::ranges::find(path, &other) != path.end()) continue;
      found = circle(other, self, first, last, path, surely);
    }
    if (found) break;
  }
  path.pop_back();
  return found;
}

std::string LockHistory::watch(TimePoint now, Duration free, Duration longest_circle) {
  for (auto& [attempt, one] : attempts_) {
    if (one.end != kNever || !one.wanted.waits) continue;
    auto others = in_the_way(one.wanted, now, now);
    // Other owners that are also only waiting will continue to wait, or get the lock. A new master sets no lock before
    // all sessions have reported theirs, or have ended.
    bool blocked =
        one.doubtful || now < slow_until_ ||
        std::ranges::any_of(others, [](const Held* held) { return held->had != kNever || held->given_up != kNever; });
    if (blocked) one.blocked = now;
    if (now - one.blocked > free)
      return fmt::format("the lock has been free for {} s", (now - one.blocked) / 1s) + describe(one.wanted);
    std::vector<const One*> path;
    if (one.wanted.flock || one.doubtful || now < after_outage_ ||
        !circle(one, one.wanted.owner, now, now, path, true)) {
      one.in_a_circle = kNever;
    } else if (one.in_a_circle == kNever) {
      one.in_a_circle = now;
    } else if (now - one.in_a_circle > longest_circle) {
      return "it is in a deadlock that is not reported" + describe(one.wanted);
    }
  }
  return {};
}

// ---- closed files and ended sessions

void LockHistory::closing(uint64_t inode, uint64_t file, uint64_t process, TimePoint now) {
  each([&](const Cell& cell, Held& held) {
    if (std::get<0>(cell) != inode || (held.file != file && held.owner != process)) return;
    held.given_up = std::min(held.given_up, now);
  });
}

void LockHistory::closed(uint64_t inode, uint64_t file, uint64_t process, TimePoint now, bool has_flushed) {
  each([&](const Cell& cell, Held& held) {
    if (std::get<0>(cell) != inode || (held.file != file && held.owner != process)) return;
    // An isolated mount cannot report the close: the masters keep its locks until its session ends.
    const TimePoint told = held.doubtful ? std::max(now, slow_until_) : std::max(now, after_outage_);
    const bool is_awaited = has_flushed && held.owner == process && !held.doubtful;
    held.gone = std::min(held.gone, is_awaited ? told : told + kReleasedWithin);
    if (is_awaited || held.released != kNever) return;
    held.released = now;
    held.lingers = held.owner == file ? Gap::kLockAfterClose : Gap::kIgnoredClose;
  });
}

void LockHistory::doubt(size_t mount, TimePoint now, TimePoint well) {
  each([&](const Cell&, Held& held) {
    if (held.mount != mount) return;
    held.doubtful = true;
    if (held.gone != kNever && held.gone > now) held.gone = std::max(held.gone, well + kReleasedWithin);
    errors_[held.file] = kErrorsOfAFile;
  });
  for (auto& [attempt, one] : attempts_)
    one.doubtful = one.doubtful || one.wanted.mount == mount;
  slow_until(now, well);
}

void LockHistory::killed(size_t mount, TimePoint now) {
  slow_until(now, now + kSessionEnds);
  each([&](const Cell&, Held& held) {
    if (held.mount != mount || held.gone <= now) return;
    held.dead = true;
    held.given_up = std::min(held.given_up, now);
    held.gone = now + kSessionEnds;
  });
  for (auto& [attempt, one] : attempts_) {
    if (one.wanted.mount != mount || one.end <= now) continue;
    one.end = now;
    one.unheard = kSessionEnds;
  }
}

void LockHistory::masters_changed(TimePoint now) {
  if (slow_until_ > now) slow_until(now, now + kSessionEnds);
  each([&](const Cell&, Held& held) {
    if (held.dead && held.gone > now) held.gone = now + kSessionEnds;
  });
}

void LockHistory::outage(TimePoint now, TimePoint end) {
  after_outage_ = end + kSessionEnds;
  slow_until(now, after_outage_);
  each([&](const Cell&, Held& held) {
    if (held.gone > now) held.gone = std::max(held.gone, after_outage_);
  });
}

bool LockHistory::told(uint64_t file) {
  each([&](const Cell&, Held& held) { held.told = held.told || (held.file == file && held.doubtful); });
  auto found = errors_.find(file);
  if (found == errors_.end()) return false;
  if (--found->second == 0) errors_.erase(found);
  return true;
}

std::string LockHistory::told_nothing(uint64_t file, TimePoint begin) {
  std::string wrong;
  each([&](const Cell& cell, Held& held) {
    if (held.file != file || !held.doubtful || held.told || held.given_up < begin || held.had > begin) return;
    auto well = well_.find(held.mount);
    if (well == well_.end() || well->second > begin) return;
    if (held.lost)
      wrong = fmt::format("no error reported the loss of a lock to another owner, cell {}", std::get<2>(cell));
    held.doubtful = false;  // it is still held
  });
  return wrong;
}

void LockHistory::forget_before(TimePoint horizon) {
  for (auto& [cell, all] : held_)
    std::erase_if(all, [&](const Held& held) { return held.gone < horizon; });
  std::erase_if(held_, [](const auto& item) { return item.second.empty(); });
  std::erase_if(attempts_, [&](const auto& item) { return item.second.end < horizon - item.second.unheard; });
}

bool LockHistory::any(uint64_t inode) const {
  auto found = held_.lower_bound({inode, false, 0});
  return found != held_.end() && std::get<0>(found->first) == inode;
}

}  // namespace cairn
