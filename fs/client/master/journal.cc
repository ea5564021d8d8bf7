#include "fs/client/master/journal.h"

#include <algorithm>
#include <ranges>
#include <string>

#include "common/base/error_from_text.h"
#include "common/base/log.h"
#include "common/namespace/operations.h"
#include "common/proto/codec.h"

namespace cairn {

namespace {
constexpr size_t kMessageBytesMax = 160 * kKiB;  // a command of the masters' log is limited to 256 KiB
constexpr size_t kEntryBytes = 256;              // of an entry without names and lists
constexpr size_t kOriginBytes = 48;              // without its names
constexpr Duration kSendAgain = std::chrono::seconds(1);
constexpr size_t kNamesLogged = 10;

size_t size_of(const MetaOp& op) {
  size_t bytes = kEntryBytes;
  for (const NameUse& name : describe(op).names)
    bytes += name.name.size();
  if (const auto* create = std::get_if<CreateOp>(&op)) bytes += create->symlink_target.size();
  if (const auto* xattr = std::get_if<SetXattrOp>(&op)) bytes += xattr->name.size() + xattr->value.size();
  if (const auto* commit = std::get_if<CommitOp>(&op))
    bytes += commit->chunks.size() * 64 + (commit->reservations.size() + commit->overwritten.size()) * 24;
  return bytes;
}

size_t size_of(const Origin& origin) {
  return origin == Origin() ? 0 : kOriginBytes + origin.program.size() + origin.name.size();
}

// The masters may accept the same message later.
bool for_now(const Error& error) {
  return error.code == ErrorCode::kNoSpace || error.code == ErrorCode::kOverload || is_masters_trouble(error.code);
}
}  // namespace

Journal::Journal(World& world, MasterLink& master, Inodes& inodes)
    : world_(world),
      master_(master),
      inodes_(inodes),
      news_(world.executor()),
      send_now_(world.executor()),
      changes_(
          world.metrics().counter("cairn_client_journal_changes_total",
                                  "metadata changes that this mount made under an exclusive lease and reported later")),
      messages_(world.metrics().counter("cairn_client_journal_messages_total", "messages that reported such changes")),
      differ_(world.metrics().counter("cairn_client_journal_differ_total",
                                      "changes that had another result on the masters than on this mount: a defect")),
      tasks_(world.executor(), world.clock()) {}

void Journal::start() {
  if (std::exchange(started_, true)) return;
  tasks_.on_stop([this] { send_now_.notify_all(); });
  tasks_.spawn(send_forever());
  ask_for_numbers();
}

Task<void> Journal::stop() {
  co_await tasks_.stop();
  news_.notify_all();
}

// ---------------------------------------------------------------- for the mount's next process

void Journal::keep(Entry& entry) {
  StateMemory& memory = master_.memory();
  if (!memory.enabled()) return;
  const uint64_t serial = memory.next_serial() << KeptJournalEntry::kGroupBits;
  KeptJournalEntry kept{.serial = KeptJournalEntry::kHasGroup | serial | group_of(entry.job), .at = entry.entry.at};
  CHECK(entry.touched.size() <= std::size(kept.touched));
  std::ranges::transform(entry.touched, kept.touched, &InodeId::value);
  memory.put(entry.record, kept, encode(entry.entry.op));
}

void Journal::keep_numbers() {
  std::string tail;
  for (const InodeNumbers::Range& range : numbers_.ranges())
    tail += bytes_of_record(range);
  master_.memory().put(numbers_record_, KeptInodeNumbers{.ranges = numbers_.ranges().size()}, tail);
}

void Journal::restore(Jobs& jobs) {
  for (auto& [record, kept, tail, data] : master_.memory().take<KeptInodeNumbers>()) {
    while (!tail.empty()) {
      const auto range = take_from_record<InodeNumbers::Range>(tail);
      numbers_.add(InodeId(range.first), range.count);
    }
    numbers_record_ = std::move(record);
  }
  std::vector<StateMemory::Found<KeptJournalEntry>> all = master_.memory().take<KeptJournalEntry>();
  std::ranges::sort(all, {}, [](const auto& found) { return found.value.serial; });
  for (auto& [record, kept, tail, data] : all) {
    // An operation of a later release cannot be read. The masters refuse the empty one, which is then logged.
    Entry entry{.entry = {.at = kept.at, .op = decode<MetaOp>(tail).value_or(ReleaseOrphansOp{})},
                .record = std::move(record),
                .inherited = true};
    if ((kept.serial & KeptJournalEntry::kHasGroup) != 0)
      entry.job = jobs.of_group(kept.serial % (1U << KeptJournalEntry::kGroupBits));
    for (uint64_t inode : kept.touched) {
      if (inode != 0) entry.touched.emplace_back(inode);
    }
    append(std::move(entry));
  }
  for (const KeptChange& change : master_.unanswered()) {
    if (change.journal_entries > 0)
      unanswered_ = {.journal_entries = change.journal_entries, .sequence = change.sequence};
  }
}

// ---------------------------------------------------------------- inode numbers

void Journal::add_numbers(InodeId first, uint32_t count) {
  numbers_.add(first, count);
  keep_numbers();
}

InodeId Journal::take_number() {
  InodeId number = numbers_.next();
  if (number) CHECK(numbers_.use(number));
  keep_numbers();
  if (numbers_.left() < kInodesGrantedMax / 2) ask_for_numbers();
  return number;
}

void Journal::ask_for_numbers() {
  if (!master_.takes_journals() || std::exchange(asking_for_numbers_, true)) return;
  tasks_.spawn(get_numbers());
}

Task<void> Journal::get_numbers() {
  SessionId session = master_.session();
  Result<MutationReply> reply = co_await master_.mutate(GrantInodesOp{.count = kInodesGrantedMax});
  bool ours = reply && session == master_.session();
  if (ours) kept_by_masters_ = true;
  if (ours && reply->inode_count > 0) add_numbers(reply->first_inode, reply->inode_count);
  if (!reply) log_debug("client.no_inode_numbers", "error={}", quoted(reply.error().message()));
  // Near the cluster's limit for inodes there are none. Do not ask again for each new file.
  Result<void> slept;
  if (!ours || reply->inode_count == 0) slept = co_await tasks_.sleep_for(kSendAgain);
  asking_for_numbers_ = false;
  // Before the first answer, this mount makes no changes itself, so nothing else would ask again.
  if (slept && !kept_by_masters_) ask_for_numbers();
}

// ---------------------------------------------------------------- changes

Task<Result<void>> Journal::wait_for_room(Deadline deadline) {
  for (;;) {
    bool old = !entries_.empty() && entries_.front().added + kJournalAgeMax < world_.clock().now();
    if (entries_.size() < kJournalWaitingMax && bytes_ < kJournalBytesMax && !old) co_return Result<void>();
    const NamedWait wait(world_.executor().causes(), world_.clock());
    Result<void> waited = co_await master_.patience().wait(news_, deadline);
    wait.end(WaitKind::kMemory);
    if (!waited) co_return Error(ErrorCode::kIo, "the masters did not accept earlier changes in time");
  }
}

uint64_t Journal::append(Entry entry) {
  entry.bytes = size_of(entry.entry.op) + size_of(entry.entry.origin);
  entry.added = world_.clock().now();
  uint64_t place = ++last_;
  for (InodeId id : entry.touched) {
    Inode& inode = inodes_.get(id);
    inode.journaled = place;
    inode.in_journal = true;
  }
  if (!entry.inherited) keep(entry);
  bytes_ += entry.bytes;
  entries_.push_back(std::move(entry));
  changes_.add();
  if (entries_.size() == 1 || message_is_full()) send_now_.notify_all();
  return place;
}

uint64_t Journal::add(MetaOp op, FileTime at, const std::vector<InodeId>& touched, RequestId request, JobId job) {
  Origin origin = master_.origin_of(op, request);
  return append(
      {.entry = {.at = at, .op = std::move(op), .origin = std::move(origin)}, .touched = touched, .job = job});
}

Task<Result<MutationReply>> Journal::commit(CommitOp op, bool urgent, Deadline deadline) {
  InodeId id = op.inode;
  auto outcome = std::make_shared<Outcome>();  // the entry may outlive this call
  JournalEntry entry{.at = master_.now(), .op = std::move(op)};
  entry.origin = master_.origin_of(entry.op, 0);
  append({.entry = std::move(entry), .touched = {id}, .outcome = outcome});
  if (urgent) hurry(last_);
  while (!outcome->known) {
    Result<void> waited = co_await master_.patience().wait(news_, deadline);
    if (!waited) co_return Error(ErrorCode::kIo, "the masters did not accept the change in time");
    if (tasks_.stop_requested() && !outcome->known) co_return Error(ErrorCode::kCancelled);
  }
  if (!outcome->result) co_return outcome->result.error();
  MutationReply reply;
  if (const Inode* inode = inodes_.find(id)) reply.attributes = inode->attributes;
  co_return reply;
}

Task<Result<void>> Journal::wait_for(uint64_t place, Deadline deadline) {
  if (place <= acknowledged_) co_return Result<void>();
  hurry(place);
  uint64_t losses = losses_;
  while (acknowledged_ < place && losses == losses_) {
    Result<void> waited = co_await master_.patience().wait(news_, deadline);
    if (!waited) co_return Error(ErrorCode::kIo, "the masters did not accept earlier changes in time");
    if (tasks_.stop_requested()) co_return Error(ErrorCode::kCancelled);
  }
  bool there = losses == losses_ || place <= kept_;
  co_return there ? Result<void>() : session_ended(ErrorCode::kSessionEnded);
}

bool Journal::untold(InodeId id) const {
  if (entries_.empty() || !id) return !entries_.empty();
  const Inode* inode = inodes_.find(id);
  return inode && inode->in_journal;
}

Task<Result<void>> Journal::wait_told(InodeId id, Deadline deadline) {
  if (!untold(id)) return wait_for(0, deadline);
  return wait_for(id ? inodes_.find(id)->journaled : last_, deadline);
}

// ---------------------------------------------------------------- sending

JournalOp Journal::next_message() const {
  JournalOp op;
  size_t bytes = 0;
  for (const Entry& entry : entries_) {
    bytes += entry.bytes;
    const bool full = unanswered_.sequence != 0 ? op.entries.size() == unanswered_.journal_entries
                                                : op.entries.size() == entries_at_once_ || bytes > kMessageBytesMax;
    if (!op.entries.empty() && full) break;
    op.entries.push_back(entry.entry);
  }
  return op;
}

bool Journal::message_is_full() const {
  return entries_.size() >= entries_at_once_ || bytes_ >= kMessageBytesMax;
}

void Journal::hurry(uint64_t place) {
  if (place <= hurried_) return;
  hurried_ = place;
  send_now_.notify_all();
}

Task<void> Journal::gather() {
  TimePoint until = entries_.front().added + kJournalGather;
  while (!entries_.empty() && hurried_ <= acknowledged_ && !message_is_full() && !tasks_.stop_requested()) {
    Result<void> notified = co_await send_now_.wait_until(world_.clock(), until);
    if (!notified) co_return;
  }
}

Task<void> Journal::send_forever() {
  while (!tasks_.stop_requested()) {
    if (entries_.empty()) {
      co_await send_now_.wait();
      continue;
    }
    co_await gather();
    if (entries_.empty()) continue;  // lost with the session
    JournalOp message = next_message();
    size_t count = message.entries.size();
    uint64_t losses = losses_;
    messages_.add();
    const ChangeTag tag{.journal_entries = static_cast<uint32_t>(count),
                        .sequence = std::exchange(unanswered_, {}).sequence};
    Result<MutationReply> reply = co_await master_.mutate_until(std::move(message), kNever, tag);
    if (losses != losses_) continue;  // the message was lost with the session
    if (reply.failed_with(ErrorCode::kTooBig) && count > 1) {
      entries_at_once_ = count / 2;
      continue;
    }
    entries_at_once_ = kMessageEntriesMax;
    if (!reply && (for_now(reply.error()) || tasks_.stop_requested())) {
      log_warning("client.journal_waits", "changes={} error={}", entries_.size(), quoted(reply.error().message()));
      Result<void> slept = co_await tasks_.sleep_for(kSendAgain);
      if (!slept) co_return;
      continue;
    }
    answered(count, reply);
  }
}

void Journal::answered(size_t count, const Result<MutationReply>& reply) {
  auto end = entries_.begin() + static_cast<ptrdiff_t>(count);
  std::vector<Entry> done(std::make_move_iterator(entries_.begin()), std::make_move_iterator(end));
  entries_.erase(entries_.begin(), end);
  acknowledged_ += count;
  for (Entry& entry : done) {
    entry.record.erase();
    bytes_ -= entry.bytes;
    for (InodeId id : entry.touched) {
      Inode* inode = inodes_.find(id);
      if (inode && inode->journaled <= acknowledged_) inode->in_journal = false;
    }
  }
  if (!reply) refuse(done, reply.error());
  if (reply) {
    for (const MutationReply::Refusal& refusal : reply->refusals) {
      if (refusal.entry < done.size())
        refuse(std::span(done).subspan(refusal.entry, 1), error_from_text(refusal.error, refusal.context));
    }
    // This process has no attributes to compare with those after inherited changes.
    for (const Attributes& attributes : done.front().inherited ? std::span<const Attributes>() : reply->touched) {
      std::string difference = inodes_.confirmed(attributes);
      if (difference.empty()) continue;
      differ_.add();
      log_error("client.journal_differs", "inode={} difference={}", attributes.inode, quoted(difference));
    }
  }
  for (Entry& entry : done) {
    if (entry.outcome) entry.outcome->known = true;
    for (InodeId id : entry.touched) {
      if (Inode* inode = inodes_.find(id)) inodes_.let_go(*inode);
    }
  }
  news_.notify_all();
}

// The loss of a commit is left to its writer.
void Journal::tell_lost(std::span<const Entry> entries) {
  std::vector<Lost> lost;
  for (const Entry& entry : entries) {
    if (!std::holds_alternative<CommitOp>(entry.entry.op) && !entry.touched.empty())
      lost.push_back({.op = &entry.entry.op, .inode = entry.touched.front(), .job = entry.job});
  }
  if (lost_) lost_(lost);
}

void Journal::refuse(std::span<Entry> entries, const Error& error) {
  tell_lost(entries);
  std::vector<const Entry*> untrue;  // changes that were already answered
  for (Entry& entry : entries) {
    if (entry.outcome) {
      // The masters do not support an entry without the file's lease. A mount lacks it only if the file does not exist.
      const bool is_gone = error.code == ErrorCode::kNotSupported;
      entry.outcome->result = is_gone ? Error(ErrorCode::kStale, "the masters do not have the file") : error;
      continue;
    }
    if (std::holds_alternative<CommitOp>(entry.entry.op)) continue;  // inherited: its data is written again
    untrue.push_back(&entry);
    for (InodeId id : entry.touched) {
      if (Inode* inode = inodes_.find(id)) inodes_.lose_changes(*inode, /*answered=*/true);
    }
    if (refused_) refused_(entry.entry.op, entry.touched);
  }
  if (untrue.empty()) return;
  differ_.add(static_cast<double>(untrue.size()));
  const Entry& first = *untrue.front();
  std::string name;
  for (const NameUse& changed : describe(first.entry.op).names)
    name = changed.name;
  log_error("client.change_refused", "inode={} name={} and_more={} error={}",
            first.touched.empty() ? InodeId{} : first.touched.front(), quoted(name), untrue.size() - 1,
            quoted(error.message()));
}

void Journal::lost() {
  ++losses_;
  kept_by_masters_ = false;
  kept_ = acknowledged_;
  acknowledged_ = last_;
  numbers_ = {};
  keep_numbers();
  unanswered_ = {};
  std::vector<Entry> entries(std::from_range, std::exchange(entries_, {}) | std::views::as_rvalue);
  tell_lost(entries);
  std::string names;
  size_t count = 0;
  for (Entry& entry : entries) {
    for (InodeId id : entry.touched) {
      Inode* inode = inodes_.find(id);
      if (!inode) continue;
      inode->in_journal = false;
      inodes_.lose_changes(*inode, /*answered=*/!entry.outcome);
    }
    if (entry.outcome) {
      entry.outcome->known = true;
      entry.outcome->result = session_ended(ErrorCode::kIo);
      continue;
    }
    for (const NameUse& name : describe(entry.entry.op).names) {
      if (++count <= kNamesLogged) names += (names.empty() ? "" : ", ") + std::string(name.name);
    }
  }
  if (!entries.empty())
    log_warning("client.changes_lost", "changes={} names={} and_more={}", entries.size(), quoted(names),
                count - std::min(count, kNamesLogged));
  bytes_ = 0;
  news_.notify_all();
  ask_for_numbers();
}

}  // namespace cairn
