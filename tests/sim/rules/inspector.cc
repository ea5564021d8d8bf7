#include "tests/sim/rules/inspector.h"

#include <algorithm>
#include <cstdlib>
#include <fmt/core.h>
#include <tuple>

#include "tests/sim/rules/file_calls.h"
#include "tests/sim/sim_files.h"
#include "tests/sim/tree_model.h"

namespace cairn::rule_sim {

namespace {
constexpr size_t kSnapshotFilesMax = 6;
}

Limits limits_of(Quota quota) {
  if (quota == Quota::kNone) return {};
  return {.hard = quota == Quota::kFull ? Amount{.bytes = 1, .files = 1} : Amount{.bytes = kGiB, .files = 1'000'000}};
}

// ---------------------------------------------------------------- files

Task<Result<Inspector::Values>> Inspector::read_values(size_t mount, File* file, InodeId inode) {
  const Result<std::string> xattr = co_await scene_.fs(mount).get_xattr(inode, kXattrName);
  if (!xattr && !xattr.failed_with(ErrorCode::kNoData)) co_return xattr.error();
  const Result<Payload> data = co_await read_range(scene_.fs(mount), inode, 0, kMiB);
  if (!data) co_return data.error();
  std::string content(flatten(*data).view());
  if (content.size() % kCellBytes != 0 || content.size() > file->cells_max * kCellBytes)
    scene_.fail(fmt::format("file {} has {} bytes", file->number, content.size()));
  content.resize(file->cells_max * kCellBytes);
  Values values{xattr ? std::stoull(*xattr) : 0};
  for (size_t cell = 0; cell < file->cells_max; ++cell) {
    const std::string found = content.substr(cell * kCellBytes, kCellBytes);
    values.push_back(std::strtoull(found.c_str(), nullptr, 10));
    if (found != cell_content(file->number, cell, values.back()))
      scene_.fail(fmt::format("cell {} of file {} has wrong bytes: {:.40}", cell, file->number, found.c_str()));
  }
  co_return values;
}

void Inspector::see(File& file, const Values& values, const Call& call, uint64_t ended) {
  for (size_t i = 0; i < values.size(); ++i) {
    const bool is_lost = values[i] != file.history.possible(kXattr + i).front();
    if (is_lost && !file.history.has_changed(kXattr + i, call.began)) scene_.count("lost or failed changes of content");
    scene_.check(fmt::format("{}: file {}", call.what, file.number),
                 file.history.see(kXattr + i, values[i], call.began, ended, call.mount == 0, scene_.gaps));
  }
}

// A lookup may wait for a mount that then loses its session, and with it the file's last places.
Task<Result<uint64_t>> Inspector::find_place(File* file) {
  for (size_t i = 0; i < file->history.possible(kPlace).size(); ++i) {
    const uint64_t place = file->history.possible(kPlace)[i];
    if (place == 0) continue;
    const Result<Entry> found = co_await scene_.fs(0).lookup(scene_.directories[directory_of(place)], file_name(place));
    if (!found) co_return found.error();
    scene_.apply_dangers();
    const Attributes& attributes = found->attributes;
    if (!attributes.inode || (file->inode && file->inode != attributes.inode)) continue;
    if (file->inode && file->owner != attributes.uid && !(file->owner == 0 && file->may_be_mapped))
      scene_.fail(fmt::format("file {} belongs to {}, not to {}", file->number, attributes.uid, file->owner));
    std::tie(file->inode, file->owner) = std::tie(attributes.inode, attributes.uid);
    co_return place;
  }
  co_return 0;
}

Task<void> Inspector::inspect(File* file) {
  const Call call = scene_.begin(0, fmt::format("inspect file {}", file->number));
  file->user = 0;
  const Result<uint64_t> place = co_await find_place(file);
  Result<Values> values = place ? Result<Values>(Values()) : place.error();
  if (place && *place != 0) values = co_await read_values(0, file, file->inode);
  scene_.apply_dangers();
  scene_.end(call, outcome_of(values), {.may_pass = true});
  file->user.reset();
  if (!values) co_return;
  if (*place != file->place()) scene_.count("lost or failed changes of names");
  scene_.check(call.what, file->history.see(kPlace, *place, call.began, scene_.order, true, scene_.gaps));
  see(*file, *values, call, scene_.order);
}

Task<void> Inspector::read(size_t mount, File* file) {
  const Call call = scene_.begin(mount, fmt::format("read file {}", file->number));
  const size_t directory = directory_of(file->place());
  file->user = mount;
  (void)co_await scene_.look_up(mount, file);
  const Result<Values> values = co_await read_values(mount, file, file->inode);
  scene_.apply_dangers();
  Verdict verdict =
      scene_.verdict(call, [&](const Rules& rules) { return rules.refusals(mount, directory, Need::kSee); });
  // A mount that has missed a command may still read from its cache (docs/security.md).
  if (values && !verdict.may_pass) verdict.may_pass = scene_.mounts[mount].is_late || !file->has_sure_place();
  if (!file->has_sure_place()) verdict.refusals.insert(ErrorCode::kStale);
  scene_.end(call, outcome_of(values), verdict, file->witness());
  file->user.reset();
  // Otherwise the mount may show changes that it is about to lose.
  const bool is_exact = !scene_.mounts[mount].suspected.contains(file->witness());
  if (values) scene_.gaps.count_read(is_exact);
  if (values && is_exact) see(*file, *values, call, scene_.order);
}

Task<void> Inspector::check_snapshot(size_t zone, std::string name, Call call, uint64_t ended) {
  size_t checked = 0;
  for (size_t number = scene_.files.size(); number-- > 0 && checked < kSnapshotFilesMax;) {
    File& file = scene_.files[number];
    const uint64_t place = file.place();
    if (file.user || place == 0 || file.history.has_changed(kPlace, call.began)) continue;
    std::set<std::string> paths;
    for (const Rules* rules : scene_.rules.since(call.rules_mark))
      paths.insert(rules->contains(zone, directory_of(place)) ? rules->path(directory_of(place), zone) : "");
    if (paths.size() > 1 || paths.contains("")) continue;
    ++checked;
    file.user = 0;
    const std::string path = ".snapshots/" + name + *paths.begin() + '/' + file_name(place);
    const Result<InodeId> inode = co_await find_path(scene_.fs(0), scene_.directories[zone], path);
    Result<Values> values = inode ? Result<Values>(Values()) : inode.error();
    scene_.apply_dangers();
    const bool is_sure = file.has_sure_place() && file.place() == place;
    if (inode && is_sure) values = co_await read_values(0, &file, *inode);
    file.user.reset();
    if (!is_sure) continue;
    scene_.check(path, outcome_of(values));
    if (values) see(file, *values, call, ended);
    scene_.count("files compared in snapshots");
  }
}

Task<void> Inspector::check_listings() {
  for (size_t directory = kFirstBox; directory < kDirectories; ++directory) {
    std::set<std::string> expected;
    if (directory < kFirstInner) expected.insert(scene_.rules.now()[inner_of(directory)].name);
    for (const File& file : scene_.files) {
      if (directory_of(file.place()) == directory) expected.insert(file_name(file.place()));
    }
    const auto listing = co_await scene_.fs(0).read_directory(scene_.directories[directory], 0, 1000, false);
    const std::string path = scene_.rules.now().path(directory);
    if (!listing) co_return scene_.check("listing " + path, listing.error());
    for (const DirectoryEntry& entry : listing->entries) {
      if (expected.erase(entry.name) == 0) scene_.fail(fmt::format("{}/{} must not exist", path, entry.name));
    }
    if (!expected.empty()) scene_.fail(fmt::format("{}/{} is not listed", path, *expected.begin()));
  }
}

// ---------------------------------------------------------------- settings

Task<void> Inspector::check_settings(size_t directory) {
  FileSystem& fs = scene_.fs(0);
  const Rules& rules = scene_.rules.now();
  const InodeId inode = scene_.directories[directory];
  const std::string path = rules.path(directory);
  const Result<InodeId> found = co_await find_path(fs, kRootInode, path.substr(1));
  const Result<TreeInfoReply> info = co_await ask_about_trees(fs, inode, TreeInfoRequest{});
  const Result<RatesReply> rates = co_await ask_about_trees(fs, inode, RatesRequest{});
  const auto accounts = co_await ask_about_trees(fs, inode, AccountsRequest{.choice = AccountChoice::kMine});
  for (const Result<void>& asked : {outcome_of(found), outcome_of(info), outcome_of(rates), outcome_of(accounts)})
    scene_.check("the settings of " + path, asked);
  if (!scene_.ok()) co_return;

  std::set<std::string> is, must;
  if (info->trash_ms == kTrashMs) is.insert("a trash");
  if (info->claim) is.insert(fmt::format("the claim of {}", info->claim->host));
  for (const InodeRates& one : rates->inodes) {
    for (const AppliedRate& rate : one.rates)
      is.insert(fmt::format("the rate {} of {}", rate.limit.changes_per_second, rate.directory));
  }
  for (const AccountInfo& one : accounts->accounts)
    is.insert(fmt::format("the quota {} of {}", one.limits.hard.bytes, one.account.number));
  if (rules.has_trash(directory)) must.insert("a trash");
  bool has_claim = false;
  for (const size_t above : rules.way_up(directory)) {
    const DirectoryRules& own = rules[above];
    const InodeId top = scene_.directories[above];
    if (own.claim && !std::exchange(has_claim, true)) must.insert(fmt::format("the claim of mount{}", *own.claim));
    if (own.changes_per_second != 0) must.insert(fmt::format("the rate {} of {}", own.changes_per_second, top));
    if (own.quota != Quota::kNone) must.insert(fmt::format("the quota {} of {}", limits_of(own.quota).hard.bytes, top));
  }
  if (*found != inode) scene_.fail(path + " is another directory");
  for (const std::string& setting : must) {
    if (is.erase(setting) == 0) scene_.fail(path + " lacks " + setting);
  }
  if (!is.empty()) scene_.fail(path + " has " + *is.begin());
}

void Inspector::check_exports(const ExportRules& listed) {
  const Rules& rules = scene_.rules.now();
  for (size_t directory = kFirstZone; directory < kFirstInner; ++directory) {
    for (size_t client = 0; client < kMounts; ++client) {
      const std::string path = rules.path(directory), name = client == kNetwork ? kNetworkAddress : address_of(client);
      Export found = Export::kNone;
      for (const ExportRule& rule : listed) {
        if (rule.path != path || rule.client != name || rule.directory != scene_.directories[directory]) continue;
        const bool squashes = rule.squash == ExportRule::Squash::kRoot;
        found = rule.read_only ? Export::kReadOnly : squashes ? Export::kSquashed : Export::kWritable;
      }
      if (found != rules[directory].exports[client])
        scene_.fail(fmt::format("'cairn export list' is wrong about {} for {}", path, name));
    }
  }
}

}  // namespace cairn::rule_sim
