#include "fs/mirror/service/history.h"

#include <algorithm>
#include <fmt/core.h>
#include <utility>

#include "common/namespace/keep_rules.h"

namespace cairn::mirror {
namespace {

constexpr uint64_t kKeptSnapshotsMax = 20'000;  // a cluster without free snapshots cannot even promote a mirror
constexpr uint64_t kKeptHourMs = 3'600'000;
constexpr uint64_t kKeptDayMs = 24 * kKeptHourMs;

}  // namespace

std::vector<KeepRule> default_keep_rules() {
  return {{.for_ms = 300'000, .every_ms = kScheduleEveryMinMs},
          {.for_ms = 48 * kKeptHourMs, .every_ms = kKeptHourMs},
          {.for_ms = 30 * kKeptDayMs, .every_ms = kKeptDayMs}};
}

// An estimate. `--keep all` has no rules, and counts as one year of rounds.
Result<void> check_kept_count(const std::vector<KeepRule>& rules, uint64_t every_ms) {
  every_ms = std::max<uint64_t>(every_ms, kScheduleEveryMinMs);
  uint64_t count = rules.empty() ? 365 * kKeptDayMs / every_ms : 0;
  for (const KeepRule& rule : rules)
    count += rule.for_ms / std::max(rule.every_ms, every_ms);
  if (count <= kKeptSnapshotsMax) return {};
  return Error(
      ErrorCode::kInvalid,
      fmt::format("--keep would keep more than {} snapshots: raise --every, or give old ones a longer interval, "
                  "as in --keep 5min,48h:1h,10y:1d",
                  kKeptSnapshotsMax));
}

Result<void> check_default_keeps_history(const SiteInfo& info) {
  std::vector<int64_t> arrivals;
  for (const MirrorState& state : info.states) {
    const auto pins_it = [&state](const MirrorPin& pin) { return std::ranges::count(pin.epochs, state.epoch) > 0; };
    if (state.arrived_at != 0 && std::ranges::none_of(info.pins, pins_it)) arrivals.push_back(state.arrived_at);
  }
  const KeepRule longest = default_keep_rules().back();
  const uint64_t for_ms = longest.for_ms + 8 * kKeptDayMs;  // a reader can delay the expiry by a week
  const std::vector<size_t> expired =
      expired_snapshots(arrivals, {{.for_ms = for_ms, .every_ms = longest.every_ms}}, 0);
  if (expired.empty() || expired.front() != 0) return {};
  return Error(
      ErrorCode::kInvalid,
      fmt::format("no --keep is stored, and the default ({}) would delete its older snapshots: add --keep with "
                  "the rules that you want",
                  kDefaultKeep));
}

KeepChange describe_keep_change(const SiteInfo& info, const std::vector<KeepRule>& rules) {
  std::vector<int64_t> arrivals;
  for (const MirrorState& state : info.states) {
    if (state.arrived_at != 0) arrivals.push_back(state.arrived_at);
  }
  arrivals.push_back(info.now);  // of the next state
  const std::vector<size_t> anyway = expired_snapshots(arrivals, info.keep.value_or(MirrorKeep()).rules, 0);
  std::vector<size_t> expiring = expired_snapshots(arrivals, rules, 0);
  std::erase_if(expiring, [&anyway](size_t one) { return std::ranges::binary_search(anyway, one); });
  return {.before = info.keep, .rules = rules, .expiring = expiring.size()};
}

// Under short rules, the next round can delete the newest state before the request arrives.
Task<Result<std::string>> keep_state(Site& site, std::string name, bool release) {
  constexpr int kAttemptsMax = 5;
  for (int attempt = 1;; ++attempt) {
    const Result<SiteInfo> info = co_await site.info();
    if (!info) co_return info.error();
    if (name.empty() && info->base() == nullptr)
      co_return Error(ErrorCode::kInvalid, info->mirror ? "it has no complete state yet" : "it is not a mirror");
    const Result<MirrorState> state = info->with_name(name.empty() ? info->base()->name : name);
    if (!state) co_return state.error();
    MirrorOp op{.change = MirrorChange::kKeepState, .name = state->name, .expires = release};
    const Result<void> done = co_await site.apply(std::move(op));
    if (done) co_return state->name;
    if (!done.failed_with(ErrorCode::kNotFound) || attempt == kAttemptsMax) co_return done.error();
  }
}

}  // namespace cairn::mirror
