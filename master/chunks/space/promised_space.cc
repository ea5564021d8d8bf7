#include "master/chunks/space/promised_space.h"

#include <vector>

namespace cairn {

namespace {
constexpr Duration kWrittenTogether = std::chrono::milliseconds(100);  // share one entry
}  // namespace

void PromisedSpace::guess(SessionId session, SpaceAmount amount, TimePoint now) {
  promise(session, amount, now);
  holders_[session].is_guess = true;
}

void PromisedSpace::report(SessionId session, SpaceAmount held, SpaceAmount recent, TimePoint now) {
  Holder before = remove(session);
  before.amount -= held;
  add_written(before.is_guess ? recent : before.amount, now);
  promise(session, held, now);
}

void PromisedSpace::promise(SessionId session, SpaceAmount amount, TimePoint now) {
  amount += remove(session).amount;
  if (amount.data_bytes == 0) return;
  holders_[session] = {.amount = amount, .heard = now};
  all_ += amount;
}

SpaceAmount PromisedSpace::of(SessionId session) const {
  const auto found = holders_.find(session);
  return found == holders_.end() ? SpaceAmount() : found->second.amount;
}

PromisedSpace::Holder PromisedSpace::remove(SessionId session) {
  const auto found = holders_.extract(session);
  if (!found) return {};
  all_ -= found.mapped().amount;
  if (found.mapped().is_silent) of_silent_ -= found.mapped().amount;
  return found.mapped();
}

void PromisedSpace::add_written(SpaceAmount amount, TimePoint now) {
  if (written_.empty() || written_.back().first < now) written_.emplace_back(now + kWrittenTogether, SpaceAmount());
  written_.back().second += amount;
  all_ += amount;
}

void PromisedSpace::settle_before(TimePoint time) {
  for (; !written_.empty() && written_.front().first < time; written_.pop_front())
    all_ -= written_.front().second;
}

void PromisedSpace::tend(const std::function<bool(SessionId)>& exists, TimePoint now) {
  std::vector<SessionId> over;
  for (auto& [session, holder] : holders_) {
    const bool is_silent = now >= holder.heard + kReportWait;
    if (!exists(session) || (is_silent && holder.is_guess)) {
      over.push_back(session);
    } else if (is_silent && !std::exchange(holder.is_silent, true)) {
      of_silent_ += holder.amount;
    }
  }
  for (const SessionId session : over)
    report(session, {}, {}, now);
}

}  // namespace cairn
