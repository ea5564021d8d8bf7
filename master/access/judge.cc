#include "master/access/judge.h"

#include <algorithm>
#include <utility>

#include "common/base/error_detail.h"
#include "common/namespace/attribute_changes.h"
#include "master/namespace/tree.h"
#include "master/namespace/trees/snapshot_view.h"

namespace cairn {

namespace {

constexpr int kDepthMax = 100'000;  // damaged records may contain a cycle
constexpr uint32_t kSticky = 01000, kSetGroupId = 02000;

// These functions read one state. Otherwise a file that moves within an export could seem to be outside of it, and a
// mode could be judged with the ACL of another moment.

// The inode that loses its name, if the directory is sticky.
std::optional<Attributes> find_leaving(const RecordReader& records, const Want& want, const Attributes& directory) {
  if (want.name.empty() || want.name.size() > kMaxNameBytes || (directory.mode & kSticky) == 0) return std::nullopt;
  const Result<InodeRecord> parent = find_directory(records, want.inode);
  const std::optional<DentryRecord> entry = parent ? find_entry(records, *parent, want.name) : std::nullopt;
  if (!entry) return std::nullopt;
  const Result<InodeRecord> named = find_inode(records, entry->inode);
  return named ? std::optional(named->attributes) : std::nullopt;
}

MaybeInode read_export_above(const RecordReader& records, const ClientAccess& access, InodeId directory) {
  MaybeInode inner;  // its rule also applies in the snapshots of an export above it
  for (int depth = 0; directory && depth < kDepthMax; ++depth) {
    if (access.rule_of(directory)) return inner.value_or(directory);
    if (const InodeId live = live_inode(records, directory); !inner && access.rule_of(live)) inner = live;
    if (directory == kRootInode) break;
    const Result<InodeRecord> record = find_inode(records, directory);
    if (!record) break;
    directory = record->parent;
  }
  return MaybeInode();
}

// The export whose top directory has Want::name.
MaybeInode find_named_export(const RecordReader& records, const ClientAccess& access, const Want& want,
                             const InodeRecord& directory) {
  if (want.name.empty() || want.name.size() > kMaxNameBytes || access.rules().size() < 2) return {};
  const std::optional<DentryRecord> entry = find_entry(records, directory, want.name);
  return entry && access.rule_of(entry->inode) ? MaybeInode(entry->inode) : MaybeInode();
}

Result<void> check_writable(const ExportRule& rule) {
  if (!rule.read_only) return {};
  return Error(ErrorCode::kReadOnly, rule.path + " is exported read-only to " + rule.client);
}

std::set<InodeId> read_ways_down(const RecordReader& records, const ClientAccess& access, InodeId directory) {
  std::set<InodeId> found;
  for (const auto& [begin, rule] : access.rules()) {
    InodeId at = begin;
    for (int depth = 0; at && at != kRootInode && depth < kDepthMax; ++depth) {
      const Result<InodeRecord> record = find_inode(records, at);
      if (!record) break;
      if (record->parent == directory) found.insert(at);
      at = record->parent;
    }
  }
  return found;
}

Result<Found> read_wanted(const RecordReader& records, const ClientAccess& access, SessionId session,
                          const Want& want) {
  const Result<InodeRecord> record = find_inode(records, want.inode);
  if (!record) return record.error();
  Found found{.inode = record->attributes};
  const bool directory = record->attributes.type == FileType::kDirectory;
  found.begins = read_export_above(records, access, directory ? want.inode : record->parent);
  found.leads = !found.begins && directory && !read_ways_down(records, access, want.inode).empty();
  found.placed = directory || (record->parent && record->attributes.nlink == 1);
  if (!found.begins && record->attributes.nlink == 0) {
    const std::optional<OrphanRecord> orphan = records.orphan(want.inode);
    found.held = orphan && std::ranges::count(orphan->holders, session) > 0;
    found.held_alone = found.held && orphan->holders.size() == 1 && record->trash_due_ms == 0;
  }
  if (const auto acl = record->xattr_count > 0 ? records.xattr(want.inode, kAclAccessName) : std::nullopt) {
    if (Result<PosixAcl> decoded = PosixAcl::decode(*acl)) found.acl = std::move(*decoded);
  }
  found.goes = find_leaving(records, want, found.inode);
  if (directory) found.named = find_named_export(records, access, want, *record);
  return found;
}

}  // namespace

Result<MaybeInode> export_above(const Machine& machine, ReadMode mode, const ClientAccess& access, InodeId directory) {
  return machine.read(mode, [&](const RecordReader& records) -> Result<MaybeInode> {
    return read_export_above(records, access, directory);
  });
}

Result<std::set<InodeId>> ways_down(const Machine& machine, ReadMode mode, const ClientAccess& access,
                                    InodeId directory) {
  return machine.read(mode, [&](const RecordReader& records) -> Result<std::set<InodeId>> {
    return read_ways_down(records, access, directory);
  });
}

Result<Found> find_wanted(const Machine& machine, ReadMode mode, const ClientAccess& access, SessionId session,
                          const Want& want) {
  return machine.read(mode, [&](const RecordReader& records) { return read_wanted(records, access, session, want); });
}

bool may_be_elsewhere(const Found& found) {
  return !found.begins && !found.placed && found.inode.nlink > 0;
}

MaybeInode place_to_remember(const Want& want, const Found& found) {
  const bool several = found.inode.nlink > 1 || want.need == Need::kOwnOrWrite;  // LinkOp
  return several && found.inode.type != FileType::kDirectory ? found.begins : MaybeInode();
}

Error not_exported(InodeId inode) {
  return with_detail({ErrorCode::kStale, "inode " + to_string(inode) + " is not in an export for this client"},
                     NotExported{});
}

static Error nothing_exported() {
  return {ErrorCode::kAccess, "nothing is exported to this client"};
}

Result<void> judge_anywhere(const ClientAccess& access) {
  if (access.nothing()) return nothing_exported();
  if (std::ranges::any_of(access.rules(), [](const auto& one) { return !one.second.read_only; })) return {};
  return Error(ErrorCode::kReadOnly, "all exports for this client are read-only");
}

static Result<void> judge_by(const ClientAccess& access, const ExportRule& rule, const Want& want, const Found& found) {
  Result<void> writable = changes(want.need) ? check_writable(rule) : Result<void>();
  if (writable && found.named) writable = check_writable(*access.rule_of(*found.named));
  if (!writable) return writable;
  std::optional<Actor> actor = Actor::of(acts_as(rule));
  if (!actor) return {};
  const Result<void> allowed = actor->allows(
      want,
      {.inode = found.inode, .acl = found.acl ? &*found.acl : nullptr, .goes = found.goes ? &*found.goes : nullptr});
  return allowed ? allowed : allowed.error().in(export_name(rule));
}

Result<void> judge(const ClientAccess& access, const Want& want, const Found& found) {
  if (access.nothing()) return nothing_exported();
  const ExportRule* rule = found.begins ? access.rule_of(*found.begins) : nullptr;
  // The export of such a file is unknown, as after O_TMPFILE. The client could create an equal one in any export.
  const auto permits = [&](const auto& one) { return bool{judge_by(access, one.second, want, found)}; };
  if (!rule && found.held_alone && std::ranges::any_of(access.rules(), permits)) return {};
  if (!rule && found.held) {  // its former directory may be gone, too
    auto read_only = std::ranges::find_if(access.rules(), [](const auto& one) { return one.second.read_only; });
    rule = read_only != access.rules().end() ? &read_only->second : &access.rules().begin()->second;
  }
  if (!rule && found.leads) {
    if (!changes(want.need) && want.need != Need::kInside) return {};
    return Error(ErrorCode::kReadOnly, "this directory is not exported, it only leads to an export");
  }
  if (!rule) return not_exported(want.inode);
  return judge_by(access, *rule, want, found);
}

Result<void> judge_trash(const Machine& machine, ReadMode mode, const ClientAccess& access,
                         const std::vector<InodeId>& entries) {
  return machine.read(mode, [&](const RecordReader& records) -> Result<void> {
    for (InodeId entry : entries) {
      MaybeInode begins;
      records.each_above(entry, [&](InodeId above) {
        if (access.rule_of(above)) begins = above;
        return !begins;
      });
      if (!begins) continue;  // its directory has left the trash
      if (Result<void> writable = check_writable(*access.rule_of(*begins)); !writable) return writable;
    }
    return {};
  });
}

void adopt(const ClientAccess& access, const Found& directory, CreateOp& create) {
  const ExportRule* rule = directory.begins ? access.rule_of(*directory.begins) : nullptr;
  std::optional<Actor> actor = rule ? Actor::of(acts_as(*rule)) : std::nullopt;
  if (!actor) return;
  create.uid = actor->uid_for(create.uid);
  create.gid = actor->gid_for(create.gid);
  if ((directory.inode.mode & kSetGroupId) != 0 && !actor->is_in(directory.inode.gid)) create.mode &= ~kSetGroupId;
}

bool sets_group_id(const SetAttributesOp& set) {
  return (set.mode.value_or(0) & kSetGroupId) != 0;
}

void adopt(const ClientAccess& access, const Found& file, SetAttributesOp& set) {
  if (!sets_group_id(set) || file.inode.type == FileType::kDirectory) return;
  for (const auto& [directory, rule] : access.rules()) {
    if (file.begins && *file.begins != directory) continue;  // otherwise it may be in any export
    const std::optional<Actor> actor = Actor::of(acts_as(rule));
    if (actor && !actor->is_in(set.gid.value_or(file.inode.gid))) *set.mode &= ~kSetGroupId;
  }
}

namespace {

class JournalJudge {
 public:
  JournalJudge(const Machine& machine, ReadMode mode, const ClientAccess& access, SessionId session,
               const std::map<InodeId, InodeId>& admitted)
      : machine_(machine), mode_(mode), access_(access), session_(session), admitted_(admitted) {
    if (Result<SessionRecord> record = machine.session(session); record) numbers_ = record->numbers;
  }

