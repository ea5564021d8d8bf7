// Output for users and scripts. Text from outside (file names, hosts, messages of servers) is printed through Text,
// which escapes control characters. Otherwise a name could change colors, move the cursor or forge output.
#pragma once

#include <cstdint>
#include <cstdio>
#include <fmt/core.h>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include <boost/json.hpp>

#include "common/base/error.h"
#include "common/base/printable.h"
#include "common/base/quantity.h"
#include "fs/cli/exit_status.h"

namespace cairn {

enum class Colour { kPlain, kGood, kWarning, kBad };

// A string that is safe for the terminal. Only in_colour() adds escape sequences.
class Text {
 public:
  Text() = default;
  Text(std::string_view text) : shown_(printable(text)) {}
  Text(const std::string& text) : Text(std::string_view(text)) {}
  Text(const char* text) : Text(std::string_view(text)) {}

  Text& operator+=(const Text& more) {
    shown_ += more.shown_;
    return *this;
  }
  const std::string& shown() const { return shown_; }

 private:
  friend Text in_colour(std::string_view text, Colour colour);

  std::string shown_;
};

// Adds no color if standard output is not a terminal, or if NO_COLOR is set.
Text in_colour(std::string_view text, Colour colour);

template <class T>
decltype(auto) shown(const T& value) {
  if constexpr (std::is_same_v<T, Text>) {
    return (value.shown());
  } else if constexpr (std::is_convertible_v<const T&, std::string_view>) {
    return printable(value);
  } else {
    return (value);
  }
}

// Formats like fmt::format(), and prints a line on standard output.
template <class... Args>
void print_line(fmt::format_string<decltype(shown(std::declval<const Args&>()))...> format, const Args&... args) {
  const std::string line = fmt::format(format, shown(args)...) + '\n';
  std::fwrite(line.data(), 1, line.size(), stdout);
}

// Prints json_text() as a line.
void print_json(boost::json::value document);

// Aligns columns. Numbers (cells that begin with a digit) are aligned to the right. Colors do not count as width.
class TextTable {
 public:
  explicit TextTable(const std::vector<std::string>& head) : rows_{{head.begin(), head.end()}} {}
  void add(std::vector<Text> cells) { rows_.push_back(std::move(cells)); }
  std::vector<std::string> lines() const;
  void print() const;

 private:
  std::vector<std::vector<Text>> rows_;
};

// "1 file", "2 files".
std::string counted(uint64_t count, std::string_view one, std::string_view many);
// Follows a setting of a directory. Empty unless that is in a mirror.
const char* resting_note(bool rests);

// A ShowProgress (fs/admin/progress.h) for standard error. Shows nothing unless that is a terminal.
void show_progress(std::string_view line);
// Prints "cairn: LINE" on standard output immediately.
void say(const std::string& line);

// Prints "cairn: what: why" on standard error. Returns `status`.
int complain(std::string_view what, const Error& error, int status = kExitFailed);
int complain(std::string_view what, int status = kExitFailed);
// Prints "cairn: command path: why", and leaves out the path if the error begins with it.
int complain_about(std::string_view command, std::string_view path, const Error& error);

}  // namespace cairn
