#include "master/consensus/group_changes.h"

#include <algorithm>

#include "common/base/check.h"
#include "common/base/log.h"

namespace cairn {

namespace {
constexpr Duration kLookAgain = std::chrono::milliseconds(50);
// Limits how often leadership moves if no master has enough space.
constexpr Duration kStepAsideInterval = std::chrono::seconds(30);
// For so long, callers are asked to retry with the next leader. After that they get kNoSpace.
constexpr Duration kStepAsideLimit = std::chrono::seconds(5);
constexpr uint64_t kSuccessorSilentMs = 3000;

// Voters follow each other in the order of their ids. The core's own choice could alternate between two full masters.
MasterId successor_of(MasterId self, std::vector<GroupMember> members, size_t attempt) {
  std::erase_if(members, [self](const GroupMember& member) {
    return member.master == self || member.role != GroupRole::kVoter || member.silent_ms > kSuccessorSilentMs;
  });
  std::ranges::sort(members, {}, [self](const GroupMember& member) { return member.master.value - self.value; });
  return members.empty() ? MasterId() : members[attempt % members.size()].master;
}
}  // namespace

Result<void> GroupChanges::check_leading() const {
  if (tasks_.stop_requested() || steps_.stopped()) return ErrorCode::kCancelled;
  if (!steps_.leading()) return steps_.not_leader();
  return {};
}

Task<Result<void>> GroupChanges::wait_a_moment(TimePoint deadline) {
  Result<void> leads = check_leading();
  if (!leads) co_return leads;
  if (clock_.now() >= deadline)
    co_return Error(ErrorCode::kTimeout, "the change of the group of masters took too long");
  Result<void> slept = co_await tasks_.sleep_until(std::min(deadline, clock_.now() + kLookAgain));
  co_return slept;
}

// `members` must come from the present group, with no change under way. An older list would undo another change, and
// could differ from the group by two voters.
Task<Result<void>> GroupChanges::change_to(std::vector<GroupMember> members, TimePoint deadline) {
  CHECK(!steps_.is_changing());
  Result<void> leads = check_leading();
  if (!leads) co_return leads;
  Result<std::string> payload = encode_group(members);
  if (!payload) co_return payload.error();
  auto entry = std::make_shared<RaftEntry>();
  entry->type = CAIRN_RAFT_CHANGE;
  entry->payload = std::move(*payload);

  const LogIndex before = steps_.last_index();
  const Term in_term = steps_.term();
  submit_(std::move(entry));
  if (steps_.stopped()) co_return ErrorCode::kCancelled;
  if (steps_.last_index() == before) co_return Error(ErrorCode::kBusy, "leadership is being transferred: try again");
  const LogIndex index = before + 1;
  const Error lost(ErrorCode::kUnavailable, "leadership was lost while the group was being changed: try again");
  while (steps_.committed() < index) {
    Result<void> waited = co_await wait_a_moment(deadline);
    if (waited.failed_with(ErrorCode::kNotLeader)) co_return lost;
    if (!waited) co_return waited;
  }
  if (steps_.term() != in_term) co_return lost;
  log_info("master.group_changed", "index={} members={}", index, members.size());
  co_return Result<void>();
}

Task<Result<void>> GroupChanges::add_member(MasterId master, std::string address, TimePoint deadline) {
  for (;;) {
    Result<void> leads = check_leading();
    if (!leads) co_return leads;
    std::vector<GroupMember> group = steps_.members();
    auto found = std::ranges::find(group, master, &GroupMember::master);
    auto same = std::ranges::find(group, address, &GroupMember::address);
    if (found == group.end() && same != group.end())
      co_return Error(ErrorCode::kExists, "master " + to_string(same->master) + " already has the address " + address +
                                              ": remove it first");
    if (steps_.is_changing()) {
      // Wait below. A promotion, too, counts only when it is committed.
    } else if (found == group.end()) {
      group.push_back({.master = master, .address = address, .role = GroupRole::kSpare});
      Result<void> added = co_await change_to(std::move(group), deadline);
      if (!added) co_return added;
      continue;
    } else if (found->role == GroupRole::kVoter) {
      co_return Result<void>();
    } else if (const int caught_up = steps_.catch_up_status(master); caught_up == CAIRN_RAFT_CATCH_UP_FINISHED) {
      found->role = GroupRole::kVoter;
      Result<void> promoted = co_await change_to(std::move(group), deadline);
      if (!promoted) co_return promoted;
      continue;
    } else if (caught_up != CAIRN_RAFT_CATCH_UP_RUNNING) {
      // Not started yet, or given up because the master was too slow (it may be fetching a checkpoint): start again.
      steps_.catch_up(master);
    }
    Result<void> waited = co_await wait_a_moment(deadline);
    if (!waited) co_return waited;
  }
}

Task<Result<void>> GroupChanges::remove_member(MasterId master, TimePoint deadline) {
  for (;;) {
    Result<void> leads = check_leading();
    if (!leads) co_return leads;
    std::vector<GroupMember> group = steps_.members();
    auto found = std::ranges::find(group, master, &GroupMember::master);
    if (found == group.end()) co_return Result<void>();
    auto voters = std::ranges::count(group, GroupRole::kVoter, &GroupMember::role);
    if (found->role == GroupRole::kVoter && voters == 1)
      co_return Error(ErrorCode::kInvalid,
                      "master " + to_string(master) + " is the group's last voter: add another master first");
    if (master == steps_.self()) {
      Result<void> handed = co_await transfer_leadership(MasterId(), deadline);
      co_return handed ? steps_.not_leader() : handed;
    }
    if (!steps_.is_changing()) {
      group.erase(found);
      Result<void> removed = co_await change_to(std::move(group), deadline);
      if (removed) others_.forget(master);
      co_return removed;
    }
    Result<void> waited = co_await wait_a_moment(deadline);
    if (!waited) co_return waited;
  }
}

Task<Result<void>> GroupChanges::transfer_leadership(MasterId to, TimePoint deadline) {
  Result<void> leads = check_leading();
  if (!leads) co_return leads;
  if (to == steps_.self()) co_return Result<void>();
  const Term in_term = steps_.term();
  if (!steps_.is_transferring()) {
    Result<void> begun = steps_.transfer(to);
    if (!begun) co_return begun;
  }
  while (steps_.leading() && steps_.term() == in_term) {
    if (!steps_.is_transferring())
      co_return Error(ErrorCode::kUnavailable, "the other master did not take over in time; this one still leads");
    Result<void> waited = co_await wait_a_moment(deadline);
    if (waited.failed_with(ErrorCode::kNotLeader)) break;
    if (!waited) co_return waited;
  }
  log_info("master.handed_over", "term={}", in_term);
  co_return Result<void>();
}

void GroupChanges::step_aside(uint64_t free_bytes, std::function<bool()> is_unfit) {
  if (!steps_.leading() || steps_.is_sole_voter() || clock_.now() < next_step_aside_) return;
  next_step_aside_ = clock_.now() + kStepAsideInterval;
  log_warning("master.stepping_aside", "free_bytes={}", free_bytes);
  tasks_.spawn(try_to_step_aside(std::move(is_unfit)));
}

Task<void> GroupChanges::try_to_step_aside(std::function<bool()> is_unfit) {
  stepping_aside_ = true;
  const TimePoint end = clock_.now() + kStepAsideLimit;
  size_t attempt = 0;
  Result<void> handed = co_await transfer_leadership(successor_of(steps_.self(), others_.members(), attempt), end);
  // The core gives up after an election timeout, so try again.
  while (!handed && steps_.leading() && is_unfit() && clock_.now() < end) {
    Result<void> slept = co_await tasks_.sleep_for(kLookAgain);
    if (!slept) break;
    handed = co_await transfer_leadership(successor_of(steps_.self(), others_.members(), ++attempt), end);
  }
  stepping_aside_ = false;
  if (!handed) log_warning("master.still_leading", "error={}", quoted(handed.error().message()));
}

}  // namespace cairn
