#include "tests/sim/kernel_history.h"

#include <algorithm>
#include <cstring>
#include <fmt/format.h>

namespace cairn {

namespace {
constexpr TimePoint kAlways{};

char filler(uint64_t write, uint64_t cell) {
  return static_cast<char>('a' + (write * 31 + cell * 7) % 26);
}
}  // namespace

std::string cells_of(uint64_t write, uint64_t offset, uint64_t bytes) {
  std::string out(bytes, '\0');
  if (write == 0) return out;
  for (uint64_t at = 0; at < bytes; at += kCellBytes) {
    const uint64_t cell = write >= kAppended ? 0 : (offset + at) / kCellBytes;
    std::fill_n(out.begin() + static_cast<ptrdiff_t>(at), kCellBytes, filler(write, cell));
    std::memcpy(out.data() + at, &write, sizeof write);
    std::memcpy(out.data() + at + sizeof write, &cell, sizeof cell);
  }
  return out;
}

std::optional<uint64_t> write_of(std::string_view cell, uint64_t offset) {
  uint64_t write = 0;
  std::memcpy(&write, cell.data(), sizeof write);
  if (cell != cells_of(write, offset, kCellBytes)) return std::nullopt;
  return write;
}

Register::Register(uint64_t value) {
  changes_[0] = {.value = value, .began = kAlways, .ended = kAlways, .sure = true};
}

Register::Change Register::begin(uint64_t value, TimePoint now, std::vector<uint64_t> on_the_way) {
  changes_[next_] = {.value = value, .began = now, .on_the_way = std::move(on_the_way)};
  return next_++;
}

Register::Change Register::begin_growth(uint64_t value, TimePoint now, std::vector<uint64_t> on_the_way) {
  const Change change = begin(value, now, std::move(on_the_way));
  changes_[change].grows = is_size_ = true;
  return change;
}

Register::Change Register::begin_return(uint64_t value, TimePoint now) {
  const Change change = begin(value, now);
  changes_[change].returns = true;
  return change;
}

void Register::acknowledge(Change change, TimePoint now) {
  One& one = changes_.at(change);
  one.ended = std::min(one.ended, now);
  one.sure = true;
}

void Register::acknowledge(Change change, TimePoint now, uint64_t value) {
  changes_.at(change).value = value;
  acknowledge(change, now);
}

void Register::refuse(Change change) {
  changes_.erase(change);
}

void Register::unsure(Change change, TimePoint until) {
  auto found = changes_.find(change);
  if (found != changes_.end()) found->second.ended = std::min(found->second.ended, until);
}

void Register::doubt(Change change) {
  auto found = changes_.find(change);
  if (found != changes_.end()) found->second.sure = false;
}

std::vector<uint64_t> Register::possible(TimePoint now) const {
  std::vector<uint64_t> values;
  for (const One* one : not_replaced(now)) {
    if (std::ranges::find(values, one->value) == values.end()) values.push_back(one->value);
  }
  return values;
}

void Register::seen(TimePoint begin, TimePoint end, uint64_t value) {
  for (const auto& [number, one] : changes_) {
    // The caller may see its own change before others do.
    if (one.value == value && one.ended >= begin) return;
  }
  const auto is_excluded = [&](const One* one) { return one->value != value && one->ended < begin; };
  if (std::ranges::any_of(not_replaced(end), is_excluded))
    changes_[next_++] = {.value = value, .began = begin, .ended = end, .sure = true};
}

// Changes that ended before the result were overwritten at `time`.
TimePoint Register::overwritten_until(TimePoint time) const {
  TimePoint until = kAlways;
  for (const auto& [number, one] : changes_) {
    if (one.sure && !one.grows && one.ended <= time && one.began > until) until = one.began;
  }
  return until;
}

// Whether a larger size was acknowledged by `time`, and no truncation can have come between that change and `one`.
bool Register::outgrown(const One& one, TimePoint time) const {
  for (const auto& [number, larger] : changes_) {
    if (!(one.grows || larger.grows) || !larger.sure || larger.value <= one.value || larger.ended > time) continue;
    const auto may_be_between = [&](const auto& item) {
      const One& cut = item.second;
      return !cut.grows && cut.value <= one.value && cut.ended >= larger.began && cut.began <= one.ended;
    };
    if (std::ranges::none_of(changes_, may_be_between)) return true;
  }
  return false;
}

std::vector<const Register::One*> Register::not_replaced(TimePoint time) const {
  const TimePoint since = overwritten_until(time);
  std::vector<const One*> left;
  for (const auto& [number, one] : changes_) {
    if (one.ended >= since && !(is_size_ && outgrown(one, time))) left.push_back(&one);
  }
  return left;
}

bool Register::may_be(TimePoint begin, TimePoint end, const std::function<bool(uint64_t)>& fits, bool fresh) {
  return std::ranges::any_of(not_replaced(begin), [&](const One* one) {
    if (one->began > end) return false;
    const bool value = one->value == kUnknown ? fresh : fits(one->value);
    return value || (one->ended >= begin && std::ranges::any_of(one->on_the_way, fits));
  });
}

bool Register::may_be(TimePoint begin, TimePoint end, uint64_t value, bool fresh) {
  auto is = [value](uint64_t one) { return one == value; };
  bool may = may_be(begin, end, is, fresh);
  if (!may || !fresh) return may;
  std::vector<One*> unknown;
  for (auto& [number, one] : changes_) {
    if (one.value == kUnknown && one.began <= end) unknown.push_back(&one);
  }
  if (unknown.size() == 1) unknown.front()->value = value;
  return true;
}

bool Register::has_only_come_back(TimePoint begin, TimePoint end, uint64_t value) const {
  std::vector<const One*> reasons = not_replaced(begin);
  std::erase_if(reasons, [&](const One* one) { return one->began > end || one->value != value; });
  return !reasons.empty() && std::ranges::all_of(reasons, &One::returns);
}

std::optional<uint64_t> Register::certain() const {
  const std::vector<const One*> left = not_replaced(kNever);
  if (left.size() != 1 || !left[0]->sure || left[0]->value == kUnknown || left[0]->ended == kNever) return std::nullopt;
  return left[0]->value;
}

void Register::forget_before(TimePoint horizon) {
  if (horizon <= std::exchange(horizon_, horizon)) return;
  const TimePoint since = overwritten_until(horizon);
  std::erase_if(changes_, [&](const auto& item) {
    const One& one = item.second;
    // A truncation that was outgrown may still explain another size.
    return one.ended < since || (one.grows && one.ended < horizon && outgrown(one, horizon));
  });
}

std::string Register::describe() const {
  auto text = [](TimePoint time) {
    if (time == kNever) return std::string("...");
    return fmt::format("{:.6f}", std::chrono::duration<double>(time.time_since_epoch()).count());
  };
  std::string out;
  for (const auto& [number, one] : changes_) {
    std::string value = one.value == kUnknown ? "new" : std::to_string(one.value);
    out += fmt::format(" {}{} from {} to {};", one.sure ? "" : "perhaps ", value, text(one.began), text(one.ended));
  }
  return out;
}

Register& FileHistory::cell(uint64_t index) {
  return cells.try_emplace(index, 0).first->second;
}

}  // namespace cairn
