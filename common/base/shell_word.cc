#include "common/base/shell_word.h"

#include <algorithm>
#include <cctype>

#include "common/base/printable.h"

namespace cairn {

std::string shell_word(std::string_view text) {
  const auto is_plain = [](char c) {
    return (c & 0x80) != 0 || std::isalnum(c) != 0 || std::string_view("/._-+:,@").contains(c);
  };
  if (std::string word = printable(text); word == text && text.find_first_of("\"$`\\!") == std::string_view::npos)
    return !word.empty() && std::ranges::all_of(word, is_plain) ? word : '"' + word + '"';
  std::string escaped;
  for (const char c : text) {
    if (c == '\\' || c == '\'') escaped += '\\';
    escaped += c;
  }
  return "$'" + printable(escaped) + "'";
}

}  // namespace cairn
