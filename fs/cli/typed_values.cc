#include "fs/cli/typed_values.h"

#include <algorithm>
#include <ctime>
#include <fmt/chrono.h>
#include <optional>
#include <ranges>

namespace cairn {

namespace {

static_assert(kTypedDurationMaxMs == kTreeTimeMaxMs);

constexpr int64_t kSecondNs = 1'000'000'000;
constexpr uint32_t kTimeoutMaxS = 86'400;
constexpr std::string_view kDecimalDigits = "0123456789";

// In `shape`, 0 stands for any digit.
bool has_shape(std::string_view text, std::string_view shape) {
  return std::ranges::equal(text, shape, [](char found, char wanted) {
    return wanted == '0' ? kDecimalDigits.contains(found) : found == wanted;
  });
}

// The functions take_*() remove their part from the start of `text`.
bool take_one_of(std::string_view& text, std::string_view characters) {
  const bool found = !text.empty() && characters.contains(text.front());
  if (found) text.remove_prefix(1);
  return found;
}

void skip_all_of(std::string_view& text, std::string_view characters) {
  text.remove_prefix(std::min(text.find_first_not_of(characters), text.size()));
}

// Up to `digits_max` digits. False if there are none, or if the number exceeds `max`.
bool take_field(std::string_view& text, size_t digits_max, int max, int& field) {
  const std::string_view digits = text.substr(0, std::min(text.find_first_not_of(kDecimalDigits), digits_max));
  text.remove_prefix(digits.size());
  field = parse_decimal<int>(digits).value_or(-1);
  return field >= 0 && field <= max;
}

// "2026-12-25"
bool take_date(std::string_view& text, std::tm& parts) {
  constexpr int kYearMin = 1970, kYearMax = 2199;  // nanoseconds in 64 bits end in 2262
  int year = 0, month = 0, day = 0;
  if (!take_field(text, 4, kYearMax, year) || !take_one_of(text, "-") || !take_field(text, 2, 12, month) ||
      !take_one_of(text, "-") || !take_field(text, 2, 31, day))
    return false;
  parts.tm_year = year - 1900;
  parts.tm_mon = month - 1;
  parts.tm_mday = day;
  return year >= kYearMin && (std::chrono::year(year) / month / day).ok();
}

// "18:00", "18:00:30" or "18:00:30.25". Digits beyond nanoseconds are ignored.
bool take_time_of_day(std::string_view& text, std::tm& parts, int64_t& fraction_ns) {
  if (!take_field(text, 2, 23, parts.tm_hour) || !take_one_of(text, ":") || !take_field(text, 2, 59, parts.tm_min))
    return false;
  if (!take_one_of(text, ":")) return true;
  if (!take_field(text, 2, 60, parts.tm_sec)) return false;  // 60 is a leap second
  if (!take_one_of(text, ".,")) return true;
  const std::string_view digits = text.substr(0, text.find_first_not_of(kDecimalDigits));
  text.remove_prefix(digits.size());
  int64_t unit_ns = kSecondNs;
  for (const char digit : digits)
    fraction_ns += (digit - '0') * (unit_ns /= 10);
  return !digits.empty();
}

// "+01:00", "+0100" or "+01", as seconds east of UTC. `text` must not be empty.
std::optional<int> parse_utc_offset_s(std::string_view text) {
  const int sign = text.starts_with('-') ? -1 : 1;
  int hours = 0, minutes = 0;
  const bool has_minutes = has_shape(text.substr(1), "00:00") || has_shape(text.substr(1), "0000");
  if (!has_minutes && !has_shape(text.substr(1), "00")) return std::nullopt;
  if (!take_one_of(text, "+-") || !take_field(text, 2, 23, hours)) return std::nullopt;
  (void)take_one_of(text, ":");
  if (has_minutes && !take_field(text, 2, 59, minutes)) return std::nullopt;
  return sign * (hours * 3600 + minutes * 60);
}

std::optional<int64_t> parse_calendar_time_ns(std::string_view text) {
  std::tm parts{};
  parts.tm_isdst = -1;
  int64_t fraction_ns = 0;
  skip_all_of(text, " ");
  if (!take_date(text, parts)) return std::nullopt;
  const bool has_time = text.contains(':');
  if (has_time) {
    if (!take_one_of(text, "Tt ")) return std::nullopt;
    skip_all_of(text, " ");
    if (!take_time_of_day(text, parts, fraction_ns)) return std::nullopt;
  }
  skip_all_of(text, " ");
  if (text.empty()) return std::mktime(&parts) * kSecondNs + fraction_ns;
  std::optional<int> offset_s;
  if (has_time) offset_s = parse_utc_offset_s(text);
  if (text == "Z" || text == "z" || text == "UTC") offset_s = 0;
  if (!offset_s) return std::nullopt;
  return (::timegm(&parts) - *offset_s) * kSecondNs + fraction_ns;
}

// Names of snapshots end with a time such as "2026-12-25T18-00-00Z", perhaps followed by a number, as in "-2". Returns
// that time with colons.
std::optional<std::string> time_in_snapshot_name(std::string_view name) {
  constexpr std::string_view kShape = "0000-00-00T00-00-00Z";
  const size_t end = name.rfind('Z') + 1;
  if (end < kShape.size()) return std::nullopt;
  std::string_view after = name.substr(end);
  if (take_one_of(after, "-")) skip_all_of(after, kDecimalDigits);
  std::string time(name.substr(end - kShape.size(), kShape.size()));
  if (!after.empty() || !has_shape(time, kShape)) return std::nullopt;
  std::replace(std::ranges::find(time, 'T'), time.end(), '-', ':');
  return time;
}

}  // namespace

Result<int64_t> parse_typed_time_ns(std::string_view text, int64_t now_ns) {
  if (text.find_first_of("-:/") == text.npos) {
    Result<uint64_t> age_ms = parse_typed_duration_ms(text);
    if (!age_ms) return age_ms.error();
    return now_ns - static_cast<int64_t>(*age_ms) * 1'000'000;
  }
  const std::optional<int64_t> ns = parse_calendar_time_ns(time_in_snapshot_name(text).value_or(std::string(text)));
  if (ns) return *ns;
  return refuse_text(text,
                     "is not a valid time: use an age such as 2h, a local time such as '2026-12-25 18:00', or one "
                     "with a zone, such as 2026-12-25T18:00:00Z");
}

Result<uint32_t> parse_duration_in(std::chrono::milliseconds unit, uint32_t max, std::string_view text) {
  const auto unit_ms = static_cast<uint64_t>(unit.count());
  const std::optional<uint32_t> bare = parse_decimal<uint32_t>(text);
  const Result<uint64_t> ms = bare ? Result<uint64_t>(*bare * unit_ms) : parse_typed_duration_ms(text);
  if (!ms) return ms.error();
  if (*ms == 0 || *ms % unit_ms != 0 || *ms / unit_ms > max) {
    return refuse_text(text, fmt::format("is not allowed: use {0} to {1}, in steps of {0}", duration_text(unit_ms),
                                         duration_text(max * unit_ms)));
  }
  return static_cast<uint32_t>(*ms / unit_ms);
}

Result<uint32_t> parse_timeout_s(std::string_view text) {
  return parse_duration_in(std::chrono::seconds(1), kTimeoutMaxS, text);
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
      return refuse_text(rule,
                         "is not a valid rule: use AGE:INTERVAL with an interval from 1s up to the age, as in 30d:1d");
    rules.push_back({.for_ms = *for_ms, .every_ms = *every_ms});
  }
  if (rules.empty() || rules.size() > kKeepRulesMax)
    return refuse_text(text, fmt::format("must have 1 to {} rules, as in 24h:1h,30d:1d", kKeepRulesMax));
  return rules;
}

std::string keep_rules_text(const std::vector<KeepRule>& rules) {
  std::string out;
  for (const KeepRule& rule : rules) {
    out += (out.empty() ? "" : ",") + duration_text(rule.for_ms);
    if (rule.every_ms != kScheduleEveryMinMs) out += ":" + duration_text(rule.every_ms);
  }
  return out.empty() ? "all" : out;
}

std::string local_time_text(int64_t ns) {
  return fmt::format("{:%Y-%m-%d %H:%M:%S}", fmt::localtime(std::time_t{ns / kSecondNs}));
}

}  // namespace cairn
