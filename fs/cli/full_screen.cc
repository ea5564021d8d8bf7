#include "fs/cli/full_screen.h"

#include <algorithm>
#include <array>
#include <cstdio>
#include <cstdlib>
#include <string_view>
#include <sys/ioctl.h>
#include <unistd.h>

#include "fs/cli/interrupts.h"

namespace cairn {

namespace {

void write_to_screen(const std::string& text) {
  std::fwrite(text.data(), 1, text.size(), stdout);
  std::fflush(stdout);
}

}  // namespace

bool FullScreen::is_possible() {
  const char* terminal = std::getenv("TERM");
  return ::isatty(STDIN_FILENO) == 1 && ::isatty(STDOUT_FILENO) == 1 &&
         (terminal == nullptr || std::string_view(terminal) != "dumb");
}

FullScreen::FullScreen() {
  ::tcgetattr(STDIN_FILENO, &before_);
  termios raw = before_;
  raw.c_lflag &= ~static_cast<tcflag_t>(ICANON | ECHO | ISIG);
  raw.c_cc[VMIN] = 1;
  ::tcsetattr(STDIN_FILENO, TCSANOW, &raw);
  write_to_screen("\033[?1049h\033[?25l\033[?7l");  // the other screen, no cursor, no line wrapping
}

FullScreen::~FullScreen() {
  write_to_screen("\033[?7h\033[?25h\033[?1049l");
  ::tcsetattr(STDIN_FILENO, TCSANOW, &before_);
}

void FullScreen::show(const std::vector<std::string>& lines) {
  winsize size{};
  const size_t rows = ::ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_row > 0 ? size.ws_row : 24;
  std::string text = "\033[H";
  for (size_t i = 0; i < std::min(rows, lines.size()); ++i)
    text += (i == 0 ? "\033[K" : "\n\033[K") + lines[i];
  write_to_screen(text + "\033[J");
}

std::optional<char> FullScreen::key(Duration time) {
  if (!wait_for_input(STDIN_FILENO, time)) return std::nullopt;
  std::array<char, 16> bytes{};
  const ssize_t count = ::read(STDIN_FILENO, bytes.data(), bytes.size());
  const std::string_view typed(bytes.data(), static_cast<size_t>(std::max<ssize_t>(count, 0)));
  if (typed.empty() || typed.front() == '\003' || typed.front() == '\004') return 'q';
  if (typed.starts_with("\033[C")) return '>';
  if (typed.starts_with("\033[D")) return '<';
  return typed.front();
}

}  // namespace cairn
