#include "master/access/judge.h"

#include <algorithm>
#include <utility>

#include "common/base/error_detail.h"
#include "common/namespace/attribute_changes.h"

namespace cairn {

namespace {

constexpr int kDepthMax = 100'000;  // damaged records may contain a cycle
constexpr uint32_t kSticky = 01000;

// Finds the inode that loses its name, if the directory is sticky.
Result<void> find_leaving(const Machine& machine, ReadMode mode, const Want& want, Found& found) {
  found.goes.reset();
  if (want.name.empty() || (found.inode.mode & kSticky) == 0) return {};
  Result<EntryReply> entry = machine.lookup(want.inode, want.name, mode);
  if (entry.failed_with(ErrorCode::kNotCached)) return entry.error();
  if (entry && entry->attributes.inode) found.goes = entry->attributes;
  return {};
}

}  // namespace

Result<MaybeInode> export_above(const Machine& machine, ReadMode mode, const ClientAccess& access, InodeId directory) {
  for (int depth = 0; directory && depth < kDepthMax; ++depth) {
    if (access.rule_of(directory)) return MaybeInode(directory);
    if (directory == kRootInode) break;
    Result<InodeRecord> record = machine.inode(directory, mode);
    if (!record && !record.failed_with(ErrorCode::kStale)) return record.error();
    if (!record) break;
    directory = record->parent;
  }
  return MaybeInode();
}

Result<std::set<InodeId>> ways_down(const Machine& machine, ReadMode mode, const ClientAccess& access,
                                    InodeId directory) {
  std::set<InodeId> found;
  for (const auto& [begin, rule] : access.rules()) {
    InodeId at = begin;
    for (int depth = 0; at && at != kRootInode && depth < kDepthMax; ++depth) {
      Result<InodeRecord> record = machine.inode(at, mode);
      if (!record && !record.failed_with(ErrorCode::kStale)) return record.error();
      if (!record) break;
      if (record->parent == directory) found.insert(at);
      at = record->parent;
    }
  }
  return found;
}

Result<Found> find_wanted(const Machine& machine, ReadMode mode, const ClientAccess& access, SessionId session,
                          const Want& want) {
  Result<InodeRecord> record = machine.inode(want.inode, mode);
  if (!record) return record.error();
  Found found{.inode = record->attributes};
  const bool directory = record->attributes.type == FileType::kDirectory;
  Result<MaybeInode> begins = export_above(machine, mode, access, directory ? want.inode : record->parent);
  if (!begins) return begins.error();
  found.begins = *begins;
  if (!found.begins && directory) {
    Result<std::set<InodeId>> ways = ways_down(machine, mode, access, want.inode);
    if (!ways) return ways.error();
    found.leads = !ways->empty();
  }
  found.placed = directory || (record->parent && record->attributes.nlink == 1);
  if (!found.begins && record->attributes.nlink == 0) {
    Result<std::vector<SessionId>> holders = machine.orphan_holders(want.inode, mode);
    if (!holders) return holders.error();
    found.held = std::ranges::find(*holders, session) != holders->end();
  }
  if (record->xattr_count > 0) {
    Result<std::string> acl = machine.get_xattr(want.inode, kAclAccessName, mode);
    if (acl.failed_with(ErrorCode::kNotCached)) return acl.error();
    if (Result<PosixAcl> decoded = acl ? PosixAcl::decode(*acl) : Result<PosixAcl>(acl.error()); decoded)
      found.acl = std::move(*decoded);
  }
  Result<void> looked = find_leaving(machine, mode, want, found);
  if (!looked) return looked.error();
  return found;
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

Result<void> judge(const ClientAccess& access, const Want& want, const Found& found) {
  if (access.nothing()) return nothing_exported();
  const ExportRule* rule = found.begins ? access.rule_of(*found.begins) : nullptr;
  if (!rule && found.held) {  // its former directory may be gone, too
    auto read_only = std::ranges::find_if(access.rules(), [](const auto& one) { return one.second.read_only; });
    rule = read_only != access.rules().end() ? &read_only->second : &access.rules().begin()->second;
  }
  if (!rule && found.leads) {
    if (!changes(want.need) && want.need != Need::kInside) return {};
    return Error(ErrorCode::kReadOnly, "this directory is not exported, it only leads to an export");
  }
  if (!rule) return not_exported(want.inode);
  if (changes(want.need) && rule->read_only)
    return Error(ErrorCode::kReadOnly, rule->path + " is exported read-only to " + rule->client);
  std::optional<Actor> actor = Actor::of(acts_as(*rule));
  if (!actor) return {};
  return actor->allows(
      want,
      {.inode = found.inode, .acl = found.acl ? &*found.acl : nullptr, .goes = found.goes ? &*found.goes : nullptr});
}

void adopt(const ClientAccess& access, const Found& directory, CreateOp& create) {
  const ExportRule* rule = directory.begins ? access.rule_of(*directory.begins) : nullptr;
  std::optional<Actor> actor = rule ? Actor::of(acts_as(*rule)) : std::nullopt;
  if (!actor) return;
  create.uid = actor->uid_for(create.uid);
  create.gid = actor->gid_for(create.gid);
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
    Result<void> looked = find_leaving(machine_, mode_, want, known->second);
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
  bool done(const SetAttributesOp& set) {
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
