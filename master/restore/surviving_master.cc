#include "master/restore/surviving_master.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "common/kv/folder.h"
#include "master/consensus/raft_core.h"
#include "master/core/dump_maker.h"
#include "master/proto/log_entry.h"

namespace cairn {
namespace {

constexpr uint64_t kLogReadBytes = 4 * kMiB;
// Subdirectory that exists while a group is formed. `master` holds the new content, `former` the old one.
constexpr std::string_view kForming = "/forming";
constexpr std::string_view kIdentity = "/identity";
constexpr std::string_view kContent[] = {"/log", "/checkpoints", "/replacement"};
constexpr std::string_view kCaches[] = {"/state", "/state-origin"};  // rebuilt from the log

std::string at(const std::string& folder, std::string_view name) {
  return folder + std::string(name);
}

// Does nothing if an interrupted attempt has already moved it, or if it never existed.
Result<void> move_once(Disk& disk, const std::string& from, const std::string& to) {
  Result<bool> there = disk.exists(from);
  Result<bool> done = disk.exists(to);
  if (!there) return there.error();
  if (!done) return done.error();
  return *there && !*done ? disk.rename(from, to) : Result<void>();
}

// The old content moves out, then the new content moves in. No master starts in a directory without an identity, so
// that file moves out first and in last. Each step can be repeated after a crash.
Result<void> put_aside(Disk& disk, const std::string& folder) {
  const std::string former = at(folder, kForming) + "/former";
  Result<void> step = make_durable_folder(disk, former);
  if (step) step = move_once(disk, at(folder, kIdentity), at(former, kIdentity));
  if (step) step = disk.sync_folder(folder);
  for (std::string_view name : kContent)
    if (step) step = move_once(disk, at(folder, name), at(former, name));
  for (std::string_view name : kCaches)
    if (step) step = disk.remove_tree(at(folder, name));
  if (step) step = disk.sync_folder(former);
  if (!step) return step;
  Result<MasterIdentity> identity = read_master_identity(disk, former);
  if (!identity) return identity.error();
  step = disk.rename(former, folder + "/former-" + to_string(identity->master));
  return step ? disk.sync_folder(folder) : step;
}

Result<void> put_in_place(Disk& disk, const std::string& folder) {
  const std::string fresh = at(folder, kForming) + "/master";
  Result<void> step;
  for (std::string_view name : kContent)
    if (step) step = move_once(disk, at(fresh, name), at(folder, name));
  if (step) step = disk.sync_folder(folder);
  if (step) step = move_once(disk, at(fresh, kIdentity), at(folder, kIdentity));
  if (step) step = disk.sync_folder(folder);
  return step ? disk.remove_tree(at(folder, kForming)) : step;
}

void add_member(void* group, CairnRaftMember member) {
  const GroupRole role = member.role == CAIRN_RAFT_VOTER     ? GroupRole::kVoter
                         : member.role == CAIRN_RAFT_STANDBY ? GroupRole::kStandby
                                                             : GroupRole::kSpare;
  static_cast<std::vector<GroupMember>*>(group)->push_back(
      {.master = MasterId(member.id), .address = member.address, .role = role});
}

}  // namespace

SurvivingMaster::SurvivingMaster(Disk& disk, std::string folder, std::string boot_id, MachineAdapterOptions state)
    : disk_(disk), folder_(std::move(folder)), boot_id_(std::move(boot_id)), state_(state), machine_(disk, state) {}

Result<std::unique_ptr<SurvivingMaster>> SurvivingMaster::open(Disk& disk, const std::string& folder,
                                                               const std::string& boot_id,
                                                               MachineAdapterOptions state) {
  std::unique_ptr<SurvivingMaster> master(new SurvivingMaster(disk, folder, boot_id, state));
  Result<void> looked = master->look();
  if (!looked) return looked.error();
  return master;
}

Result<void> SurvivingMaster::look() {
  Result<MasterIdentity> identity = read_master_identity(disk_, folder_);
  if (identity.failed_with(ErrorCode::kNotFound))
    return Error(ErrorCode::kNotFound,
                 folder_ + " is not the data directory of a master: see master.folder in /etc/cairn/master.toml");
  if (!identity) return identity.error();
  const ReplicatedLogOptions log{.folder = folder_, .cluster = identity->cluster};
  Result<RecoveredMaster> recovered = recover_master(disk_, log, boot_id_, machine_);
  if (recovered.failed_with(ErrorCode::kBusy))
    return Error(ErrorCode::kBusy,
                 "a master is running in " + folder_ + ": stop it first (systemctl stop cairn-master)");
  if (!recovered) return recovered.error();
  recovered_.emplace(std::move(*recovered));
  return find_group();
}

Result<void> SurvivingMaster::find_group() {
  const std::vector<StoredEntry>& changes = recovered_->changes;
  const std::string& configuration = changes.empty() ? recovered_->position.configuration : changes.back().payload;
  if (configuration.empty())
    return Error(ErrorCode::kConflict,
                 folder_ + " belongs to a master that was never added to a group: it has no data");
  if (cairn_raft_read_configuration(configuration.data(), configuration.size(), add_member, &group_) != 0)
    return Error(ErrorCode::kCorrupt, "the group's configuration is damaged in " + folder_);
  const bool others_vote = std::ranges::any_of(group_, [this](const GroupMember& member) {
    return member.role == GroupRole::kVoter && member.master != identity().master;
  });
  if (!others_vote)
    return Error(ErrorCode::kConflict,
                 "the master in " + folder_ + " is the only one of its group and can lead alone: start it");
  for (LogIndex index = recovered_->log->last_index(); index >= recovered_->log->first_index(); --index) {
    Result<std::vector<StoredEntry>> entry = recovered_->log->read(index, 1);
    if (!entry) return entry.error();
    if (entry->front().type != CAIRN_RAFT_COMMAND) continue;
    Result<LogEntryFields> fields = decode_log_entry_fields(entry->front().payload);
    if (!fields) return fields.error();
    newest_ns_ = fields->wall_ns;
    break;
  }
  return {};
}

// Applies uncommitted entries, too: the lost masters may have acknowledged them. Raft elections do the same.
Result<void> SurvivingMaster::apply_log() {
  const LogStore& log = *recovered_->log;
  for (LogIndex next = recovered_->state_index + 1; next <= log.last_index();) {
    Result<std::vector<StoredEntry>> entries = log.read(next, kLogReadBytes);
    if (!entries) return entries.error();
    for (const StoredEntry& entry : *entries) {
      next = entry.index + 1;
      if (entry.type != CAIRN_RAFT_COMMAND) continue;
      Result<LogEntryView> view = decode_log_entry(entry.payload);
      if (!view) return view.error().in("log entry " + std::to_string(entry.index));
      std::vector<EntryCommand> commands;
      for (std::string_view command : view->commands)
        commands.push_back({.bytes = command});
      const EntryContext context{.index = entry.index,
                                 .term = entry.term,
                                 .log_time_ms = view->fields.log_time_ms,
                                 .wall = WallTime{view->fields.wall_ns},
                                 .seed = view->fields.seed};
      Result<std::vector<std::unique_ptr<CommandReply>>> applied = machine_.apply(context, commands);
      if (!applied) return applied.error();
    }
  }
  return {};
}

Result<ImportResult> SurvivingMaster::import_state(MasterId master, const std::string& address, int64_t wall_ns) {
  const std::string forming = at(folder_, kForming), dump = forming + "/dump";
  Result<void> step = disk_.remove_tree(forming);
  if (step) step = make_durable_folder(disk_, forming);
  if (step) step = apply_log();
  if (step) step = DumpMaker(machine_.machine().records(), "cairn-master", newest_ns_).write_to(disk_, dump);
  machine_.close();
  // The cached state now includes entries that the old group could still discard.
  Result<void> forgotten = recovered_->folder.forget_state();
  if (step) step = forgotten;
  if (!step) return step.error();
  const ImportOptions options{.dump = dump,
                              .folder = forming + "/master",
                              .address = address,
                              .master = master,
                              .wall_ns = wall_ns,
                              .boot_id = boot_id_,
                              .source = RestoreSource::kMaster,
                              .open_kv = state_.open_kv};
  return import_dump(disk_, options);
}

Result<SurvivingMaster::Formed> SurvivingMaster::form_group(MasterId master, const std::string& address,
                                                            int64_t wall_ns) {
  Result<ImportResult> imported = import_state(master, address, wall_ns);
  if (!imported) {
    (void)disk_.remove_tree(at(folder_, kForming));  // the disk may be full
    return imported.error();
  }
  recovered_->log.reset();
  recovered_->checkpoints.reset();
  const std::string former = folder_ + "/former-" + to_string(identity().master);
  Result<void> step = put_aside(disk_, folder_);
  if (step) step = put_in_place(disk_, folder_);
  if (!step) return step.error();
  return Formed{.imported = std::move(*imported), .former = former};
}

Result<bool> finish_forming(Disk& disk, const std::string& folder) {
  const std::string forming = at(folder, kForming);
  Result<bool> aside = disk.exists(forming + "/former");
  Result<bool> old = disk.exists(at(folder, kIdentity));
  Result<bool> fresh = disk.exists(at(forming + "/master", kIdentity));
  if (!aside || !old || !fresh) return !aside ? aside.error() : !old ? old.error() : fresh.error();
  if (!*aside && (*old || !*fresh)) return false;
  Result<std::unique_ptr<FolderLock>> lock = disk.lock_folder(folder);
  if (!lock) return lock.error();
  Result<void> step = *aside ? put_aside(disk, folder) : Result<void>();
  if (step) step = put_in_place(disk, folder);
  if (!step) return step.error();
  return true;
}

}  // namespace cairn
