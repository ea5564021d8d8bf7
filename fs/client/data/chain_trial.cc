#include "fs/client/data/chain_trial.h"

#include <algorithm>

#include "fs/client/data/slow_servers.h"

namespace cairn {

namespace {
constexpr Duration kTrialPeriod = std::chrono::seconds(10);
constexpr uint32_t kEvenMessages = 6;  // in a row, to end a trial: a starved process answers several in one time slice
constexpr uint32_t kLateAnswersNeeded = 3;
}  // namespace

void ChainTrial::begin(TimePoint now) {
  if (now < until_) return;
  until_ = now + kTrialPeriod;
  messages_left_ = kEvenMessages;
  late_answers_.clear();
}

std::optional<std::string> ChainTrial::answered(const Times& times) {
  if (messages_left_ == 0) return std::nullopt;
  --messages_left_;
  const auto [fastest, slowest] = std::ranges::minmax_element(times, {}, &Times::value_type::second);
  if (times.empty() || !SlowServers::much_longer(slowest->second, fastest->second)) return std::nullopt;
  const bool found = ++late_answers_[slowest->first] == kLateAnswersNeeded;
  messages_left_ = found ? 0 : kEvenMessages;
  return found ? std::optional(slowest->first) : std::nullopt;
}

}  // namespace cairn
