#include "fs/client/takeover.h"

#include <algorithm>
#include <utility>

#include "common/base/log.h"

namespace cairn {

namespace {
constexpr size_t kFilesAtOnce = 1024;  // per request for attributes
constexpr Duration kNewSessionWait = std::chrono::seconds(2);
}  // namespace

Takeover::Takeover(Parts parts) : parts_(parts), kernel_served_(parts.world.executor()) {}

// ---------------------------------------------------------------- tables

void Takeover::restore() {
  waits_for_kernel_ = true;
  restore_inodes();
  restore_writes();
  parts_.locks.restore([this](Handles::Id handle) { return parts_.handles.find(handle) != nullptr; });
  parts_.journal.restore(parts_.jobs);
  parts_.orders.restore();
  parts_.kernel_reset.restore();
  parts_.withheld.restore();
  if (!parts_.options.starts_new_session || parts_.withheld.empty()) return;
  log_error("client.files_not_saved", "files={} error={}", parts_.withheld.size(),
            quoted("they may cause the crashes"));
  while (!parts_.withheld.empty())
    parts_.withheld.drop_oldest();
}

void Takeover::restore_inodes() {
  Inodes& inodes = parts_.inodes;
  std::vector<StateMemory::Found<KeptInode>> all = parts_.memory.take<KeptInode>();
  for (auto& [record, kept, tail, data] : all) {
    Inode& inode = inodes.get(InodeId(kept.inode));
    inode.record = std::move(record);
    inode.attributes.type = static_cast<FileType>(kept.type);
    inodes.restore_losses(inode, kept);
    inode.synced = (kept.flags & KeptInode::kSynced) != 0;
    if ((kept.flags & KeptInode::kClosed) != 0) inode.close_report = CloseReport::kInherited;
    parts_.leases.restore(inode, kept);
  }
  for (auto& found : parts_.memory.take<KeptHandle>()) {
    Inode& inode = inodes.get(InodeId(found.value.inode));
    parts_.files.opened(inode, (found.value.flags & KeptHandle::kWrite) != 0);
    parts_.handles.restore(inode, std::move(found));
  }
  for (const auto& found : all)
    parts_.files.restore(inodes.get(InodeId(found.value.inode)), found.value);
}

void Takeover::restore_writes() {
  for (auto& found : parts_.memory.take<KeptContent>())
    writes_[InodeId(found.value.inode)].changes.push_back(std::move(found));
  for (auto& found : parts_.memory.take<KeptContentTime>())
    writes_[InodeId(found.value.inode)].time = std::move(found);
  for (auto& [id, writes] : writes_) {
    std::ranges::sort(writes.changes, {}, [](const auto& change) { return change.value.serial; });
    Inode& file = parts_.inodes.get(id);
    std::string_view tail = writes.time ? writes.time->tail : "";
    file.parent = InodeId(take_from_record<uint64_t>(tail));
    written_.emplace_back(file);
  }
}

// ---------------------------------------------------------------- the masters

Task<void> Takeover::resume() {
  MasterLink& master = parts_.master;
  const SessionId session = master.session();
  Result<void> done = Error(ErrorCode::kCorrupt, "the state of the previous process is damaged");
  if (parts_.options.starts_new_session) {
    done = Error(ErrorCode::kIo, "too many processes in a row have failed with this state");
  } else if (parts_.memory.damaged() == 0) {
    done = co_await complete(master.request_deadline());
  }
  if (done && session != master.session()) done = Error(ErrorCode::kSessionEnded, "the session has ended");
  if (!done) {
    log_warning("client.not_resumed", "session={} error={}", session, quoted(done.error().message()));
    lost();
    co_await master.give_up_session(session);
    // Locks and journal are dropped when the new session begins. A program that ran before would get a second error.
    (void)co_await master.wait_valid(parts_.world.clock().now() + kNewSessionWait);
  }
  written_.clear();
  parts_.journal.start();
  parts_.grants.return_inherited();
  parts_.locks.report_restored();
}

void Takeover::lost() {
  if (!waits_for_kernel_) return;
  for (const KeptChange& change : parts_.master.unanswered())
    parts_.effects.unknown(change.request);
  parts_.master.forget_unanswered();
  parts_.effects.inherit();
  parts_.effects.lost();
  for (const auto& [inode, writes] : std::exchange(writes_, {}))
    lose_writes(inode, writes, "the session could not be continued");
}

Task<Result<void>> Takeover::complete(Deadline deadline) {
  const SessionId session = parts_.master.session();
  Result<void> done = co_await parts_.master.wait_valid(deadline);
  for (const KeptChange& change : parts_.master.unanswered()) {
    if (change.sequence == KeptChange::kOfEndedSession) {
      parts_.effects.unknown(change.request);
    } else if (done && session == parts_.master.session() && change.journal_entries == 0) {
      done = co_await learn_outcome(change, deadline);
    }
  }
  parts_.master.forget_unanswered_of_ended_sessions();
  if (!done || session != parts_.master.session()) co_return done;
  parts_.effects.inherit();
  parts_.journal.start();
  done = co_await parts_.journal.wait_told({}, deadline);
  if (done) done = co_await resume_writes(deadline);
  co_return done;
}

// Sends a change that does nothing, under the number of the unanswered one. If the masters have made that one, they
// return its reply. Otherwise they never will, because its number is used now.
//
// The two replies must differ. Operations on trees have empty ones, so they need a change with a visible reply: escrow
// of an account that does not exist.
Task<Result<void>> Takeover::learn_outcome(KeptChange change, Deadline deadline) {
  MetaOp nothing = change.about_trees != 0 ? MetaOp(EscrowOp{}) : MetaOp(ReturnChunksOp{});
  Result<MutationReply> reply =
      co_await parts_.master.mutate_until(std::move(nothing), deadline, {.sequence = change.sequence});
  if (!reply) {
    const bool unknown = outcome_unknown(reply.code()) || reply.failed_with(ErrorCode::kSessionEnded);
    if (!unknown) co_return Result<void>();  // the change was refused
    parts_.effects.unknown(change.request);
    co_return reply.error();
  }
  const bool made = change.about_trees != 0 ? reply->escrow.bytes == 0 : reply->attributes.inode || reply->parent.inode;
  if (made) parts_.effects.changed(change.request, *reply);
  if (reply->inode_count > 0) parts_.journal.add_numbers(reply->first_inode, reply->inode_count);
  for (const ChunkGrant& grant : reply->grants)
    parts_.grants.inherit(grant.chunk);
  co_return Result<void>();
}

// ---------------------------------------------------------------- written data

// A writer needs the file's attributes, which the last commits of the previous process may have changed.
Task<Result<void>> Takeover::resume_writes(Deadline deadline) {
  const SessionId session = parts_.master.session();
  while (!writes_.empty()) {
    RefreshRequest request;
    for (auto it = writes_.begin(); it != writes_.end() && request.inodes.size() < kFilesAtOnce; ++it)
      request.inodes.push_back(it->first);
    auto reply = co_await parts_.master.ask_until(request, deadline, session);
    if (!reply) co_return reply.error();
    if (reply->attributes.size() != request.inodes.size()) co_return Error(ErrorCode::kBadMessage, "attributes");
    for (size_t i = 0; i < request.inodes.size(); ++i) {
      InheritedWrites writes = std::move(writes_.extract(request.inodes[i]).mapped());
      if (!reply->attributes[i].inode) {  // it was deleted, or never made
        if (parts_.withheld.is_collecting(request.inodes[i])) lose_writes(request.inodes[i], writes, "it was refused");
        continue;
      }
      if (!writes.intact()) {
        if (writes.time) writes.time->value.flags = 0;  // synced data is lost too
        lose_writes(request.inodes[i], writes, "the data in memory is damaged");
        continue;
      }
      Inode& inode = parts_.inodes.open_file(reply->attributes[i]);
      inode.lease.writes = inode.lease.tenure != 0;
      const std::vector<Author> authors = authors_of(writes);
      parts_.files.writer(inode).resume(std::move(writes), authors);
    }
  }
  co_return Result<void>();
}

std::vector<Author> Takeover::authors_of(const InheritedWrites& writes) {
  std::vector<Author> authors;
  std::string_view tail = writes.time ? writes.time->tail : "";
  for ((void)take_from_record<uint64_t>(tail); !tail.empty();) {
    const auto kept = take_from_record<KeptAuthor>(tail);
    authors.push_back({.job = parts_.jobs.of_group(static_cast<uint32_t>(kept.group)), .handle = kept.handle});
  }
  return authors;
}

void Takeover::lose_writes(InodeId id, const InheritedWrites& writes, const char* reason) {
  if (!writes.time && writes.changes.empty()) return;
  if (writes.time && (writes.time->value.flags & KeptContentTime::kSynced) != 0) return;
  uint64_t bytes = 0;
  for (const auto& change : writes.changes)
    bytes += change.data.size();
  log_error("client.writes_lost", "inode={} bytes={} reason={}", id, bytes, quoted(reason));
  Inode& file = parts_.inodes.get(id);
  const std::vector<Author> authors = authors_of(writes);
  const bool is_removed = file.file && file.file->removed != LocalFile::Removed::kNo;
  if (parts_.options.saves_files_as && !is_removed && writes.intact())
    parts_.withheld.add_content(id, std::nullopt, file.parent, {}, writes.content());
  parts_.inodes.lose_data(file);
  parts_.handles.write_failed(id, Error(ErrorCode::kIo, "written data was lost"));
  parts_.handles.data_lost(id, authors);
  parts_.kernel_reset.forget_when_served();
}

// ---------------------------------------------------------------- the kernel

Task<void> Takeover::wait_for_kernel() {
  while (waits_for_kernel_)
    co_await kernel_served_.wait();
}

// A lapsed session gets no time until it has answered, and this process reaches the kernel only after it has time.
// An early answer is safe, because all of the kernel's timeouts have expired. Only its pages remain.
Task<bool> Takeover::wait_to_answer(Recall recall) {
  while (waits_for_kernel_ && !may_answer_early(recall))
    co_await kernel_served_.wait();
  if (!waits_for_kernel_) co_return false;
  Inode& inode = parts_.inodes.get(recall.inode);
  const bool has_pages = recall.kind == RecallKind::kContent && inode.attributes.type != FileType::kDirectory;
  if (has_pages) parts_.kernel_reset.forget_when_served(inode);
  co_return true;
}

// Changes and locks of the previous process must reach the masters before the answer, which needs time.
bool Takeover::may_answer_early(const Recall& recall) const {
  const RecallKind kind = recall.kind;
  const bool is_shared = kind == RecallKind::kName || kind == RecallKind::kAttributes || kind == RecallKind::kContent;
  if (!is_shared || !time_withheld_ || !parts_.master.suspended()) return false;
  const Inode& inode = parts_.inodes.get(recall.inode);
  const bool has_changes =
      has_writes(recall.inode) || inode.in_journal || (inode.writer() && inode.writer()->uncommitted());
  return inode.lease.tenure == 0 && !has_changes;
}

void Takeover::time_is_withheld() {
  time_withheld_ = true;
  kernel_served_.notify_all();
}

void Takeover::kernel_is_served() {
  waits_for_kernel_ = false;
  kernel_served_.notify_all();
}

}  // namespace cairn
