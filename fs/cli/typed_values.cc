#include "fs/cli/typed_values.h"

#include <algorithm>
#include <cctype>
#include <ctime>
#include <fmt/chrono.h>
#include <optional>
#include <ranges>

namespace cairn {

namespace {

constexpr uint64_t kSecondMs = 1000, kMinuteMs = 60 * kSecondMs, kHourMs = 60 * kMinuteMs, kDayMs = 24 * kHourMs;
constexpr int64_t kSecondNs = 1'000'000'000;
constexpr uint64_t kAmountMax = uint64_t{1} << 62;  // below kNoLimit
constexpr size_t kDigitsMax = 19;                   // always fits into 64 bits

struct TimeUnit {
  std::string_view name;
  uint64_t ms;
};
constexpr TimeUnit kShownUnits[] = {{"d", kDayMs}, {"h", kHourMs}, {"min", kMinuteMs}, {"s", kSecondMs}, {"ms", 1}};
// These may also have a plural "s".
constexpr TimeUnit kOtherUnits[] = {
    {"sec", kSecondMs}, {"second", kSecondMs}, {"min", kMinuteMs},   {"minute", kMinuteMs}, {"hour", kHourMs},
    {"day", kDayMs},    {"w", 7 * kDayMs},     {"week", 7 * kDayMs}, {"y", 365 * kDayMs},   {"year", 365 * kDayMs}};

// A decimal number and the word after it.
struct Term {
  uint64_t digits = 0, divisor = 1;
  std::string unit;  // in lower case

  // Rounds up, so that only zero gives 0. nullopt: above `max`.
  std::optional<uint64_t> times(uint64_t factor, uint64_t max) const {
    const __uint128_t product = (__uint128_t{digits} * factor + divisor - 1) / divisor;
    return product > max ? std::nullopt : std::optional(static_cast<uint64_t>(product));
  }
};

void skip_spaces(std::string_view& text) {
  text.remove_prefix(std::min(text.find_first_not_of(' '), text.size()));
}

// Removes one term from the beginning of `text`.
std::optional<Term> take_term(std::string_view& text) {
  Term term;
  size_t count = 0;
  bool fraction = false;
  for (skip_spaces(text); !text.empty(); text.remove_prefix(1)) {
    if (text.front() == '.' && !fraction) {
      fraction = true;
      continue;
    }
    if (text.front() < '0' || text.front() > '9') break;
    if (++count > kDigitsMax) return std::nullopt;
    term.digits = term.digits * 10 + static_cast<uint64_t>(text.front() - '0');
    if (fraction) term.divisor *= 10;
  }
  for (skip_spaces(text); !text.empty() && std::isalpha(static_cast<uint8_t>(text.front())); text.remove_prefix(1))
    term.unit += static_cast<char>(std::tolower(text.front()));
  skip_spaces(text);
  return count > 0 ? std::optional(term) : std::nullopt;
}

Error refusal(std::string_view text, std::string_view reason) {
  return Error(ErrorCode::kInvalid, fmt::format("'{}' {}", text, reason));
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

uint64_t duration_factor(std::string_view unit) {
  if (auto found = std::ranges::find(kShownUnits, unit, &TimeUnit::name); found != std::end(kShownUnits))
    return found->ms;
  if (unit.ends_with('s')) unit.remove_suffix(1);
  auto found = std::ranges::find(kOtherUnits, unit, &TimeUnit::name);
  return found == std::end(kOtherUnits) ? 0 : found->ms;
}

// Whether the unit "m" cannot mean months. `before`: the factor of the previous term; 0: none. `rest`: the next terms.
bool means_minutes(const Term& term, uint64_t before, std::string_view rest, std::string_view whole) {
  constexpr uint64_t kMonthsMax = 24;  // people count longer times in years
  if (before != 0) return before <= 7 * kDayMs;
  if (const std::optional<Term> next = take_term(rest)) return duration_factor(next->unit) == kSecondMs;
  return term.digits / term.divisor > kMonthsMax && !whole.contains('M');  // for systemd, M is months
}

Result<uint64_t> parse_amount(std::string_view text, uint64_t (*factor_of)(std::string_view), std::string_view advice) {
  if (text == "none" || text == "unlimited") return 0;
  if (text.contains(','))
    return refusal(text, "is ambiguous: a comma can separate thousands or decimals; write 1500 or 1.5");
  std::string_view rest = text;
  const std::optional<Term> term = take_term(rest);
  const uint64_t factor = term && rest.empty() ? factor_of(term->unit) : 0;
  if (factor == 0) return refusal(text, advice);
  if (factor == 1 && term->divisor > 1) return refusal(text, "has decimals but no unit such as k, M or G");
  const std::optional<uint64_t> amount = term->times(factor, kAmountMax);
  if (!amount) return refusal(text, "is too large");
  return *amount;
}

std::string duration_in_units(uint64_t ms, size_t units_max) {
  std::string out;
  size_t units = 0;
  for (const TimeUnit& unit : kShownUnits) {
    if (ms >= unit.ms) out += fmt::format("{}{}", ms / unit.ms, unit.name);
    ms %= unit.ms;
    if (!out.empty() && ++units == units_max) break;
  }
  return out.empty() ? "0" : out;
}

std::optional<std::tm> parse_calendar(const std::string& text) {
  for (const char* format : {"%Y-%m-%d %H:%M:%S", "%Y-%m-%d %H:%M", "%Y-%m-%d"}) {
    std::tm parts{};
    const char* end = ::strptime(text.c_str(), format, &parts);
    if (!end || *end != '\0') continue;
    std::tm normal = parts;
    ::timegm(&normal);  // turns February 30 into a day in March
    if (normal.tm_mday == parts.tm_mday && parts.tm_year >= 70 && parts.tm_year < 300) return parts;
  }
  return std::nullopt;
}

}  // namespace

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
    const std::optional<Term> term = take_term(rest);
    if (!term) return refusal(text, kAdvice);
    if (term->unit.empty() && rest.empty()) return refusal(text, "needs a unit: s, min, h, d, w or y");
    if (term->unit == "m" && !means_minutes(*term, factor, rest, text))
      return refusal(text, "is ambiguous: m can mean minutes or months; use min, or days as in 30d");
    if (term->unit.starts_with("mo")) return refusal(text, "is ambiguous: months differ in length; use days as in 30d");
    factor = term->unit == "m" ? kMinuteMs : duration_factor(term->unit);
    if (factor == 0) return refusal(text, kAdvice);
    const std::optional<uint64_t> ms = term->times(factor, kTreeTimeMaxMs - total_ms);
    if (!ms) return refusal(text, "is too long: the limit is 100 years");
    total_ms += *ms;
  } while (!rest.empty());
  return total_ms;
}

