#include "fs/client/master/space_shares.h"

#include <algorithm>

#include "common/proto/space_share.h"

namespace cairn {

namespace {
constexpr uint64_t kShareBytesMin = 16 * kMiB;
constexpr uint64_t kShareGrows = 4;  // times the use between two reports
constexpr Duration kReportPeriod = std::chrono::seconds(1);
constexpr Duration kUnusedFor = std::chrono::seconds(10);  // then a share is returned
}  // namespace

SpaceShares::Taken::Taken(SpaceShares& shares, uint64_t bytes) : shares_(&shares), bytes_(bytes) {
  shares.taken_bytes_ += bytes;
}

SpaceShares::Taken::~Taken() {
  if (shares_) shares_->taken_bytes_ -= bytes_;
}

SpaceShares::Taken& SpaceShares::Taken::operator=(Taken&& other) noexcept {
  const Taken old(std::move(*this));
  add(std::move(other));
  return *this;
}

void SpaceShares::Taken::add(Taken&& other) {
  if (other.shares_) shares_ = other.shares_;
  bytes_ += std::exchange(other.bytes_, 0);
}

SpaceShares::SpaceShares(World& world, MasterLink& master, std::function<uint64_t()> unsynced_bytes)
    : clock_(world.clock()),
      master_(master),
      unsynced_bytes_(std::move(unsynced_bytes)),
      asking_(world.executor()),
      tasks_(world.executor(), world.clock()) {}

// ---------------------------------------------------------------- taking space

SpaceShares::Share& SpaceShares::use(Goal goal, uint8_t min_copies) {
  highest_goal_ = highest_goal_.at_least(goal);
  Share& share = shares_[{goal.copies(), min_copies}];
  share.used_at = clock_.now();
  return share;
}

std::optional<SpaceShares::Taken> SpaceShares::try_take(Goal goal, uint8_t min_copies, uint64_t bytes) {
  if (!are_promised()) return Taken();
  Share& share = use(goal, min_copies);
  if (bytes > share.left_bytes) return std::nullopt;
  share.left_bytes -= bytes;
  share.used_bytes += bytes;
  if (share.left_bytes < share.low_bytes) report_soon();
  return Taken(*this, bytes);
}

Task<Result<SpaceShares::Taken>> SpaceShares::ask(SpaceNeed need, bool is_exact, Deadline deadline) {
  const Result<Semaphore::Permit> turn = co_await master_.patience().acquire(asking_, 1, deadline);
  if (!turn) co_return Error(ErrorCode::kIo, "the masters did not promise free space in time");
  if (is_exact || !are_promised()) {
    if (std::optional<Taken> taken = try_take(need.goal, need.min_copies, need.bytes)) co_return std::move(*taken);
  }
  use(need.goal, need.min_copies).used_bytes += std::min(need.bytes, kShareBytesMax);
  AskSpaceRequest request = begin_report();
  request.need = need;
  const Result<AskSpaceReply> reply = co_await master_.ask_until(request, deadline);
  hear(request, reply);
  if (!reply) co_return reply.error();
  co_return Taken(*this, reply->needed_bytes);
}

// ---------------------------------------------------------------- reports

// A new leader expects a report from every mount.
void SpaceShares::tend() {
  const bool is_due = has_promise_ || !shares_.empty() || reported_term_ != master_.term();
  if (is_due && are_promised() && clock_.now() >= reported_at_ + kReportPeriod) report_soon();
}

void SpaceShares::report_soon() {
  if (!std::exchange(is_report_planned_, true)) tasks_.spawn(report());
}

Task<void> SpaceShares::report() {
  const Semaphore::Permit turn = co_await asking_.lock();
  if (!tasks_.stop_requested()) {
    reported_at_ = clock_.now();  // not in ask(): a refused call may wait for this mount's share to shrink
    const AskSpaceRequest request = begin_report();
    const Result<AskSpaceReply> reply = co_await master_.ask_session(request, clock_.now() + kMasterAttempt);
    hear(request, reply);
  }
  is_report_planned_ = false;
}

AskSpaceRequest SpaceShares::begin_report() {
  asked_term_ = master_.term();
  std::erase_if(shares_, [this](const auto& share) { return share.second.used_at + kUnusedFor < clock_.now(); });
  AskSpaceRequest request{.taken_bytes = taken_bytes_ + unsynced_bytes_(), .taken_goal = highest_goal_};
  for (auto& [kind, share] : shares_) {
    const uint64_t wanted =
        std::clamp(kShareGrows * std::exchange(share.used_bytes, 0), kShareBytesMin, kShareBytesMax);
    request.shares.push_back({kind.first, kind.second, share.left_bytes, wanted});
    share.low_bytes = 0;  // if this report fails, tend() repeats it
  }
  has_promise_ = true;
  return request;
}

void SpaceShares::hear(const AskSpaceRequest& request, const Result<AskSpaceReply>& reply) {
  if (reply.failed_with(ErrorCode::kNotSupported)) old_term_ = asked_term_;
  if (!reply || reply->share_bytes.size() != request.shares.size()) return;
  reported_term_ = asked_term_;
  has_promise_ = request.taken_bytes > 0 || !request.shares.empty();
  for (size_t i = 0; i < request.shares.size(); ++i) {
    const SpaceShare& sent = request.shares[i];
    Share& share = shares_[{sent.goal.copies(), sent.min_copies}];
    const uint64_t used_since = sent.left_bytes - share.left_bytes;
    share.left_bytes = reply->share_bytes[i] - std::min(reply->share_bytes[i], used_since);
    share.low_bytes = reply->share_bytes[i] / 2;
  }
}

}  // namespace cairn
