#include "master/claims/claim_guard.h"

#include <algorithm>
#include <array>
#include <utility>

#include "common/namespace/operations.h"
#include "master/namespace/trees/claims.h"

namespace cairn {
namespace {

constexpr size_t kClaimedInodesAtOnce = 1000;  // on the loop, if the records are in memory

// A commit only completes a write that had a lease. Settings, snapshots and goals do not change the tree's content.
std::vector<InodeId> changed_inodes(const MetaOp& op) {
  const Description what = describe(op);
  std::vector<InodeId> inodes;
  for (const NameUse& name : what.names)
    inodes.push_back(name.directory);
  if (const auto* purge = std::get_if<PurgeTrashOp>(&op)) return purge->inodes;
  if (const auto* restore = std::get_if<RestoreTrashOp>(&op)) {
    inodes.push_back(restore->inode);
    if (restore->file) inodes.push_back(restore->file);
  }
  if (what.commits || what.about_trees || std::holds_alternative<SetGoalOp>(op)) return inodes;
  for (const Want& want : what.rights) {
    if (want.inode && changes(want.need) && std::ranges::count(inodes, want.inode) == 0) inodes.push_back(want.inode);
  }
  return inodes;
}

bool is_moved_directory(const Attributes& inode) {
  return inode.inode && inode.type == FileType::kDirectory && inode.nlink > 0;
}

}  // namespace

InodeId claimed_by(const MetaOp& op) {
  if (const auto* claim = std::get_if<ClaimOp>(&op); claim && claim->change == ClaimChange::kTake)
    return claim->directory;
  const auto* mirror = std::get_if<MirrorOp>(&op);
  const bool takes = mirror && (mirror->change == MirrorChange::kTake || mirror->change == MirrorChange::kDemote);
  return takes ? mirror->directory : InodeId();
}

// Reads this master's own state: if it no longer leads, the rest of the request fails.
Task<Result<void>> ClaimGuard::check(SessionId session, InodeId inode) {
  if (!is_needed() || kept_.leases.exclusive_holder(inode) == session) co_return Result<void>();
  const Result<SessionRecord> record = core_.machine().session(session);
  if (!record) co_return sessions_.check(session);
  auto ask = [record = *record, inode](const RecordReader& records) { return check_claims(records, record, inode); };
  Result<void> allowed = core_.machine().read(ReadMode::kMemoryOnly, ask);
  if (!allowed.failed_with(ErrorCode::kNotCached)) co_return allowed;
  auto ask_disk = [ask](Machine& machine) { return machine.read(ReadMode::kMayBlock, ask); };
  allowed = co_await core_.read_blocking(std::move(ask_disk));
  co_return allowed;
}

Task<Result<void>> ClaimGuard::check(SessionId session, const MetaOp& op) {
  for (InodeId inode : changed_inodes(op)) {
    Result<void> allowed = co_await check(session, inode);
    if (!allowed) co_return allowed;
  }
  co_return Result<void>();
}

bool ClaimGuard::allows_now(SessionId session, InodeId inode) const {
  if (!is_needed()) return true;
  const Result<SessionRecord> record = core_.machine().session(session);
  auto ask = [&](const RecordReader& records) { return check_claims(records, *record, inode); };
  return record && core_.machine().read(ReadMode::kMemoryOnly, ask);
}

Task<Result<std::set<InodeId>>> ClaimGuard::keep_within(std::vector<InodeId> inodes, InodeId top) {
  std::set<InodeId> all;
  for (auto begin = inodes.begin(); begin != inodes.end();) {
    const auto end = begin + std::min<ptrdiff_t>(kClaimedInodesAtOnce, inodes.end() - begin);
    auto ask = [page = std::vector(begin, end), top](Machine& machine, ReadMode mode) {
      return machine.read(mode, [&](const RecordReader& records) -> Result<std::vector<InodeId>> {
        std::vector<InodeId> within = page;
        std::erase_if(within, [&](InodeId inode) { return !lies_within(records, inode, top); });
        return within;
      });
    };
    begin = end;
    const Result<std::vector<InodeId>> within = co_await core_.read(std::move(ask));
    if (!within) co_return within.error();
    all.insert(within->begin(), within->end());
  }
  co_return all;
}

// Only for those in the tree: others may be waiting for a stopped mount.
Task<Result<void>> ClaimGuard::wait_for_requests(InodeId top, TimePoint deadline) {
  const std::map<uint64_t, Writers::Request> requests = kept_.writers.under_way();
  std::vector<InodeId> inodes;
  for (const auto& [number, request] : requests)
    inodes.insert(inodes.end(), request.inodes.begin(), request.inodes.end());
  const Result<std::set<InodeId>> within = co_await keep_within(std::move(inodes), top);
  if (!within) co_return within.error();
  std::vector<uint64_t> numbers;
  for (const auto& [number, request] : requests) {
    if (std::ranges::any_of(request.inodes, [&](InodeId inode) { return within->contains(inode); }))
      numbers.push_back(number);
  }
  const Result<void> ended = co_await kept_.writers.wait_for(std::move(numbers), deadline);
  co_return ended;
}

Task<Result<std::vector<Recalls::Holding>>> ClaimGuard::find_others(SessionId session, InodeId top) {
  const std::vector<std::pair<SessionId, InodeId>> leases = kept_.leases.exclusive_of_others(session);
  std::vector<InodeId> inodes;
  for (const auto& [holder, inode] : leases)
    inodes.push_back(inode);
  const Result<std::set<InodeId>> within = co_await keep_within(std::move(inodes), top);
  if (!within) co_return within.error();
  std::vector<Recalls::Holding> holdings;
  for (const auto& [holder, inode] : leases) {
    if (!within->contains(inode)) continue;
    if (holdings.empty() || holdings.back().session != holder) holdings.push_back({holder, {}});
    holdings.back().inodes.push_back(inode);
  }
  co_return holdings;
}

// A recalled mount reports the files that it has created, and so gets their leases. This is why there are rounds. A
// request that has passed the check under a lease may get a new one after that has ended, so two rounds must be empty.
Task<Result<void>> ClaimGuard::recall_others(SessionId session, InodeId top, TimePoint deadline) {
  Result<void> done = co_await sessions_.wait_reclaimed(deadline);
  for (int empty_rounds = 0; done && empty_rounds < 2;) {
    done = co_await wait_for_requests(top, deadline);
    if (!done) break;
    Result<std::vector<Recalls::Holding>> holdings = co_await find_others(session, top);
    if (!holdings) co_return holdings.error();
    empty_rounds = holdings->empty() ? empty_rounds + 1 : 0;
    if (holdings->empty()) continue;
    if (core_.world().clock().now() >= deadline)
      co_return Error(ErrorCode::kOverload, "other mounts are still writing their data back");
    co_await kept_.recalls.take_back(std::move(*holdings), deadline);
  }
  co_return done;
}

// A rename recalls the inodes that it moves, but not those below them. An exchange moves a second inode the other way.
Task<Result<void>> ClaimGuard::enforce(SessionId session, InodeId claimed, const MutationReply* reply,
                                       TimePoint deadline) {
  const InodeId from = reply->parent.inode, to = reply->new_parent.inode;
  const InodeId moved = is_moved_directory(reply->attributes) ? reply->attributes.inode : InodeId();
  const InodeId exchanged = is_moved_directory(reply->replaced) ? reply->replaced.inode : InodeId();
  using Tops = std::array<InodeId, 2>;
  Result<Tops> tops = Tops{claimed};
  if (from && to && from != to && (moved || exchanged)) {
    // A claim that was just taken recalls only what is still in its tree. So a move between two claims of one mount
    // needs recalls, too. Their mounts can also differ, if one claim was taken just after the move.
    auto ask = [=](const RecordReader& records) -> Result<Tops> {
      const std::optional<ClaimInfo> was = nearest_claim(records, {}, from), is = nearest_claim(records, {}, to);
      if (was && is && was->path == is->path) return Tops{};
      return Tops{is ? moved : InodeId(), was ? exchanged : InodeId()};
    };
    tops = core_.machine().read(ReadMode::kMemoryOnly, ask);
    auto ask_disk = [ask](Machine& machine) { return machine.read(ReadMode::kMayBlock, ask); };
    if (tops.failed_with(ErrorCode::kNotCached)) tops = co_await core_.read_blocking(std::move(ask_disk));
  }
  if (!tops) co_return tops.error();
  Result<void> done;
  for (const InodeId top : *tops) {
    if (done && top) done = co_await recall_others(session, top, deadline);
  }
  co_return done;
}

}  // namespace cairn
