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
  if (!parts)
    return refuse_text(text, "is not a valid time: use an age such as 2h, or a date such as '2026-12-25 18:00'");
  parts->tm_isdst = -1;
  return (utc ? ::timegm(&*parts) : std::mktime(&*parts)) * kSecondNs;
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
