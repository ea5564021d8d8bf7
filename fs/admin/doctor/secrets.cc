#include "fs/admin/doctor/secrets.h"

#include <algorithm>
#include <cctype>

namespace cairn {

namespace {

constexpr size_t kEncodedRunMin = 60;  // the lines of keys and tokens have 64 characters

// Like `token=...`, `"password": ...` or `secret = ...`.
bool assigns_secret(std::string_view line) {
  std::string lower(line);
  std::ranges::transform(lower, lower.begin(), [](unsigned char c) { return static_cast<char>(std::tolower(c)); });
  for (const std::string_view word : {"token", "password", "secret"}) {
    for (size_t at = lower.find(word); at != std::string::npos; at = lower.find(word, at + 1)) {
      const size_t next = lower.find_first_not_of(" \t\"'", at + word.size());
      if (next != std::string::npos && (lower[next] == '=' || lower[next] == ':')) return true;
    }
  }
  return false;
}

// A long path can look the same, but most have a dot, a dash, or no capital.
bool has_encoded_run(std::string_view line) {
  size_t run = 0;
  bool capital = false;
  for (const char c : line) {
    const bool fits = std::isalnum(static_cast<unsigned char>(c)) != 0 || c == '+' || c == '/';
    run = fits ? run + 1 : 0;
    capital = fits && (capital || (c >= 'A' && c <= 'Z'));
    if (run >= kEncodedRunMin && capital) return true;
  }
  return false;
}

}  // namespace

std::string without_secrets(std::string_view text) {
  std::string out;
  bool in_block = false;
  while (!text.empty()) {
    const std::string_view line = text.substr(0, std::min(text.find('\n'), text.size() - 1) + 1);
    text.remove_prefix(line.size());
    const bool begins = line.contains("-----BEGIN");
    const bool secret = in_block || begins || line.contains("cairn@") || assigns_secret(line) || has_encoded_run(line);
    in_block = (in_block || begins) && !line.contains("-----END");
    out += secret ? "[removed]\n" : line;
  }
  return out;
}

}  // namespace cairn