Result<int64_t> parse_typed_time_ns(std::string_view text, int64_t now_ns) {
  if (text.find_first_of("-:/") == text.npos) {
    Result<uint64_t> age_ms = parse_typed_duration_ms(text);
    if (!age_ms) return age_ms.error();
    return now_ns - static_cast<int64_t>(*age_ms) * 1'000'000;
  }
  const bool utc = text.ends_with('Z');
  std::string plain(text.substr(0, text.size() - (utc ? 1 : 0)));
  std::ranges::replace(plain, 'T', ' ');
  std::optional<std::tm> parts = parse_calendar(plain);
  if (!parts) return refusal(text, "is not a valid time: use an age such as 2h, or a date such as '2026-12-25 18:00'");
  parts->tm_isdst = -1;
  return (utc ? ::timegm(&*parts) : std::mktime(&*parts)) * kSecondNs;
}

Result<std::vector<KeepRule>> parse_keep_rules(std::string_view text) {
  std::vector<KeepRule> rules;
  if (text == "all") return rules;
  for (const auto& part : std::views::split(text, ',')) {
    const std::string_view rule(part.begin(), part.end());
    const size_t colon = rule.find(':');
    Result<uint64_t> for_ms = parse_typed_duration_ms(rule.substr(0, colon));
    Result<uint64_t> every_ms =
        colon == rule.npos ? Result<uint64_t>(kScheduleEveryMinMs) : parse_typed_duration_ms(rule.substr(colon + 1));
    if (!for_ms) return for_ms.error();
    if (!every_ms) return every_ms.error();
    if (*every_ms < kScheduleEveryMinMs || *every_ms > *for_ms)
      return refusal(rule,
                     "is not a valid rule: use AGE:INTERVAL with an interval from 1s up to the age, as in 30d:1d");
    rules.push_back({.for_ms = *for_ms, .every_ms = *every_ms});
  }
  if (rules.empty() || rules.size() > kKeepRulesMax)
    return refusal(text, fmt::format("must have 1 to {} rules, as in 24h:1h,30d:1d", kKeepRulesMax));
  return rules;
}

std::string duration_text(uint64_t ms) {
  return duration_in_units(ms, std::size(kShownUnits));
}

std::string rough_duration_text(uint64_t ms) {
  return duration_in_units(ms - ms % kSecondMs, 2);
}

std::string keep_rules_text(const std::vector<KeepRule>& rules) {
  std::string out;
  for (const KeepRule& rule : rules)
    out += fmt::format("{}{}:{}", out.empty() ? "" : ",", duration_text(rule.for_ms), duration_text(rule.every_ms));
  return out.empty() ? "all" : out;
}

std::string local_time_text(int64_t ns) {
  return fmt::format("{:%Y-%m-%d %H:%M:%S}", fmt::localtime(std::time_t{ns / kSecondNs}));
}

}  // namespace cairn
