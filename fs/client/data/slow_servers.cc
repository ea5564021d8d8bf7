#include "fs/client/data/slow_servers.h"

#include <algorithm>

#include "common/base/units.h"

namespace cairn {

namespace {
constexpr uint64_t kReadBytes = 64 * kKiB;  // larger reads may take proportionally longer
constexpr uint32_t kReadsNeeded = 8;
constexpr int kTimesSlower = 20;
constexpr Duration kPatienceMin = std::chrono::milliseconds(100);
constexpr Duration kPatienceMax = std::chrono::milliseconds(1500);
constexpr Duration kOwedMax = std::chrono::milliseconds(1200);
constexpr int kTimesLater = 5;
constexpr uint32_t kAnswersNeeded = 3;
constexpr Duration kAnswerMax = std::chrono::milliseconds(80);  // an average up to this delays no program noticeably
constexpr Duration kAskedTogether = std::chrono::milliseconds(20);  // the replicas of one write
// How long a slow server is avoided. Long enough that testing it again costs little.
constexpr Duration kSlowForMin = std::chrono::seconds(30);
constexpr Duration kSlowForMax = std::chrono::minutes(5);
}  // namespace

void SlowServers::read(const std::string& address, Duration took, uint64_t bytes) {
  Server& server = servers_[address];
  took /= static_cast<int64_t>(std::max<uint64_t>(bytes / kReadBytes, 1));
  server.usual = server.reads == 0 ? took : (server.usual * 15 + took) / 16;
  server.reads = std::min(server.reads + 1, kReadsNeeded);
}

// Based on the fastest server, because others may have always been slow.
Duration SlowServers::patience(uint64_t bytes) const {
  Duration usual = kPatienceMax;
  for (const auto& [address, server] : servers_) {
    if (server.reads >= kReadsNeeded) usual = std::min(usual, server.usual);
  }
  const Duration patience = usual * static_cast<int64_t>(std::max<uint64_t>(bytes / kReadBytes, 1)) * kTimesSlower;
  return std::clamp<Duration>(patience, kPatienceMin, kPatienceMax);
}

void SlowServers::asked(const std::string& address, TimePoint at, Duration queued) {
  servers_[address].owed.emplace(at, queued);
}

bool SlowServers::much_longer(Duration took, Duration other) {
  return took > std::max(kAnswerMax, other * kTimesSlower);
}

// Older times of other servers do not count, because the link may have been idle then.
bool SlowServers::drags(const Server& server) const {
  return server.answers == kAnswersNeeded && std::ranges::any_of(servers_, [&server](const auto& entry) {
           const Server& other = entry.second;
           return other.answers == kAnswersNeeded && other.newest_answered + kAskedTogether >= server.newest_answered &&
                  much_longer(server.usual_answer, std::max(other.usual_answer, other.newest_took));
         });
}

void SlowServers::answered(const std::string& address, TimePoint asked, TimePoint now, bool well, bool alone) {
  Server& server = servers_[address];
  auto found = alone ? server.owed.find(asked) : server.owed.end();
  const bool queued = found != server.owed.end() && found->second > kAnswerMax;
  if (found != server.owed.end()) server.owed.erase(found);
  if (!well) return;
  const Duration took = now - asked;
  if (!alone) {
    if (quickest_row_ != Duration() && much_longer(took, quickest_row_)) doubted_at_ = now;
    quickest_row_ = quickest_row_ == Duration() ? took : std::min(took, quickest_row_ * 21 / 20);
    return;
  }
  if (!queued) {
    server.usual_answer = server.answers == 0 ? took : (server.usual_answer * 3 + took) / 4;
    server.answers = std::min(server.answers + 1, kAnswersNeeded);
  }
  if (asked < server.newest_answered) return;
  server.newest_answered = asked;
  server.newest_took = took;
}

bool SlowServers::waits() const {
  return std::ranges::any_of(servers_, [](const auto& entry) { return !entry.second.owed.empty(); });
}

std::vector<std::string> SlowServers::owing_since(TimePoint time) const {
  std::vector<std::string> found;
  for (const auto& [address, server] : servers_) {
    if (!server.owed.empty() && server.owed.begin()->first <= time) found.push_back(address);
  }
  return found;
}

bool SlowServers::overdue(const Server& server, TimePoint now) {
  if (server.owed.empty()) return false;
  const auto& [asked, queued] = *server.owed.begin();
  return asked + queued + kOwedMax <= now;
}

std::vector<std::string> SlowServers::laggards(TimePoint now) const {
  std::vector<std::string> found;
  for (const auto& [address, server] : servers_) {
    const bool dragging = drags(server);
    if (dragging) found.push_back(address);
    if (dragging || !overdue(server, now)) continue;
    const TimePoint since = server.owed.begin()->first;
    const bool others_answer = std::ranges::any_of(servers_, [&, name = &address](const auto& other) {
      const bool answers = other.second.newest_answered + kAskedTogether >= since && !overdue(other.second, now);
      return &other.first != name && answers && now - since > other.second.newest_took * kTimesLater;
    });
    if (others_answer) found.push_back(address);
  }
  return found;
}

bool SlowServers::in_doubt(TimePoint now) const {
  if (doubted_at_ != TimePoint{} && now < doubted_at_ + kOwedMax) return true;
  return std::ranges::any_of(servers_, [now](const auto& entry) { return overdue(entry.second, now); });
}

bool SlowServers::Pause::begin(TimePoint now) {
  if (now < until) return false;
  const bool again = now < until + length;
  length = again ? std::min<Duration>(length * 2, kSlowForMax) : kSlowForMin;
  until = now + length;
  return true;
}

void SlowServers::mark(const std::string& address, TimePoint now) {
  Server& server = servers_[address];
  if (server.for_all.begin(now)) server.answers = 0;
}

bool SlowServers::slow(const std::string& address, TimePoint now) const {
  auto found = servers_.find(address);
  return found != servers_.end() && now < found->second.for_all.until;
}

bool SlowServers::slow_for_reads(const std::string& address, TimePoint now) const {
  auto found = servers_.find(address);
  return found != servers_.end() && now < std::max(found->second.for_all.until, found->second.for_reads.until);
}

}  // namespace cairn
