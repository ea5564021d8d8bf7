#include "tests/sim/rules/administrator.h"

#include <algorithm>
#include <fmt/core.h>
#include <utility>

#include "fs/client/data/temporary_errors.h"
#include "fs/client/master/leader_finder.h"
#include "tests/sim/rules/programs.h"
#include "tests/sim/tree_model.h"

namespace cairn::rule_sim {

namespace {
constexpr Duration kCommandPauseMax = std::chrono::milliseconds(120);
constexpr Duration kExportLimit = std::chrono::seconds(30);   // as in `cairn export`
constexpr Duration kWriteBackTime = std::chrono::seconds(5);  // docs/security.md
constexpr uint32_t kExchangeFlag = 2;                         // RENAME_EXCHANGE
constexpr const char* kExportTexts[] = {"nothing", "writable", "read-only", "root-squash"};

Task<Result<void>> send_change(FileSystem* fs, InodeId directory, MetaOp op) {
  const Result<MutationReply> reply = co_await change_trees(*fs, directory, std::move(op));
  co_return outcome_of(reply);
}

Task<void> keep_promise(Task<Result<void>> task, Promise<void> promise) {
  const Result<void> done = co_await std::move(task);
  promise.set(done);
}

// The mounts that may lose rights in a box through the edit.
std::set<size_t> losers_of(const RuleHistory& history, const RuleHistory::Edit& edit) {
  std::set<size_t> mounts;
  for (const Rules* before : history.since(history.mark())) {
    Rules after = *before;
    edit(after);
    for (size_t mount = 1; mount < kMounts; ++mount) {
      for (size_t box = kFirstBox; box < kFirstInner; ++box) {
        const Export was = before->export_for(mount, box), is = after.export_for(mount, box);
        if (was != is && was != Export::kNone && is != Export::kWritable) mounts.insert(mount);
      }
    }
  }
  return mounts;
}

// A claim does not recall a box that has just left one of these zones, and the move recalls it only before it returns.
RuleHistory::Edit without_new_claims(const Rules& before, size_t zone, size_t other_zone) {
  return [=](Rules& rules) {
    for (const size_t left : {zone, other_zone}) {
      for (const size_t above : before.way_up(left)) {
        if (rules[above].claim) rules[above].claim = before[above].claim;
      }
    }
  };
}
}  // namespace

Administrator::Administrator(Scene& scene, FileCalls& calls, Inspector& inspector)
    : scene_(scene),
      calls_(calls),
      inspector_(inspector),
      tasks_max_(1 + scene.random->below(2)),
      may_hide_root_(scene.random->chance(1, 2)) {}

Task<void> Administrator::prepare() {
  FileSystem& fs = scene_.fs(0);
  for (size_t directory = kFirstZone; directory < kDirectories; ++directory) {
    const InodeId parent = scene_.directories[scene_.rules.now()[directory].parent];
    const Result<Entry> made = co_await fs.make_directory(parent, scene_.rules.now()[directory].name, 0777, {});
    if (!made) co_return scene_.check("mkdir", made.error());
    scene_.directories[directory] = made->attributes.inode;
  }
  std::vector<SetExportRequest> requests{{.rule = {.path = "/", .client = address_of(0)}},
                                         {.rule = {.path = "/", .client = kNetworkAddress}},
                                         {.rule = {.path = "/", .client = "*"}, .remove = true}};
  if (may_hide_root_) {  // a client without any export gets no session
    const Result<Entry> made = co_await fs.make_directory(kRootInode, "other", 0777, {});
    scene_.check("mkdir", outcome_of(made));
    requests.push_back({.rule = {.path = "/other", .client = kNetworkAddress}});
  }
  const Result<void> synced = co_await fs.sync_mount(kNever);
  scene_.check("sync", synced);
  for (const SetExportRequest& request : requests) {
    const Result<SetExportReply> set = co_await ask_for_export(request);
    scene_.check("the first exports", outcome_of(set));
  }
  if (scene_.random->chance(3, 4)) co_await set_tree(kRoot, true);
  if (!may_hide_root_) co_return;
  for (size_t zone = kFirstZone; zone < kFirstZone + 1 + scene_.random->below(2); ++zone)
    co_await set_export(zone, kNetwork, Export::kWritable);
}

// ---------------------------------------------------------------- the choice of commands

void Administrator::start(size_t commands, std::optional<size_t> aim) {
  commands_left_ += commands;
  aim_ = aim;
  for (; tasks_ < tasks_max_; ++tasks_)
    scene_.cluster.mount_node(0).spawn(run());
}

Task<void> Administrator::run() {
  Random& random = *scene_.random;
  while (commands_left_ > 0 && scene_.ok()) {
    --commands_left_;
    co_await scene_.sleep(0, aim_ ? kCommandPauseMax / 100 : kCommandPauseMax);
    while (scene_.programs_wait)
      co_await scene_.sleep(0, kCommandPauseMax);
    ++begun_;
    const std::optional<size_t> aim = std::exchange(aim_, {});
    const size_t writer = aim.value_or(1 + random.below(kMounts - 1));
    if (!aim && random.chance(2, 5)) {
      co_await relax();
    } else {
      co_await run_command(aim || random.chance(3, 4) ? home_of(writer) : kFirstInner - 1, writer, aim.has_value());
    }
  }
  --tasks_;
}

size_t Administrator::any_mount() {
  const size_t mount = scene_.random->below(kMounts);
  return scene_.mounts[mount].is_in_trouble ? 0 : mount;
}

// Runs a command that concerns the box, and often takes rights from `writer` there.
Task<void> Administrator::run_command(size_t box, size_t writer, bool restricts) {
  Random& random = *scene_.random;
  const Rules& rules = scene_.rules.now();
  const uint64_t kind = random.below(restricts ? 12 : 21);
  const std::vector<size_t> way = rules.way_up(box);
  const size_t zone = kFirstZone + random.below(kZones), other = kFirstBox + random.below(kBoxes);
  const bool exchanges = random.chance(1, 4) && rules[other].parent != rules[box].parent && !in_use_.contains(other);
  // Rules for a zone that the box may enter later.
  size_t directory = !restricts && random.chance(1, 3) ? zone : way[random.below(way.size() - 1)];
  if (kind < 7 && random.chance(1, 5)) directory = kRoot;
  if (kind >= 9 && kind < 17) directory = box;
  if (in_use_.contains(directory)) co_return;
  const auto use = in_use_.insert(directory);
  if (kind < 7) {
    const size_t client = random.chance(1, 2) ? kNetwork : writer;
    Export value = random.chance(1, 2) ? Export::kReadOnly : Export::kSquashed;
    if (random.chance(1, 6)) value = Export::kWritable;
    const bool has_export = rules[directory].exports[client] != Export::kNone;
    if (may_hide_root_ && has_export && random.chance(2, 3)) value = Export::kNone;
    co_await set_export(directory, client, value);
  } else if (kind < 9) {
    co_await take_claim(directory, any_mount());
  } else if (kind < 13) {
    co_await move_under_rule(box, zone, writer);
  } else if (kind < 16) {
    size_t mount = random.chance(1, 2) ? any_mount() : 0;
    const size_t to = exchanges ? rules[other].parent : zone;
    if (rules[to].claim && !scene_.mounts[*rules[to].claim].is_in_trouble) mount = *rules[to].claim;
    const auto use_other = in_use_.insert(exchanges ? other : box);
    if (to != rules[box].parent) co_await move_box(box, to, exchanges ? std::optional(other) : std::nullopt, mount);
    in_use_.erase(use_other);
  } else if (kind < 17) {
    co_await recycle_box(box, any_mount());
  } else if (kind < 18) {
    co_await set_quota(directory, random.chance(1, 2) ? Quota::kFull : Quota::kAmple);
  } else if (kind < 20) {
    co_await set_tree(directory, random.chance(1, 2));
  } else {
    co_await make_snapshot(way[1]);
  }
  in_use_.erase(use);
}

// Ends one restriction, so that most calls keep succeeding.
Task<void> Administrator::relax() {
  const Rules& rules = scene_.rules.now();
  const size_t first = scene_.random->below(kFirstInner);
  for (size_t i = 0; i < kFirstInner; ++i) {
    const size_t directory = (first + i) % kFirstInner;
    if (in_use_.contains(directory)) continue;
    const DirectoryRules own = rules[directory];
    const auto restricts = [](Export one) { return one == Export::kReadOnly || one == Export::kSquashed; };
    size_t client = std::ranges::find_if(own.exports, restricts) - own.exports.begin();
    if (directory == kRoot && own.exports[kNetwork] == Export::kNone && scene_.random->chance(1, 3)) client = kNetwork;
    if (client == kMounts && !own.claim && own.quota == Quota::kNone) continue;
    const auto use = in_use_.insert(directory);
    if (client != kMounts) {
      const bool stays = (directory == kRoot && client == kNetwork) || scene_.random->chance(1, 4);
      co_await set_export(directory, client, stays ? Export::kWritable : Export::kNone);
    } else if (own.claim) {
      co_await release_claim(directory);
    } else {
      co_await set_quota(directory, Quota::kNone);
    }
    in_use_.erase(use);
    co_return;
  }
}

Task<void> Administrator::lift_restrictions() {
  const Rules& rules = scene_.rules.now();
  for (size_t directory = kRoot; directory < kFirstInner; ++directory) {
    if (rules[directory].claim) co_await release_claim(directory);
    if (rules[directory].quota == Quota::kFull) co_await set_quota(directory, Quota::kNone);
  }
  if (rules[kRoot].exports[kNetwork] == Export::kNone) co_await set_export(kRoot, kNetwork, Export::kReadOnly);
}

Task<void> Administrator::check_settings() {
  const Result<SetExportReply> listed = co_await ask_for_export({});
  scene_.check("cairn export list", outcome_of(listed));
  if (listed) inspector_.check_exports(listed->rules);
  for (size_t box = kFirstBox; box < kFirstInner; ++box)
    co_await inspector_.check_settings(box);
}

// ---------------------------------------------------------------- exports

// If exports change during a move, mounts may get no time to write back.
void Administrator::count_running(int& commands, int change) {
  commands += change;
  if (scene_.export_changes > 0 && scene_.box_moves > 0 && !overlap_)
    overlap_ = scene_.begin_danger({.mounts = {1, 2, 3}, .gap = Gap::kLossBesideExportChange});
  if (scene_.export_changes > 0 || scene_.box_moves > 0 || !overlap_) return;
  scene_.end_danger(*std::exchange(overlap_, {}));
  give_up_on_troubled_mounts();
}

void Administrator::give_up_on_troubled_mounts() {
  for (MountState& mount : scene_.mounts)
    mount.is_late = mount.is_in_trouble;
}

Task<void> Administrator::keep_clear_of(Gap gap, std::function<bool()> may_open_gap) {
  if (!may_open_gap() || !scene_.gaps.avoids(gap)) co_return;
  while (may_open_gap())
    co_await scene_.sleep(0, kCommandPauseMax / 10);
}

bool Administrator::is_moving_file() const {
  const auto has_ended = [](const auto& move) { return move.second.has_ended; };
  return !std::ranges::all_of(scene_.files,
                              [&](const File& file) { return std::ranges::all_of(file.moves, has_ended); });
}

// Like `cairn export`.
Task<Result<SetExportReply>> Administrator::ask_for_export(SetExportRequest request) {
  World& world = scene_.cluster.mount_node(0);
  const TimePoint deadline = world.clock().now() + kExportLimit;
  LeaderFinder finder(world, scene_.cluster.addresses(), "cairn");
  finder.start();
  Result<SetExportReply> reply = co_await finder.ask_once(request, deadline, kExportLimit);
  while (!reply && is_masters_trouble(reply.code()) && world.clock().now() < deadline) {
    reply = co_await finder.ask_once(request, deadline, kExportLimit);
    if (request.remove && reply.failed_with(ErrorCode::kNotFound)) reply = SetExportReply();  // by the first attempt
  }
  co_await finder.stop();
  co_return reply;
}

Task<void> Administrator::set_export(size_t directory, size_t client, Export value) {
  co_await keep_clear_of(Gap::kLossBesideExportChange, [this] { return scene_.box_moves > 0 || is_moving_file(); });
  SetExportRequest request{.rule = {.path = scene_.rules.now().path(directory) + '/',
                                    .client = client == kNetwork ? kNetworkAddress : address_of(client),
                                    .read_only = value == Export::kReadOnly},
                           .remove = value == Export::kNone};
  if (value == Export::kSquashed) request.rule.squash = ExportRule::Squash::kRoot;
  const Call call = scene_.begin(0, fmt::format("export {} to {}: {}", request.rule.path, request.rule.client,
                                                kExportTexts[std::to_underlying(value)]));
  scene_.tell(call.what + " begins");
  const auto edit = [=](Rules& rules) { rules[directory].exports[client] = value; };
  const TimePoint written_back = call.time + kWriteBackTime;
  const auto danger = scene_.begin_danger({.mounts = losers_of(scene_.rules, edit), .from = written_back});
  const uint64_t command = scene_.rules.begin(edit);
  count_running(scene_.export_changes, 1);
  const Result<SetExportReply> set = co_await ask_for_export(std::move(request));
  count_running(scene_.export_changes, -1);
  // A running move may have taken a directory from below this export, and may still wait for a mount.
  if (scene_.simulator().now() >= written_back || overlap_) give_up_on_troubled_mounts();
  scene_.end(call, outcome_of(set), {.may_pass = true});
  scene_.rules.end(command, true);
  scene_.end_danger(danger);
  scene_.count(scene_.simulator().now() < written_back ? "changes of exports" : "changes of exports, after 5 s");
}

// ---------------------------------------------------------------- commands through a mount

Task<Result<void>> Administrator::on_mount(size_t mount, Task<Result<void>> task) {
  Promise<void> promise(scene_.cluster.mount_node(0).executor());
  Future<void> future = promise.future();
  ++scene_.mounts[mount].commands;
  scene_.cluster.mount_node(mount).spawn(keep_promise(std::move(task), std::move(promise)));
  const Result<void> done = co_await std::move(future);
  --scene_.mounts[mount].commands;
  co_return done;
}

Task<void> Administrator::take_claim(size_t directory, size_t mount) {
  if (!scene_.rules.now().refusals_of_command(mount, directory).empty()) mount = 0;
  const size_t holder = scene_.rules.now()[directory].claim.value_or(mount);
  const ClaimOp op{.change = ClaimChange::kTake, .force = scene_.random->chance(1, 2)};
  const Call call = scene_.begin(mount, (op.force ? "claim --force " : "claim ") + scene_.rules.now().path(directory));
  scene_.tell(call.what + " begins");
  const bool was_in_trouble = scene_.mounts[holder].is_in_trouble;
  const uint64_t command = scene_.rules.begin([=](Rules& rules) { rules[directory].claim = mount; });
  const Result<void> done = co_await on_mount(mount, send_change(&scene_.fs(mount), scene_.directories[directory], op));
  Verdict verdict =
      scene_.verdict(call, [&](const Rules& rules) { return rules.refusals_of_command(mount, directory); });
  if (holder != mount && !op.force) {
    verdict.refusals.insert(ErrorCode::kBusy);
    verdict.may_pass = verdict.may_pass && (was_in_trouble || scene_.mounts[holder].is_in_trouble);
  }
  scene_.end(call, done, verdict);
  // A request that is repeated may be refused after its first attempt has had its effect.
  if (!done && !done.failed_with(ErrorCode::kBusy)) co_await release_claim(directory);
  scene_.rules.end(command, done.has_value());
  if (done) scene_.count("claims");
}

Task<void> Administrator::release_claim(size_t directory) {
  const Call call = scene_.begin(0, "release " + scene_.rules.now().path(directory));
  const uint64_t command = scene_.rules.begin([=](Rules& rules) { rules[directory].claim.reset(); });
  const ClaimOp op{.change = ClaimChange::kRelease, .force = true};
  const Result<void> done = co_await send_change(&scene_.fs(0), scene_.directories[directory], op);
  scene_.end(call, done, {.may_pass = true});
  scene_.rules.end(command, true);
}

// Like `cairn quota set`, it waits until the tree is counted.
Task<void> Administrator::set_quota(size_t directory, Quota quota) {
  const InodeId inode = scene_.directories[directory];
  const Limits limits = limits_of(quota);
  const Call call = scene_.begin(0, fmt::format("quota {} {}", scene_.rules.now().path(directory), limits.hard.bytes));
  scene_.tell(call.what + " begins");
  const uint64_t command = scene_.rules.begin([=](Rules& rules) { rules[directory].quota = quota; });
  const SetQuotaOp op = quota == Quota::kNone ? SetQuotaOp{.remove = true} : SetQuotaOp{.limits = limits};
  Result<void> done = co_await send_change(&scene_.fs(0), inode, op);
  for (bool is_counted = op.remove; done && !is_counted;) {
    const Result<AccountsReply> reply = co_await ask_about_trees(scene_.fs(0), inode, AccountsRequest{});
    done = outcome_of(reply);
    is_counted = reply && reply->accounts.at(0).counted;
    if (!is_counted) co_await scene_.sleep(0, kCommandPauseMax);
  }
  scene_.end(call, done, {.may_pass = true});
  scene_.rules.end(command, true);
  scene_.count("changes of quotas");
}

// Toggles the trash, or sets a rate limit. No limit is enforced here, because these mounts have no kernels.
Task<void> Administrator::set_tree(size_t directory, bool sets_trash) {
  const bool trash = !scene_.rules.now().has_trash(directory);
  const uint64_t rate = 1000 + scene_.order;
  const std::string what = !sets_trash ? "rate " : trash ? "trash on " : "trash off ";
  const Call call = scene_.begin(0, what + scene_.rules.now().path(directory));
  const uint64_t command = scene_.rules.begin([=](Rules& rules) {
    if (sets_trash) rules[directory].trash = trash;
    if (!sets_trash) rules[directory].changes_per_second = rate;
  });
  const SetTreeOp op = sets_trash ? SetTreeOp{.trash_ms = trash ? kTrashMs : 0} : SetTreeOp{.changes_per_second = rate};
  const Result<void> done = co_await send_change(&scene_.fs(0), scene_.directories[directory], op);
  scene_.end(call, done, {.may_pass = true});
  scene_.rules.end(command, true);
}

Task<void> Administrator::make_snapshot(size_t zone) {
  const SnapshotOp op{.name = fmt::format("s{}", scene_.order)};
  const Call call = scene_.begin(0, fmt::format("snapshot {} of {}", op.name, scene_.rules.now().path(zone)));
  const Result<void> done = co_await send_change(&scene_.fs(0), scene_.directories[zone], op);
  scene_.end(call, done, {.may_pass = true});
  if (!done) co_return;
  ++scene_.result.copies;
  co_await inspector_.check_snapshot(zone, op.name, call, scene_.order);
}

// ---------------------------------------------------------------- boxes

Task<void> Administrator::move_box(size_t box, size_t zone, std::optional<size_t> other, size_t mount) {
  const size_t from = scene_.rules.now()[box].parent;
  const auto edit = [=](Rules& rules) {
    rules[box].parent = zone;
    if (!other) return;
    rules[*other].parent = from;
    std::swap(rules[box].name, rules[*other].name);
  };
  co_await keep_clear_of(Gap::kLossBesideExportChange,
                         [this] { return scene_.export_changes > 0 || is_moving_file(); });
  count_running(scene_.box_moves, 1);
  // A mount that begins to write during the move can lose those changes.
  const std::set<size_t> losers = losers_of(scene_.rules, edit);
  const std::set<size_t> resting =
      !losers.empty() && scene_.gaps.avoids(Gap::kLossInMove) ? losers : std::set<size_t>();
  scene_.resting.insert_range(resting);
  const auto works = [this](size_t one) { return scene_.mounts[one].calls > 0 && !scene_.mounts[one].is_in_trouble; };
  while (std::ranges::any_of(resting, works))
    co_await scene_.sleep(0, kCommandPauseMax / 10);
  if (scene_.gaps.is_strict() && scene_.mounts[mount].is_in_trouble) mount = 0;  // since these waits
  const InodeId parent = scene_.directories[from], new_parent = scene_.directories[zone];
  const Call call =
      scene_.begin(mount, fmt::format("move {} to {}{}", scene_.rules.now().path(box), scene_.rules.now().path(zone),
                                      other ? ", and back " + scene_.rules.now()[*other].name : ""));
  scene_.tell(call.what + " begins");
  const auto danger = scene_.begin_danger({.mounts = losers, .since = call.began, .gap = Gap::kLossInMove});
  const uint64_t transit = scene_.rules.begin(without_new_claims(scene_.rules.now(), from, other ? zone : from));
  const uint64_t command = scene_.rules.begin(edit);
  const std::string name = scene_.rules.now()[box].name, new_name = scene_.rules.now()[other.value_or(box)].name;
  const Result<void> done =
      co_await on_mount(mount, scene_.fs(mount).rename(parent, name, new_parent, new_name, other ? kExchangeFlag : 0));
  scene_.end(call, done, scene_.verdict(call, [&](const Rules& rules) {
    Refusals refusals = rules.refusals_of_box_move(mount, box, from, zone);
    if (other) refusals.merge(rules.refusals_of_box_move(mount, *other, zone, from));
    return refusals;
  }));
  // A request that is repeated may be refused after its first attempt has had its effect.
  Result<InodeId> moved = scene_.directories[box];
  if (!done) moved = co_await find_path(scene_.fs(0), new_parent, new_name);
  scene_.rules.end(command, moved && *moved == scene_.directories[box]);
  scene_.rules.end(transit, false);
  scene_.end_danger(danger);
  count_running(scene_.box_moves, -1);
  for (const size_t loser : resting)
    scene_.resting.erase(scene_.resting.find(loser));
  if (done) scene_.count(losers.empty() ? "moves of boxes" : "moves of boxes out of an export");
}

// Random moves seldom take rights from a mount that is writing. So this first restricts the zone.
Task<void> Administrator::move_under_rule(size_t box, size_t zone, size_t writer) {
  if (scene_.rules.now().contains(zone, box) || in_use_.contains(zone)) co_return;
  const auto use = in_use_.insert(zone);
  const uint64_t kind = scene_.random->below(4);
  if (kind == 0) {
    co_await take_claim(zone, 0);
  } else {
    co_await set_export(zone, writer, kind == 1 ? Export::kReadOnly : Export::kSquashed);
  }
  co_await scene_.sleep(0, kCommandPauseMax);
  const bool is_own = kind == 2 && !scene_.mounts[writer].is_in_trouble;
  co_await move_box(box, zone, std::nullopt, is_own ? writer : 0);
  in_use_.erase(use);
}

// As `rm -r` and `cairn trash restore` of the directories do. The files stay in the trash.
Task<Result<void>> Administrator::remove_and_restore(size_t box, size_t mount) {
  FileSystem& fs = scene_.fs(mount);
  for (File& file : scene_.files) {
    if (file.has_sure_place() && box_of(directory_of(file.place())) == box) co_await calls_.remove(mount, &file);
  }
  const Rules& rules = scene_.rules.now();
  const auto parent_of = [&](size_t directory) { return scene_.directories[rules[directory].parent]; };
  std::vector<size_t> removed;
  for (const size_t directory : {inner_of(box), box}) {
    const Result<void> done = co_await fs.remove_directory(parent_of(directory), rules[directory].name);
    if (done.failed_with(ErrorCode::kNotEmpty)) break;  // it has a file whose place is not sure
    if (!done) co_return done;
    removed.insert(removed.begin(), directory);
  }
  for (const size_t directory : removed) {
    const RestoreTrashOp op{
        .inode = scene_.directories[directory], .new_parent = parent_of(directory), .new_name = rules[directory].name};
    const Result<MutationReply> restored = co_await change_trees(fs, parent_of(directory), op);
    if (!restored) co_return restored.error();
    scene_.directories[directory] = restored->attributes.inode;
    for (File& file : scene_.files) {
      for (size_t one = 0; one < kMounts; ++one)
        file.history.reported(one, {Witness::Kind::kDirectory, directory});
    }
  }
  co_return Result<void>();
}

// A restored directory has its exports and settings, but neither its quota nor its claim (docs/trash.md).
Task<void> Administrator::recycle_box(size_t box, size_t mount) {
  const Rules& rules = scene_.rules.now();
  Random& random = *scene_.random;
  if (random.chance(2, 3)) co_await set_export(box, 1 + random.below(kMounts - 1), Export::kReadOnly);
  if (random.chance(1, 2)) co_await set_tree(box, false);
  const size_t other = kFirstZone + random.below(kZones);
  if (other != rules[box].parent) co_await move_box(box, other, std::nullopt, 0);  // its exports keep their old path
  const size_t zone = rules[box].parent;
  if (rules[box].claim && !scene_.mounts[*rules[box].claim].is_in_trouble) mount = *rules[box].claim;
  const auto may_recycle = [&] {
    return rules.refusals(mount, zone, Need::kAdd).empty() && rules.refusals(mount, box, Need::kChange).empty() &&
           rules.has_administrator(mount) && rules.has_trash(zone) && rules.has_trash(box);
  };
  if (!may_recycle() || scene_.mounts[mount].is_in_trouble) mount = 0;
  if (!may_recycle() || in_use_.size() > 1) co_return;
  scene_.programs_wait = true;
  ++scene_.mounts[mount].commands;
  while (std::ranges::any_of(scene_.mounts, [](const MountState& one) { return one.calls > 0; }))
    co_await scene_.sleep(0, kCommandPauseMax / 4);
  // Such a file may keep the box, whose quota would then refuse the restore of its subdirectory.
  const auto stays = [this](const File& file) {
    return !file.has_sure_place() || (file.place() != 0 && calls_.avoids_removal(file));
  };
  if (rules[box].quota == Quota::kFull && std::ranges::any_of(scene_.files, stays))
    co_await set_quota(box, Quota::kNone);
  const Call call = scene_.begin(mount, "remove and restore " + rules.path(box));
  const InodeId before = scene_.directories[box];
  const Result<void> done = co_await on_mount(mount, remove_and_restore(box, mount));
  --scene_.mounts[mount].commands;
  scene_.end(call, done, {.may_pass = true});
  if (scene_.directories[box] != before) {
    const auto edit = [box](Rules& changed) {
      changed[box].claim.reset();
      changed[box].quota = Quota::kNone;
    };
    scene_.rules.end(scene_.rules.begin(edit), true);
    scene_.count("restored boxes");
    co_await check_settings();
  }
  scene_.programs_wait = false;
}

}  // namespace cairn::rule_sim
