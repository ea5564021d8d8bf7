#include "fs/cli/output.h"

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <fmt/core.h>
#include <unistd.h>

#include "common/base/error_words.h"
#include "fs/admin/json/json_text.h"

namespace cairn {

namespace {

size_t visible_width(std::string_view text) {
  size_t width = 0;
  bool escape = false;
  for (char c : text) {
    if (c == '\033') escape = true;
    if (!escape && (static_cast<unsigned char>(c) & 0xc0) != 0x80) ++width;  // UTF-8 continuation bytes have no width
    if (escape && c == 'm') escape = false;
  }
  return width;
}

bool is_number(std::string_view text) {
  return !text.empty() && text.front() >= '0' && text.front() <= '9' &&
         text.find_first_of(":.-/") == std::string_view::npos;
}

}  // namespace

Text in_colour(std::string_view text, Colour colour) {
  static const bool colours_on = ::isatty(STDOUT_FILENO) == 1 && std::getenv("NO_COLOR") == nullptr;
  Text out(text);
  if (!colours_on || colour == Colour::kPlain) return out;
  const char* code = colour == Colour::kGood ? "32" : colour == Colour::kWarning ? "33" : "31";
  out.shown_ = fmt::format("\033[{}m{}\033[0m", code, out.shown_);
  return out;
}

void print_json(boost::json::value document) {
  const std::string line = json_text(std::move(document)) + '\n';
  std::fwrite(line.data(), 1, line.size(), stdout);
}

std::vector<std::string> TextTable::lines() const {
  std::vector<std::string> lines;
  std::vector<size_t> widths;
  for (const auto& row : rows_) {
    widths.resize(std::max(widths.size(), row.size()));
    for (size_t i = 0; i < row.size(); ++i)
      widths[i] = std::max(widths[i], visible_width(row[i].shown()));
  }
  for (const auto& row : rows_) {
    std::string line;
    for (size_t i = 0; i < row.size(); ++i) {
      const std::string& cell = row[i].shown();
      std::string pad(widths[i] - visible_width(cell), ' ');
      if (i > 0) line += "  ";
      line += is_number(cell) ? pad + cell : cell + pad;
    }
    line.erase(line.find_last_not_of(' ') + 1);
    lines.push_back(std::move(line));
  }
  return lines;
}

void TextTable::print() const {
  for (const std::string& line : lines())
    std::puts(line.c_str());
}

const char* resting_note(bool rests) {
  return rests ? " (this rests until the mirror is promoted)" : "";
}

std::string counted(uint64_t count, std::string_view one, std::string_view many) {
  return fmt::format("{} {}", count, count == 1 ? one : many);
}

void show_progress(std::string_view line) {
  if (::isatty(STDERR_FILENO) != 1) return;
  if (line.empty()) {
    std::fputs("\r\033[K", stderr);
    return;
  }
  // Line wrapping is off meanwhile: a wrapped line could not be overwritten.
  std::fprintf(stderr, "\r\033[K\033[?7l%s\033[?7h", printable(line).c_str());
}

void say(const std::string& line) {
  print_line("cairn: {}", line);
  std::fflush(stdout);
}

int complain(std::string_view what, int status) {
  std::fprintf(stderr, "cairn: %s\n", printable(what).c_str());
  return status;
}

int complain(std::string_view what, const Error& error, int status) {
  return complain(fmt::format("{}: {}", what, reason_of(error)), status);
}

int complain_about(std::string_view command, std::string_view path, const Error& error) {
  const bool named =
      error.context.starts_with(fmt::format("{}:", path)) || error.context.starts_with(fmt::format("{} is ", path));
  return complain(named || path.empty() ? std::string(command) : fmt::format("{} {}", command, path), error);
}

}  // namespace cairn
