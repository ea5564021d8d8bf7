#include "fs/admin/mirror/unit_options.h"

#include <filesystem>
#include <fstream>
#include <map>
#include <string_view>
#include <utility>

namespace cairn {
namespace {

constexpr std::string_view kUnitBlanks = " \t\r";

// Splits at blanks outside of quotes, and removes the quotes, as systemd does. It expands nothing.
std::vector<std::string> unquoted_words(std::string_view text) {
  std::vector<std::string> words;
  char quote = 0;
  bool in_word = false;
  for (size_t i = 0; i < text.size(); ++i) {
    const char c = text[i];
    const bool was_in_word = std::exchange(in_word, quote != 0 || !kUnitBlanks.contains(c));
    if (!in_word) continue;
    if (!was_in_word) words.emplace_back();
    if (c == quote) {
      quote = 0;
    } else if (quote == 0 && (c == '"' || c == '\'')) {
      quote = c;
    } else {
      words.back() += c == '\\' && quote != '\'' && i + 1 < text.size() ? text[++i] : c;
    }
  }
  return words;
}

std::string without_blanks(std::string text) {
  text.erase(text.find_last_not_of(kUnitBlanks) + 1);
  return text.erase(0, text.find_first_not_of(kUnitBlanks));
}

std::map<std::string, std::string> read_environment_file(std::istream& file) {
  std::map<std::string, std::string> values;
  for (std::string line; std::getline(file, line);) {
    const size_t equals = line.find('=');
    if (equals == std::string::npos || line.starts_with('#')) continue;
    std::string value = without_blanks(line.substr(equals + 1));
    const bool is_quoted = value.starts_with('"') || value.starts_with('\'');
    const auto goes_on = [&] { return value.ends_with('\\') || (is_quoted && value.rfind(value.front()) == 0); };
    for (std::string more; goes_on() && std::getline(file, more); value += more)
      value = value.ends_with('\\') ? value.substr(0, value.size() - 1) : value + ' ';
    values[without_blanks(line.substr(0, equals))] = is_quoted ? unquoted_words(value).front() : value;
  }
  return values;
}

}  // namespace

UnitOptions read_unit_options(std::istream& text) {
  std::map<std::string, std::string> values = read_environment_file(text);
  return {.directory = values["CAIRN_MIRROR_DIRECTORY"], .words = unquoted_words(values["CAIRN_MIRROR_OPTIONS"])};
}

std::vector<UnitOptions> mirror_units() {
  std::vector<UnitOptions> units;
  std::error_code unknown;
  for (const auto& entry : std::filesystem::directory_iterator("/etc/cairn", unknown)) {
    const std::string name = entry.path().filename();
    if (!name.starts_with("mirror-") || !name.ends_with(".conf")) continue;
    std::ifstream text(entry.path());
    units.push_back(read_unit_options(text));
    units.back().file = entry.path();
  }
  return units;
}

}  // namespace cairn
