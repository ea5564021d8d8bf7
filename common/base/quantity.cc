#include "common/base/quantity.h"

#include <algorithm>
#include <array>
#include <cctype>
#include <fmt/chrono.h>
#include <fmt/format.h>
#include <span>

#include "common/base/units.h"

namespace cairn {
namespace {

struct Unit {
  std::string_view name;
  uint64_t factor;
};

// Largest first.
constexpr Unit kSizeUnits[] = {{"TiB", 1024 * kGiB}, {"GiB", kGiB}, {"MiB", kMiB}, {"KiB", kKiB}, {"B", 1}};
constexpr Unit kDurationUnits[] = {{"d", 86'400'000'000'000},
                                   {"h", 3'600'000'000'000},
                                   {"min", 60'000'000'000},
                                   {"s", 1'000'000'000},
                                   {"ms", 1'000'000},
                                   {"us", 1'000},
                                   {"ns", 1}};

constexpr uint64_t kMillisecondNs = 1'000'000;
constexpr uint64_t kSecondMs = 1000, kMinuteMs = 60 * kSecondMs, kHourMs = 60 * kMinuteMs, kDayMs = 24 * kHourMs;
// Further units for people, in milliseconds. These may also have a plural "s".
constexpr Unit kTypedDurationUnits[] = {
    {"sec", kSecondMs}, {"second", kSecondMs}, {"min", kMinuteMs},   {"minute", kMinuteMs}, {"hour", kHourMs},
    {"day", kDayMs},    {"w", 7 * kDayMs},     {"week", 7 * kDayMs}, {"y", 365 * kDayMs},   {"year", 365 * kDayMs}};

constexpr uint64_t kAmountMax = uint64_t{1} << 62;  // below kNoLimit
constexpr size_t kDigitsMax = 19;                   // always fits into 64 bits

// A decimal number and the word after it.
struct Term {
  uint64_t digits = 0, divisor = 1;
  std::string unit;

  // Rounds up, so that only zero gives 0. nullopt: above `max`.
  std::optional<uint64_t> times(uint64_t factor, uint64_t max) const {
    const __uint128_t product = (__uint128_t{digits} * factor + divisor - 1) / divisor;
    return product > max ? std::nullopt : std::optional(static_cast<uint64_t>(product));
  }
};

void skip_spaces(std::string_view& text) {
  text.remove_prefix(std::min(text.find_first_not_of(' '), text.size()));
}

enum class Syntax : uint8_t {
  kStrict,  // whole numbers of up to 64 bits; the unit keeps its case
  kTyped,   // up to kDigitsMax digits, which may have a decimal point; the unit is returned in lower case
};

// Removes one term, and the spaces around it, from the beginning of `text`.
std::optional<Term> take_term(std::string_view& text, Syntax syntax) {
  const bool typed = syntax == Syntax::kTyped;
  Term term;
  size_t count = 0;
  bool fraction = false;
  for (skip_spaces(text); !text.empty(); text.remove_prefix(1)) {
    if (text.front() == '.' && typed && !fraction) {
      fraction = true;
      continue;
    }
    if (text.front() < '0' || text.front() > '9') break;
    const auto digit = static_cast<uint64_t>(text.front() - '0');
    if ((++count > kDigitsMax && typed) || term.digits > (UINT64_MAX - digit) / 10) return std::nullopt;
    term.digits = term.digits * 10 + digit;
    if (fraction) term.divisor *= 10;
  }
  for (skip_spaces(text); !text.empty() && std::isalpha(static_cast<uint8_t>(text.front())); text.remove_prefix(1))
    term.unit += typed ? static_cast<char>(std::tolower(text.front())) : text.front();
  skip_spaces(text);
  return count > 0 ? std::optional(term) : std::nullopt;
}

// 0 for an unknown unit.
uint64_t factor_in(std::span<const Unit> units, std::string_view name) {
  const auto found = std::ranges::find(units, name, &Unit::name);
  return found == units.end() ? 0 : found->factor;
}

// One term with one of the `units`. A number without a unit is accepted up to `bare_max`.
std::optional<uint64_t> parse_strict(std::string_view text, std::span<const Unit> units, uint64_t bare_max,
                                     uint64_t max) {
  if (text.starts_with(' ') || text.ends_with(' ')) return std::nullopt;
  const std::optional<Term> term = take_term(text, Syntax::kStrict);
  if (!term || !text.empty()) return std::nullopt;
  if (term->unit.empty()) return term->times(1, bare_max);
  const uint64_t factor = factor_in(units, term->unit);
  return factor == 0 ? std::nullopt : term->times(factor, max);
}

// `base` to the power that the letter stands for; 0 for other letters.
uint64_t prefix_factor(char letter, uint64_t base) {
  uint64_t factor = 1;
  for (char known : std::string_view("kmgtpe")) {
    factor *= base;
    if (known == letter) return factor;
  }
  return 0;
}

uint64_t size_factor(std::string_view unit) {
  if (unit.empty() || unit == "b" || unit == "byte" || unit == "bytes") return 1;
  const std::string_view rest = unit.substr(1);
  if (rest.empty() || rest == "i" || rest == "ib") return prefix_factor(unit.front(), 1024);
  return rest == "b" ? prefix_factor(unit.front(), 1000) : 0;
}

uint64_t count_factor(std::string_view unit) {
  return unit.empty() ? 1 : unit.size() == 1 ? prefix_factor(unit.front(), 1000) : 0;
}

// In milliseconds; 0 for shorter and unknown units.
uint64_t duration_factor(std::string_view unit) {
  if (const uint64_t ns = factor_in(kDurationUnits, unit); ns != 0) return ns / kMillisecondNs;
  if (unit.ends_with('s')) unit.remove_suffix(1);
  return factor_in(kTypedDurationUnits, unit);
}

// Whether the unit "m" cannot mean months. `before`: the factor of the previous term; 0: none. `rest`: the next terms.
bool means_minutes(const Term& term, uint64_t before, std::string_view rest, std::string_view whole) {
  constexpr uint64_t kMonthsMax = 24;  // people count longer times in years
  if (before != 0) return before <= 7 * kDayMs;
  if (const std::optional<Term> next = take_term(rest, Syntax::kTyped)) return duration_factor(next->unit) == kSecondMs;
  return term.digits / term.divisor > kMonthsMax && !whole.contains('M');  // for systemd, M is months
}

Result<uint64_t> parse_amount(std::string_view text, uint64_t (*factor_of)(std::string_view), std::string_view advice) {
  if (text == "none" || text == "unlimited") return 0;
  if (text.contains(','))
    return refuse_text(text, "is ambiguous: a comma can separate thousands or decimals; write 1500 or 1.5");
  std::string_view rest = text;
  const std::optional<Term> term = take_term(rest, Syntax::kTyped);
  const uint64_t factor = term && rest.empty() ? factor_of(term->unit) : 0;
  if (factor == 0) return refuse_text(text, advice);
  if (factor == 1 && term->divisor > 1) return refuse_text(text, "has decimals but no unit such as k, M or G");
  const std::optional<uint64_t> amount = term->times(factor, kAmountMax);
  if (!amount) return refuse_text(text, "is too large");
  return *amount;
}

std::string duration_in_units(uint64_t ms, size_t units_max) {
  std::string out;
  size_t units = 0;
  for (const Unit& unit : kDurationUnits) {
    const uint64_t unit_ms = unit.factor / kMillisecondNs;
    if (unit_ms == 0) break;
    if (ms >= unit_ms) out += fmt::format("{}{}", ms / unit_ms, unit.name);
    ms %= unit_ms;
    if (!out.empty() && ++units == units_max) break;
  }
  return out.empty() ? "0" : out;
}

std::string format_with(uint64_t number, std::span<const Unit> units) {
  for (const Unit& unit : units) {
    if (number != 0 && number % unit.factor == 0) return fmt::format("{} {}", number / unit.factor, unit.name);
  }
  return "0";
}

}  // namespace

Error refuse_text(std::string_view text, std::string_view reason) {
  return Error(ErrorCode::kInvalid, fmt::format("'{}' {}", text, reason));
}

std::optional<uint64_t> parse_size(std::string_view text) {
  return parse_strict(text, kSizeUnits, UINT64_MAX, UINT64_MAX);
}

std::optional<std::chrono::nanoseconds> parse_duration(std::string_view text) {
  const std::optional<uint64_t> ns = parse_strict(text, kDurationUnits, 0, INT64_MAX);
  if (!ns) return std::nullopt;
  return std::chrono::nanoseconds(static_cast<int64_t>(*ns));
}

Result<uint64_t> parse_typed_bytes(std::string_view text) {
  return parse_amount(text, size_factor, "is not a valid size: use a number and a unit, as in 500M, 10GiB or 2TB");
}

Result<uint64_t> parse_typed_count(std::string_view text) {
  return parse_amount(text, count_factor, "is not a valid count: use a number, as in 5000, 100k or 2M");
}

Result<uint64_t> parse_typed_duration_ms(std::string_view text) {
  if (text == "0" || text == "off" || text == "none") return 0;
  constexpr std::string_view kAdvice = "is not a valid duration: use a number and s, min, h, d, w or y, as in 7d";
  uint64_t total_ms = 0, factor = 0;
  std::string_view rest = text;
  do {
    const std::optional<Term> term = take_term(rest, Syntax::kTyped);
    if (!term) return refuse_text(text, kAdvice);
    if (term->unit.empty() && rest.empty()) return refuse_text(text, "needs a unit: s, min, h, d, w or y");
    if (term->unit == "m" && !means_minutes(*term, factor, rest, text))
      return refuse_text(text, "is ambiguous: m can mean minutes or months; use min, or days as in 30d");
    if (term->unit.starts_with("mo"))
      return refuse_text(text, "is ambiguous: months differ in length; use days as in 30d");
    factor = term->unit == "m" ? kMinuteMs : duration_factor(term->unit);
    if (factor == 0) return refuse_text(text, kAdvice);
    const std::optional<uint64_t> ms = term->times(factor, kTypedDurationMaxMs - total_ms);
    if (!ms) return refuse_text(text, "is too long: the limit is 100 years");
    total_ms += *ms;
  } while (!rest.empty());
  return total_ms;
}

std::string format_size(uint64_t bytes) {
  return format_with(bytes, kSizeUnits);
}

std::string format_duration(std::chrono::nanoseconds duration) {
  int64_t ns = duration.count();
  if (ns < 0) return "-" + format_with(0 - static_cast<uint64_t>(ns), kDurationUnits);
  return format_with(static_cast<uint64_t>(ns), kDurationUnits);
}

std::string duration_text(uint64_t ms) {
  return duration_in_units(ms, std::size(kDurationUnits));
}

std::string rough_duration_text(uint64_t ms) {
  return duration_in_units(ms - ms % kSecondMs, 2);
}

std::string human_bytes(uint64_t bytes) {
  static constexpr std::array<const char*, 7> kUnits = {"B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"};
  double value = static_cast<double>(bytes);
  size_t unit = 0;
  while (value >= 1024 && unit + 1 < kUnits.size()) {
    value /= 1024;
    ++unit;
  }
  if (unit == 0) return fmt::format("{} B", bytes);
  return value < 10 ? fmt::format("{:.1f} {}", value, kUnits[unit]) : fmt::format("{:.0f} {}", value, kUnits[unit]);
}

std::string human_duration_ms(uint64_t ms) {
  if (ms < 1000) return fmt::format("{} ms", ms);
  if (ms < 120'000) return fmt::format("{:.1f} s", static_cast<double>(ms) / 1000);
  if (ms < 7'200'000) return fmt::format("{} min", ms / 60'000);
  return fmt::format("{} h", ms / 3'600'000);
}

std::string human_duration_us(uint64_t us) {
  if (us < 1000) return fmt::format("{} us", us);
  const bool seconds = us >= 999'500;
  const double value = static_cast<double>(us) / (seconds ? 1e6 : 1e3);
  const int decimals = (value < 9.995 ? 1 : 0) + (value < 99.95 ? 1 : 0);
  return fmt::format("{:.{}f} {}", value, decimals, seconds ? "s" : "ms");
}

std::string utc_text(int64_t wall_ns) {
  return fmt::format("{:%Y-%m-%dT%H:%M:%SZ}", fmt::gmtime(std::time_t{wall_ns / 1'000'000'000}));
}

}  // namespace cairn
