// How functions in fs/admin report their progress. They print nothing themselves.
#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <utility>

namespace cairn {

// Receives a line about one step, such as "starting master". Must not be null.
using ReportStep = std::function<void(const std::string& line)>;

// Receives a line that replaces the previous one; an empty line erases it. May be null, and may be called from several
// threads in parallel.
using ShowProgress = std::function<void(std::string_view line)>;

// Shows a line that changes as work proceeds, and erases it at the end. Not thread-safe.
class ProgressLine {
 public:
  explicit ProgressLine(ShowProgress show) : show_(std::move(show)) {}
  ProgressLine(const ProgressLine&) = delete;
  ProgressLine& operator=(const ProgressLine&) = delete;
  ~ProgressLine() { erase(); }

  void show(std::string_view text) {
    if (!show_) return;
    show_(text);
    shown_ = true;
  }
  void erase() {
    if (std::exchange(shown_, false)) show_("");
  }

 private:
  ShowProgress show_;
  bool shown_ = false;
};

}  // namespace cairn
