#include "master/service/journals.h"

#include <algorithm>
#include <set>
#include <utility>

#include "common/base/log.h"

namespace cairn {

namespace {

// The inode's attributes after the journal; null if it is gone.
const Attributes* find_touched(const MutationReply& reply, InodeId inode) {
  auto found = std::ranges::lower_bound(reply.touched, inode, {}, &Attributes::inode);
  return found != reply.touched.end() && found->inode == inode ? &*found : nullptr;
}

}  // namespace

Journals::Journals(MasterCore& core, Sessions::Kept& kept, Sessions& sessions, Chunks& chunks, Removals& removals)
    : core_(core),
      leases_(kept.leases),
      open_files_(kept.open_files),
      footprints_(kept.footprints),
      unreported_(kept.unreported),
      recalls_(kept.recalls),
      turns_(kept.turns),
      writers_(kept.writers),
      sessions_(sessions),
      chunks_(chunks),
      removals_(removals),
      entries_(core.world().metrics().counter(
          "cairn_master_journal_entries_total",
          "Metadata changes that mounts made under an exclusive lease and reported later.")),
      refused_(core.world().metrics().counter("cairn_master_journal_refused_total",
                                              "Such changes that the master refused.")) {}

Task<Result<Journals::Objects>> Journals::find_objects(std::shared_ptr<const JournalOp> journal) {
  auto ask = [journal](Machine& machine, ReadMode mode) {
    return affected_by(*journal, [&](InodeId directory, std::string_view name) -> Result<NamedInode> {
      Result<EntryReply> entry = machine.lookup(directory, name, mode);
      if (entry.failed_with(ErrorCode::kNotCached)) return entry.error();
      // For other errors return no inode: the machine reports the right error when the command is applied.
      if (!entry) return NamedInode{};
      return NamedInode{.inode = entry->attributes.inode, .type = entry->attributes.type};
    });
  };
  // No other session changes these names, and this session's earlier changes are applied here. So no majority need
  // confirm this read.
  Result<Objects> objects = ask(core_.machine(), ReadMode::kMemoryOnly);
  if (!objects.failed_with(ErrorCode::kNotCached)) co_return objects;
  auto ask_disk = [ask](Machine& machine) { return ask(machine, ReadMode::kMayBlock); };
  objects = co_await core_.read_blocking(ask_disk);
  co_return objects;
}

Task<Result<void>> Journals::wait_known(const Objects& objects, TimePoint deadline) {
  std::set<InodeId> made;
  for (size_t i = 0; i < objects.size(); ++i) {
    if (objects[i].made) made.insert(objects[i].made);
    const InodeId losing = objects[i].losing;
    if (losing && !made.contains(losing) && !unreported_.knows(losing, InodeUse::kRemove)) {
      Result<void> known = co_await unreported_.wait_known(losing, InodeUse::kRemove, deadline);
      if (!known) co_return known;
    }
    for (const ChangedInode& changed : objects[i].inodes) {
      if (changed.recall != RecallKind::kExclusive || made.contains(changed.inode)) continue;
      Result<void> recovered = co_await chunks_.wait_recovered(changed.inode, deadline);
      if (!recovered) co_return recovered;
    }
  }
  co_return Result<void>();
}

Result<void> Journals::claim(SessionId session, const Objects& objects) {
  Result<SessionRecord> record = core_.machine().session(session);
  if (!record) return record.error();
  for (const Affected& entry : objects) {
    // Skip numbers that the session does not own: the machine refuses them, or has applied this journal before.
    if (!entry.made || !record->numbers.has(entry.made)) continue;
    if (leases_.make_exclusive_new(session, entry.made, true).duration_ms == 0)
      return Error(ErrorCode::kOverload, "session " + to_string(session) + " has too many exclusive leases");
  }
  return {};
}

void Journals::refuse(SessionId session, Objects& objects, JournalOp& journal) {
  for (size_t i = 0; i < objects.size(); ++i) {
    auto has = [&](const ChangedInode& changed) { return leases_.exclusive_holder(changed.inode) == session; };
    bool has_all = std::ranges::all_of(objects[i].inodes, has);
    if (has_all) continue;
    journal.entries[i].op = ReleaseOrphansOp{};
    objects[i].losing = {};
  }
}

std::vector<Removals::Hold> Journals::open_and_remove(SessionId session, const Objects& objects, JournalOp& journal) {
  std::vector<Removals::Hold> holds;
  for (size_t i = 0; i < objects.size(); ++i) {
    MetaOp& op = journal.entries[i].op;
    if (auto* create = std::get_if<CreateOp>(&op); create && create->open) open_files_.open(session, create->inode);
    if (auto* rename = std::get_if<RenameOp>(&op)) rename->keeps_place = true;
    std::vector<SessionId>* holders = holders_in(op);
    if (!holders) continue;
    bool keeps = !std::exchange(*holders, {}).empty();
    InodeId losing = objects[i].losing;
    if (!losing) continue;
    if (!keeps) open_files_.close(session, losing);  // otherwise the session would be in the list
    holds.push_back(removals_.begin(session, losing, keeps, op));
  }
  return holds;
}

void Journals::forget_gone(SessionId session, const Objects& objects, const MutationReply& reply) {
  std::set<InodeId> gone;  // candidates
  std::set<InodeId> removed;
  auto refusal = reply.refusals.begin();
  for (size_t i = 0; i < objects.size(); ++i) {
    if (objects[i].made) gone.insert(objects[i].made);
    bool refused = refusal != reply.refusals.end() && refusal->entry == i;
    if (refused) {
      ++refusal;
    } else {
      removed.insert(objects[i].losing);
      for (const ChangedInode& changed : objects[i].inodes)
        gone.insert(changed.inode);
    }
  }
  const bool has_trash = core_.machine().counters().trees.trash_entries > 0;
  bool lowered = false;
  for (InodeId inode : gone) {
    if (find_touched(reply, inode) != nullptr) continue;
    open_files_.close(session, inode);
    // The session is not told of its lease's end. So a file that may return from the trash keeps its lease.
    if (has_trash && removed.contains(inode)) continue;
    lowered = leases_.lower(session, inode, false) || lowered;
  }
  if (lowered) recalls_.lowered();
}

Task<Result<MutationReply>> Journals::take(MutateRequest request, TimePoint deadline) {
  const SessionId session = request.session;
  // The session reports with its renewal, concurrently.
  Result<void> said = co_await sessions_.wait_said(session, deadline);
  if (!said) co_return said.error();
  auto journal = std::make_shared<JournalOp>(std::move(std::get<JournalOp>(request.op)));
  Result<Objects> objects = co_await find_objects(journal);
  if (!objects) co_return objects.error();
  Result<void> known = co_await wait_known(*objects, deadline);
  if (!known) co_return known.error();
  const Result<Writers::Ticket> links = co_await writers_.enter_links(session, *journal, deadline);
  if (!links) co_return links.error();
  Result<void> claimed = claim(session, *objects);
  // The session already relies on the leases of its new inodes. So they must be logged before others can see these.
  if (claimed && !footprints_.is_logged(session)) claimed = co_await footprints_.wait_logged(session, deadline);
  if (!claimed) co_return claimed.error();
  std::vector<bool> is_commit;
  for (const JournalEntry& entry : journal->entries)
    is_commit.push_back(std::holds_alternative<CommitOp>(entry.op));
  refuse(session, *objects, *journal);
  std::vector<Removals::Hold> removals = open_and_remove(session, *objects, *journal);
  NameTurns::Changes names;
  for (const JournalEntry& entry : journal->entries)
    turns_.add(entry.op, names);
  turns_.begin(names);
  request.op = std::move(*journal);
  Result<MutationReply> reply = co_await core_.propose_for<MutationReply>(std::move(request), true);
  if (!reply) co_return reply;
  for (Removals::Hold& removal : removals) {
    const Attributes* left = find_touched(*reply, removal.inode());
    if (left && left->nlink == 0) removal.keep();
  }
  if (reply->repeated) co_return reply;
  turns_.done(std::move(names), [&](InodeId directory) { return find_touched(*reply, directory); });
  forget_gone(session, *objects, *reply);
  entries_.add(static_cast<double>(objects->size()));
  refused_.add(static_cast<double>(reply->refusals.size()));
  if (!reply->refusals.empty()) {
    // A writer waits for the result of its commit, and handles a removed file or a version bump. Other entries have
    // already succeeded for a program.
    const auto lost = std::ranges::find_if(reply->refusals, [&](const auto& one) { return !is_commit[one.entry]; });
    const bool harmless = lost == reply->refusals.end();
    const MutationReply::Refusal& first = harmless ? reply->refusals.front() : *lost;
    log_at(harmless ? LogLevel::kDebug : LogLevel::kWarning, "master.journal_refused",
           "session={} entries={} first={} error={}", session, reply->refusals.size(), first.entry,
           quoted(Error(error_code_from_wire(first.error), first.context).message()));
  }
  co_return reply;
}

}  // namespace cairn
