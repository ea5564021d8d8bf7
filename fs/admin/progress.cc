#include "fs/admin/progress.h"

#include <algorithm>
#include <fmt/core.h>

#include "common/base/quantity.h"

namespace cairn {

namespace {

constexpr Duration kProgressAfter = 500ms;
constexpr Duration kProgressEvery = 100ms;
constexpr size_t kProgressBarWidth = 24;

std::string amount_text(uint64_t amount, Progress::Unit unit) {
  return unit == Progress::Unit::kBytes ? human_bytes(amount) : std::to_string(amount);
}

// Rounds up.
std::string seconds_text(double seconds) {
  return rough_duration_text((static_cast<uint64_t>(std::min(seconds, 1e9)) + 1) * 1000);
}

}  // namespace

std::string progress_text(const Progress& progress, Duration took, uint64_t done_before) {
  const auto [what, done, known_total, unit] = progress;
  const double seconds = std::chrono::duration<double>(took).count();
  if (known_total == 0) return fmt::format("{}: {} in {}", what, amount_text(done, unit), seconds_text(seconds));
  const uint64_t total = std::max(known_total, done);
  const double part = static_cast<double>(done) / static_cast<double>(total);
  std::string text =
      fmt::format("{} [{:<{}}] {:.0f} %", what, std::string(static_cast<size_t>(part * kProgressBarWidth), '#'),
                  kProgressBarWidth, part * 100);
  if (unit != Progress::Unit::kPercent)
    text += fmt::format(", {} of {}", amount_text(done, unit), amount_text(total, unit));
  if (done <= done_before) return text;
  const double left = seconds * static_cast<double>(total - done) / static_cast<double>(done - done_before);
  return fmt::format("{}, {} left", text, seconds_text(left));
}

void ProgressLine::update(const Progress& progress, TimePoint now) {
  if (!show_) return;
  if (step_.empty()) next_ = now + kProgressAfter;
  if (step_ != progress.what) {
    step_ = progress.what;
    began_ = now;
    done_before_ = progress.done;
  }
  if (now < next_) return;
  next_ = now + kProgressEvery;
  show(progress_text(progress, now - began_, done_before_));
}

void ProgressLine::show(std::string_view text) {
  if (!show_) return;
  show_(text);
  shown_ = true;
}

void ProgressLine::erase() {
  if (std::exchange(shown_, false)) show_("");
}

}  // namespace cairn
