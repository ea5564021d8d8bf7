// Parses numbers, and parses and formats sizes, durations and times, such as "64 MiB" and "500 ms". Thread-safe.
#pragma once

#include <charconv>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "common/base/result.h"

namespace cairn {

// nullopt unless the whole text is a decimal number that fits into T.
template <class T>
std::optional<T> parse_decimal(std::string_view text) {
  T number = 0;
  auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (error != std::errc() || end != text.data() + text.size()) return std::nullopt;
  return number;
}

// ---- the strict syntax of configuration files

// A whole number with an optional space and a unit: B, KiB, MiB, GiB or TiB. Without a unit, the number is in bytes.
// nullopt if the text is anything else, or the size is too large.
std::optional<uint64_t> parse_size(std::string_view text);
// A whole number with a unit: ns, us, ms, s, min, h or d. Only 0 needs no unit.
std::optional<std::chrono::nanoseconds> parse_duration(std::string_view text);

// Both use the largest unit that leaves a whole number: parse_size(format_size(n)) == n.
std::string format_size(uint64_t bytes);
std::string format_duration(std::chrono::nanoseconds duration);

// ---- what people type on the command line. Errors are kInvalid, with a message for the user.

inline constexpr uint64_t kTypedDurationMaxMs = 100ULL * 366 * 24 * 3600 * 1000;

// "10G" and "10GiB" are powers of 1024, "10 GB" is a power of 1000, as in GNU coreutils. Also "1.5T". "none" is 0.
Result<uint64_t> parse_typed_bytes(std::string_view text);
// "5000", "5k" or "1.5M", in powers of 1000. "none" is 0.
Result<uint64_t> parse_typed_count(std::string_view text);
// "90s", "15min", "7d", "1w", "1d12h" or "2 weeks", up to kTypedDurationMaxMs. "off" and "none" are 0.
Result<uint64_t> parse_typed_duration_ms(std::string_view text);
// The error "'TEXT' REASON".
Error refuse_text(std::string_view text, std::string_view reason);

// parse_typed_duration_ms() accepts the results of both.
std::string duration_text(uint64_t ms);        // exact: "1d12h"
std::string rough_duration_text(uint64_t ms);  // rounded down to two units

// ---- for messages

// Rounded, like "1.5 GiB" and "12 min".
std::string human_bytes(uint64_t bytes);
std::string human_duration_ms(uint64_t ms);
// With three digits, like "45 us", "1.25 ms" and "12.0 s".
std::string human_duration_us(uint64_t us);
// "2024-05-01T12:00:00Z", for nanoseconds since 1970.
std::string utc_text(int64_t wall_ns);

}  // namespace cairn
