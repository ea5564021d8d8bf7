#include "fs/client/access_times.h"

#include <algorithm>
#include <utility>

#include "common/base/log.h"
#include "common/namespace/access_time.h"
#include "common/namespace/snapshot_inodes.h"

namespace cairn {

namespace {
constexpr Duration kHandOverTime = std::chrono::seconds(2);  // well below the time for the answer to a recall
constexpr size_t kNotedMax = 100'000;  // beyond this limit, reads of more inodes are not recorded
constexpr size_t kTimesMax = 256;      // the masters apply a request in one step, so it must be short
static_assert(kTimesMax <= kAccessTimesMax);
}  // namespace

AccessTimes::AccessTimes(World& world, MasterLink& master, Inodes& inodes, const ClientOptions& options)
    : clock_(world.clock()),
      master_(master),
      inodes_(inodes),
      rule_(options.read_only ? AccessTimeRule::kNever : options.access_times),
      directories_(options.directory_access_times),
      told_(world.executor()) {}

bool read_moves_atime(AccessTimeRule rule, const Attributes& seen, FileTime now) {
  if (rule == AccessTimeRule::kNever || seen.atime >= now) return false;
  if (rule == AccessTimeRule::kStrict) return true;
  // `now - seen.atime` could overflow.
  return seen.atime <= seen.mtime || seen.atime <= seen.ctime || seen.atime <= now - kAccessTimeDay;
}

bool AccessTimes::read(const Attributes& seen) {
  FileTime now = master_.now();
  if (!seen.inode || in_snapshot(seen.inode) || !read_moves_atime(rule_, seen, now)) return false;
  if (seen.type == FileType::kDirectory && !directories_) return false;
  if (noted_.size() >= kNotedMax && !noted_.contains(seen.inode)) return false;
  noted_[seen.inode] = now;
  return true;
}

void AccessTimes::overlay(Attributes& attributes) const {
  if (noted_.empty() && telling_.empty()) return;
  for (const std::map<InodeId, FileTime>* times : {&noted_, &telling_}) {
    auto found = times->find(attributes.inode);
    if (found != times->end()) attributes.atime = std::max(attributes.atime, found->second);
  }
}

Task<void> AccessTimes::forget(InodeId inode) {
  noted_.erase(inode);
  while (telling_.contains(inode)) {
    co_await told_.wait();
    noted_.erase(inode);  // a failed report has recorded it again
  }
}

Task<void> AccessTimes::hand_over(InodeId inode, bool rewritten) {
  const TimePoint deadline = clock_.now() + kHandOverTime;
  if (const auto found = noted_.find(inode); found != noted_.end()) {
    const Inode* known = inodes_.find(inode);
    if (rewritten && known && known->attributes.atime > found->second - kAccessTimeDay) noted_.erase(found);
  }
  while (noted_.contains(inode) && !telling_.empty() && clock_.now() < deadline)
    (void)co_await told_.wait_until(clock_, deadline);
  if (noted_.contains(inode) && telling_.empty()) (void)co_await tell_some(inode, deadline);
  co_await forget(inode);
}

bool AccessTimes::many() const {
  return noted_.size() >= kNotedMax / 10;
}

Task<void> AccessTimes::tell(Deadline deadline) {
  for (bool reported = true; reported;) {
    while (!telling_.empty())
      co_await told_.wait();
    if (noted_.empty()) break;
    reported = co_await tell_some(noted_.begin()->first, deadline);
  }
}

Task<bool> AccessTimes::tell_some(InodeId first, Deadline deadline) {
  telling_.insert(noted_.extract(first));
  while (!noted_.empty() && telling_.size() < kTimesMax)
    telling_.insert(noted_.extract(noted_.begin()));
  SetAccessTimesOp op;
  for (const auto& [inode, atime] : telling_)
    op.items.push_back({.inode = inode, .atime = atime});
  const SessionId session = master_.session();
  const Result<MutationReply> reply = co_await master_.mutate_until(std::move(op), deadline);
  for (const auto& [inode, atime] : std::exchange(telling_, {})) {
    if (reply) {
      Inode* known = inodes_.find(inode);
      if (known) known->attributes.atime = std::max(known->attributes.atime, atime);
    } else if (session == master_.session()) {  // otherwise the leases for these reads have ended
      noted_.try_emplace(inode, atime);
    }
  }
  told_.notify_all();
  if (!reply) log_debug("client.access_times_kept", "error={}", quoted(reply.error().message()));
  co_return reply.has_value();
}

}  // namespace cairn
