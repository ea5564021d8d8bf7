// FullScreen takes over the terminal, as `top` does, and restores it at its end.
#pragma once

#include <optional>
#include <string>
#include <termios.h>
#include <vector>

#include "common/runtime/clock.h"

namespace cairn {

class FullScreen {
 public:
  // Whether standard input and output are a terminal that can do it.
  static bool is_possible();
  FullScreen();
  ~FullScreen();
  FullScreen(const FullScreen&) = delete;
  FullScreen& operator=(const FullScreen&) = delete;

  // The lines must be safe for a terminal (Text::shown()). Those that do not fit are cut off.
  static void show(const std::vector<std::string>& lines);
  // None after this time. The end of the input and Ctrl-C count as 'q', and the arrows as '<' and '>'.
  static std::optional<char> key(Duration time);

 private:
  termios before_{};
};

}  // namespace cairn
