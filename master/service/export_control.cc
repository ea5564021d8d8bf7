#include "master/service/export_control.h"

#include <algorithm>
#include <iterator>
#include <set>
#include <utility>

#include "common/base/log.h"
#include "common/namespace/snapshot_inodes.h"
#include "master/access/client_rights.h"
#include "master/access/file_paths.h"
#include "master/access/rights_change.h"
#include "master/namespace/trees/directory_at.h"
#include "master/namespace/trees/tree_settings.h"

namespace cairn {

namespace {
constexpr size_t kGroupsMax = 64;
constexpr Duration kReportsWait = std::chrono::seconds(15);  // by then, the sessions of dead mounts have ended
constexpr Duration kWriteBackWait = std::chrono::seconds(5);
constexpr Duration kForgetWait = std::chrono::seconds(2);

// A cluster without trash, snapshots and quotas has no index of names. So this reads up to `budget` entries.
std::string search_export_path(const RecordReader& records, InodeId directory, uint64_t& budget) {
  std::string path;
  InodeId below = directory;
  records.each_above(directory, [&](InodeId above) {
    if (above == directory) return true;
    records.each_entry(above, 0, [&](uint64_t, const CookieRecord& entry) {
      if (entry.inode != below) return budget > 0 && --budget > 0;
      path = "/" + entry.name + path;
      below = above;
      return false;
    });
    return below == above;
  });
  return below == kRootInode ? path : path_of(records, directory);
}

bool has_lost_directory(const RecordReader& records, const ExportRule& rule) {
  const std::optional<InodeRecord> directory = records.inode(rule.directory);
  return !directory || directory->attributes.nlink == 0;
}

// The rules for the path and client of `rule` whose directories were removed.
Task<Result<ExportRules>> find_ended_rules(MasterCore& core, ExportRules rules, const ExportRule& rule) {
  std::erase_if(rules, [&](const ExportRule& one) { return one.path != rule.path || one.client != rule.client; });
  return core.read([rules = std::move(rules)](Machine& machine, ReadMode mode) {
    return machine.read(mode, [&](const RecordReader& records) -> Result<ExportRules> {
      ExportRules ended = rules;
      std::erase_if(ended, [&](const ExportRule& one) { return !has_lost_directory(records, one); });
      return ended;
    });
  });
}

// A rule whose directory was removed keeps its path, and gets the directory 0. It is left out if that path has a new
// rule for the same client, because a command to remove it would remove both.
ExportRules with_present_paths(const RecordReader& records, ExportRules rules) {
  uint64_t budget = kEntriesSearchedMax;
  size_t bytes = 0;
  for (const ExportRule& rule : rules)
    bytes += rule.path.size() + rule.client.size();
  for (ExportRule& rule : rules) {
    if (has_lost_directory(records, rule)) {
      rule.directory = {};
    } else if (!in_snapshot(rule.directory) && directory_at(records, kRootInode, rule.path) != rule.directory) {
      std::string path = search_export_path(records, rule.directory, budget);
      bytes += path.size() - rule.path.size();
      if (bytes <= kExportTextsMax) rule.path = std::move(path);
    }
  }
  std::set<std::pair<std::string, std::string>> live;
  for (const ExportRule& rule : rules) {
    if (rule.directory) live.emplace(rule.path, rule.client);
  }
  std::erase_if(rules,
                [&](const ExportRule& rule) { return !rule.directory && live.contains({rule.path, rule.client}); });
  return rules;
}

// The path of a directory that has returned from the trash to the place of `removed`. Empty if it is elsewhere.
Result<std::string> path_of_returned(const RecordReader& records, InodeId removed, InodeId restored) {
  const std::optional<InodeRecord> old = records.inode(removed);
  uint64_t budget = kEntriesSearchedMax;
  return old && old->parent == restored ? search_export_path(records, restored, budget) : std::string();
}
}  // namespace

Task<Result<void>> ExportControl::find_directory(ExportRule& rule, std::optional<TimePoint> reports_until) {
  std::string path;
  InodeId found = kRootInode;
  for (size_t begin = 0; begin < rule.path.size();) {
    const size_t end = std::min(rule.path.find('/', begin), rule.path.size());
    const std::string name = rule.path.substr(begin, end - begin);
    begin = end + 1;
    if (name.empty() || name == ".") continue;
    if (name == "..") co_return Error(ErrorCode::kInvalid, rule.path + ": the path of an export must not contain '..'");
    path += "/" + name;
    if (reports_until) (void)co_await recalls_.wait_written(found, SessionId(), *reports_until);
    auto ask = [found, name](Machine& machine, ReadMode mode) { return machine.lookup(found, name, mode); };
    Result<EntryReply> entry = co_await core_.read(std::move(ask));
    if (!entry) co_return entry.error().in(path);
    if (!entry->attributes.inode) co_return Error(ErrorCode::kNotFound, "no such directory: " + path);
    if (entry->attributes.type != FileType::kDirectory)
      co_return Error(ErrorCode::kNotDirectory, path + " is not a directory");
    found = entry->attributes.inode;
  }
  rule.path = path.empty() ? "/" : path;
  rule.directory = found;
  co_return Result<void>();
}

Task<ExportControl::Concerned> ExportControl::concerned(std::shared_ptr<const ExportRules> before,
                                                        std::shared_ptr<const ExportRules> after, Listed listed) {
  std::vector<std::pair<SessionId, ClientName>> clients;
  for (const auto& [session, owner] : sessions_.owners()) {
    if (owner.role == PeerRole::kClient)
      clients.emplace_back(session, ClientRights::name_of(owner.certificate, owner.peer));
  }
  Concerned all;
  for (const auto& [session, client] : clients) {
    const RightsChange change(core_, client, before, after);
    if (!change.any()) continue;
    if (change.other_name()) all.other_name.push_back(session);
    Recalls::Holding holding{.session = session, .inodes = {}};
    std::vector<InodeId> held = listed == Listed::kOpen        ? open_files_.all_of(session)
                                : listed == Listed::kExclusive ? leases_.exclusive_inodes_of(session)
                                                               : leases_.inodes_of(session);
    holding.inodes = co_await change.concerned(std::move(held));
    const bool less = co_await change.takes_away();
    (less ? all.less : all.more).push_back(std::move(holding));
  }
  co_return all;
}

// Repeats, because a session gets the leases of its new files only when it reports them.
Task<std::vector<LeaseTable::Withholding>> ExportControl::write_back(std::shared_ptr<const ExportRules> before,
                                                                     std::shared_ptr<const ExportRules> after) {
  const TimePoint deadline = core_.world().clock().now() + kWriteBackWait;
  std::vector<LeaseTable::Withholding> withheld;
  for (bool first = true; core_.world().clock().now() < deadline; first = false) {
    Concerned mounts = co_await concerned(before, after, Listed::kExclusive);
    if (first) {
      for (const Recalls::Holding& mount : mounts.less)
        withheld.push_back(leases_.withhold(mount.session));
    }
    std::erase_if(mounts.less, [](const Recalls::Holding& mount) { return mount.inodes.empty(); });
    if (mounts.less.empty() && !first) break;
    co_await recalls_.wait_written_back(std::move(mounts.less), deadline);
  }
  // Stores into mappings are written back only when the whole lease is recalled.
  Concerned mounts = co_await concerned(before, after, Listed::kOpen);
  co_await recalls_.take_back(std::move(mounts.less), deadline);
  co_return withheld;
}

Task<Result<SetExportReply>> ExportControl::set_export(SetExportRequest request) {
  SetExportReply reply;
  ExportRule& rule = request.rule;
  if (!rule.client.empty()) {
    const TimePoint reports_until = core_.world().clock().now() + kReportsWait;
    // A new leader cannot recall leases that have not been reported yet. Their mounts would keep the old rights.
    const Result<void> able = co_await sessions_.wait_reclaimed(reports_until);
    if (!able) co_return able.error();
    const Result<Semaphore::Permit> turn = co_await turns_.acquire_until(1, core_.world().clock(), reports_until);
    if (!turn) co_return Error(ErrorCode::kOverload, "other changes of exports are still running");
    const std::shared_ptr<const ExportRules> before = core_.machine().exports();
    Result<void> right = request.remove ? Result<void>() : check_client(rule.client);
    if (!right) co_return right.error();
    if (rule.groups.size() > kGroupsMax) co_return Error(ErrorCode::kInvalid, "an export can list at most 64 groups");
    if (!rule.rate.is_valid()) co_return Error(ErrorCode::kInvalid, "use a limit of at least 64 KiB per second");
    const ExportRules rules = before ? *before : ExportRules{open_to_all()};
    const std::optional<TimePoint> for_names = rule.directory ? std::nullopt : std::optional(reports_until);
    const Result<void> found = co_await find_directory(rule, for_names);
    while (rule.path.size() > 1 && rule.path.ends_with('/'))
      rule.path.pop_back();
    const Result<ExportRules> ended = co_await find_ended_rules(core_, rules, rule);
    if (!ended) co_return ended.error();
    // A rule can also be removed by its former path, unless the directory that is there now has one.
    const bool has_rule = found && std::ranges::any_of(rules, [&](const auto& one) { return one.same_place(rule); });
    auto former = std::ranges::find_if(
        rules, [&](const ExportRule& one) { return one.path == rule.path && one.client == rule.client; });
    if (request.remove && !has_rule && former != rules.end()) {
      rule = ended->empty() ? *former : ended->front();
    } else if (!found) {
      co_return found.error();
    }
    auto after = std::make_shared<const ExportRules>(changed(rules, rule, request.remove));
    std::vector<LeaseTable::Withholding> withheld = co_await write_back(before, std::move(after));
    const std::string place = rule.path;
    const std::string client = rule.client;
    const InodeId directory = rule.directory;
    Result<ReplyBody> done = co_await core_.propose(SetExport{.rule = std::move(rule), .remove = request.remove});
    if (done.failed_with(ErrorCode::kNotFound))
      co_return Error(ErrorCode::kNotFound, place + " is not exported to " + client + ": see 'cairn export list'");
    if (done.failed_with(ErrorCode::kNoSpace))
      co_return Error(ErrorCode::kNoSpace, "the cluster has the maximum number of exports: remove some first");
    if (!done) co_return done.error();
    log_warning("master.export_set", "path={} client={} removed={}", quoted(place), quoted(client), request.remove);
    // The change replaces these rules. They would return with their directories from the trash.
    for (const ExportRule& old : *ended) {
      if (old.directory == directory) continue;
      SetExport remove{.rule = old, .remove = true};
      (void)co_await core_.propose(std::move(remove));  // if it stays, the reply lists it
    }
    // The new rules apply to requests from here on. Recall what mounts have cached under the old ones.
    Concerned mounts = co_await concerned(before, core_.machine().exports(), Listed::kLeased);
    for (SessionId session : mounts.other_name)
      sessions_.has_other_name(session);
    withheld.clear();  // any earlier, a mount could get a directory, and create files there as its previous user
    reply.sessions = static_cast<uint32_t>(mounts.less.size());
    std::ranges::move(mounts.more, std::back_inserter(mounts.less));
    co_await recalls_.take_back(std::move(mounts.less), core_.world().clock().now() + kForgetWait);
  } else {
    const Result<void> leads = co_await core_.log().read_barrier();
    if (!leads) co_return leads.error();
  }
  const std::shared_ptr<const ExportRules> now = core_.machine().exports();
  auto ask = [rules = now ? *now : ExportRules{open_to_all()}](Machine& machine) {
    return machine.read(ReadMode::kMayBlock, [&](const RecordReader& records) -> Result<ExportRules> {
      return with_present_paths(records, rules);
    });
  };
  Result<ExportRules> listed = co_await core_.read_blocking(std::move(ask));
  if (!listed) co_return listed.error();
  reply.rules = std::move(*listed);
  co_return reply;
}

Task<Result<void>> ExportControl::follow_restored(InodeId removed, InodeId restored) {
  const std::shared_ptr<const ExportRules> rules = core_.machine().exports();
  if (!rules) co_return Result<void>();
  for (const ExportRule& old : *rules) {
    if (old.directory != removed) continue;
    auto ask = [removed, restored](Machine& machine) {
      return machine.read(ReadMode::kMayBlock,
                          [&](const RecordReader& records) { return path_of_returned(records, removed, restored); });
    };
    const Result<std::string> path = co_await core_.read_blocking(std::move(ask));
    if (!path) co_return path.error();
    SetExportRequest request{.rule = old};
    if (!path->empty()) request.rule.path = *path;  // it may have been moved since the rule was set
    const Result<void> found = co_await find_directory(request.rule, std::nullopt);
    if (found.failed_with(ErrorCode::kNotFound) || found.failed_with(ErrorCode::kNotDirectory)) continue;
    if (!found) co_return found;
    if (request.rule.directory != restored) continue;
    const Result<SetExportReply> added = co_await set_export(std::move(request));
    if (!added) co_return added.error();
    SetExport remove{.rule = old, .remove = true};
    (void)co_await core_.propose(std::move(remove));  // if it stays, it has no effect
  }
  co_return Result<void>();
}

}  // namespace cairn