  // Returns the reason if the change is not allowed, otherwise nothing. An error means that records could not be read,
  // or are not in memory.
  Result<std::optional<Error>> refusal(MetaOp& op) {
    for (const Want& want : wants_of(op)) {
      Result<Found*> found = known(want);
      if (!found && !found.failed_with(ErrorCode::kStale)) return found.error();
      Result<void> allowed = found ? judge(access_, want, **found) : found.error();
      if (!allowed) return std::optional(allowed.error());
      if (MaybeInode place = place_to_remember(want, **found)) lie_in_.insert_or_assign(want.inode, *place);
    }
    const bool allowed = std::visit([this](auto& one) { return done(one); }, op);
    return allowed ? std::nullopt
                   : std::optional(Error(ErrorCode::kPermission, "this client cannot change ACLs in a metadata batch"));
  }
  std::map<InodeId, InodeId> take_admitted() { return std::move(lie_in_); }

 private:
  Result<Found*> known(const Want& want) {
    auto known = known_.find(want.inode);
    if (known == known_.end()) {
      Result<Found> found = find_wanted(machine_, mode_, access_, session_, {.inode = want.inode});
      if (!found) return found.error();
      auto admitted = admitted_.find(want.inode);
      if (!found->begins && !found->placed && admitted != admitted_.end()) found->begins = admitted->second;
      known = known_.emplace(want.inode, std::move(*found)).first;
    }
    Result<void> looked = machine_.read(mode_, [&](const RecordReader& records) {
      known->second.goes = find_leaving(records, want, known->second.inode);
      return Result<void>();
    });
    if (!looked) return looked.error();
    return &known->second;
  }

  // Records the effect of an allowed change for the checks of later ones.
  bool done(CreateOp& create) {
    const Found& directory = known_.at(create.parent);
    adopt(access_, directory, create);
    // The machine refuses to create an inode with a number that the session does not own.
    if (!numbers_.has(create.inode)) return true;
    Found made{.inode = created(create, create.inode, directory.inode, 0), .begins = directory.begins, .placed = true};
    known_.insert_or_assign(create.inode, std::move(made));
    return true;
  }
  bool done(SetAttributesOp& set) {
    adopt(access_, known_.at(set.inode), set);
    if (!changes_nothing(set)) set_attributes(known_.at(set.inode).inode, set, 0);
    return true;
  }
  // ACLs cannot be changed in a journal: the resulting mode and ACL are known only when the change is applied.
  bool done(const SetXattrOp& set) { return set.acl == AclKind::kNone; }
  bool done(const RemoveXattrOp& remove) { return remove.name != kAclAccessName; }
  bool done(const auto&) { return true; }

  const Machine& machine_;
  const ReadMode mode_;
  const ClientAccess& access_;
  const SessionId session_;
  const std::map<InodeId, InodeId>& admitted_;
  InodeNumbers numbers_;
  std::map<InodeId, Found> known_;
  std::map<InodeId, InodeId> lie_in_;
};

}  // namespace

Result<JudgedJournal> judge_journal(const Machine& machine, ReadMode mode, const ClientAccess& access,
                                    SessionId session, const std::map<InodeId, InodeId>& admitted, JournalOp journal) {
  JournalJudge judge(machine, mode, access, session, admitted);
  JudgedJournal judged{.journal = std::move(journal), .refused = {}, .admitted = {}};
  for (size_t i = 0; i < judged.journal.entries.size(); ++i) {
    MetaOp& op = judged.journal.entries[i].op;
    Result<std::optional<Error>> refusal = judge.refusal(op);
    if (!refusal) return refusal.error();
    if (!*refusal) continue;
    judged.refused.emplace(i, std::move(**refusal));
    op = ReleaseOrphansOp{};
  }
  judged.admitted = judge.take_admitted();
  return judged;
}

}  // namespace cairn
