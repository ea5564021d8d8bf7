// `cairn join` for a master: it creates the cluster, joins the other masters, or moves to a new address.
#include <algorithm>
#include <cstdio>
#include <fcntl.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <memory>
#include <optional>

#include "common/runtime/data_place.h"
#include "common/runtime/posix_disk.h"
#include "common/runtime/task_group.h"
#include "fs/admin/cluster/ask_masters.h"
#include "fs/admin/cluster/master_group.h"
#include "fs/admin/run_on_loop.h"
#include "fs/admin/setup/cluster_files.h"
#include "fs/admin/setup/join_rules.h"
#include "fs/admin/setup/role_join.h"
#include "fs/admin/trees/mounted_directory.h"
#include "master/consensus/master_folder.h"

namespace cairn {

namespace {

constexpr Duration kGroupLimit = std::chrono::minutes(10);
constexpr Duration kGroupAttempt = std::chrono::seconds(30);
constexpr int kFormerFoldersMax = 100;

// Uses the certificate that was just installed; commands would use one of an administrator or a client.
template <class Request>
Task<Result<typename Method<Request>::Reply>> ask_as_master(RealWorld& world, std::vector<Address> masters,
                                                            Request request, Duration limit, Duration attempt) {
  Result<std::shared_ptr<Credentials>> used = use_tls(world, client_tls_settings(), PeerRole::kMaster, {});
  if (!used) co_return used.error();
  auto reply = co_await ask_masters(world, std::move(masters), std::move(request), limit, attempt);
  co_return reply;
}

Task<Result<SeenGroup>> look_as_master(RealWorld& world, std::vector<Address> masters, bool for_decision) {
  Result<std::shared_ptr<Credentials>> used = use_tls(world, client_tls_settings(), PeerRole::kMaster, {});
  if (!used) co_return used.error();
  SeenGroup group = co_await (for_decision ? probe_masters : look_at_masters)(world, std::move(masters));
  co_return group;
}

// Waits until a master leads and the one at `own` answers. Returns whether that one is a voter.
Task<Result<bool>> wait_for_group(RealWorld& world, std::vector<Address> masters, Address own) {
  Result<std::shared_ptr<Credentials>> used = use_tls(world, client_tls_settings(), PeerRole::kMaster, {});
  if (!used) co_return used.error();
  const std::string address = to_text({own});
  masters.insert(masters.begin(), own);  // a master with several addresses appears with the first
  const TimePoint until = world.clock().now() + kUpLimit;
  TaskGroup pauses(world.executor(), world.clock());
  while (true) {
    const SeenGroup group = co_await look_at_masters(world, masters);
    const auto self = std::ranges::find_if(
        group.masters, [&address](const SeenMaster& master) { return master.address == address && master.says; });
    if (self != group.masters.end() && group.is_removed(*self)) {
      co_return Error(ErrorCode::kConflict, "the master " + address +
                                                " was removed, or has the data of another group: stop it, empty its "
                                                "directory, and join again");
    }
    if (self != group.masters.end() && group.leader)
      co_return self->is_voter() && self->member->master == self->says->master;
    Result<void> slept = co_await pauses.sleep_for(kLookAgain);
    if (slept && world.clock().now() < until) continue;
    co_return Error(ErrorCode::kUnavailable,
                    self == group.masters.end()
                        ? "the master does not answer at " + address +
                              ": see 'journalctl -u cairn-master'. If the machine's address has changed, repeat 'cairn "
                              "join' with --restart --address NEW_ADDRESS"
                        : "the master " + address + " runs, but no master leads: see 'cairn master status'");
  }
}

// For a master without data. Its unit is enabled or runs only if it `had_data`, because that is the last step of a
// join. `data_folder`: as for join_as_master().
Result<bool> must_create_cluster(const RoleJoin& join, const Address& own, const std::vector<Address>& others,
                                 bool had_data, const std::string& data_folder) {
  const bool answered = !others.empty() && run_on_loop(ask_as_master<MasterStatusRequest>, others,
                                                       MasterStatusRequest{}, kAskLimit, kMasterAttempt);
  if (answered) return false;
  const Result<SeenGroup> group = run_on_loop(look_as_master, others, false);
  if (!group) return group.error();
  if (const Result<void> alone = check_no_cluster(*group); !alone) return alone.error();
  const std::string first = to_text({join.masters.front()});
  const std::string nobody = "no other master of the token's list (" + to_text(join.masters) + ") answers";
  const std::string remedy = "start the other masters, and join again. If all masters are lost, see recovery.md";
  if (join.options.existing) {
    return Error(ErrorCode::kUnavailable, nobody +
                                              ": check the network, and the file 'masters' of the certificate "
                                              "authority. If all masters are lost, see recovery.md");
  }
  if (join.token.cluster_exists) {
    return Error(ErrorCode::kUnavailable,
                 fmt::format("this cluster exists, but {}: {}. For a new, empty cluster, create a new certificate "
                             "authority",
                             nobody, remedy));
  }
  if (own != join.masters.front()) {
    return Error(ErrorCode::kUnavailable, "no master answers at " + to_text(others) + ": run 'cairn join' on " + first +
                                              " first, which creates the cluster. If that is this machine, add "
                                              "--address " +
                                              first);
  }
  if (had_data) {
    return Error(ErrorCode::kUnavailable,
                 "this master has lost its data, and no other master answers: mount its disk, start the other masters, "
                 "or see recovery.md. To create an empty cluster instead, first run 'systemctl disable --now "
                 "cairn-master'");
  }
  if (data_folder.empty()) return true;
  return Error(
      ErrorCode::kUnavailable,
      fmt::format("{} has data of an existing cluster, but {}: {}. For a new, empty cluster, use an empty disk",
                  data_folder, nobody, remedy));
}

// Gives a new configuration the leader's settings, unless it has its own. Otherwise an election would change them.
Result<void> inherit_settings(const RoleJoin& join, const std::vector<Address>& others, ConfigFile& config) {
  const Result<SeenGroup> group = run_on_loop(look_as_master, others, false);
  if (!group) return group.error();
  const auto has_data = [](const SeenMaster& master) { return master.says && !master.says->members.empty(); };
  const auto model = group->leader ? group->masters.begin() + static_cast<ptrdiff_t>(*group->leader)
                                   : std::ranges::find_if(group->masters, has_data);
  if (model == group->masters.end() && !master_is_prepared(config)) {
    return Error(ErrorCode::kUnavailable,
                 "no master with this cluster's data answers at " + to_text(others) + ": start them, and join again");
  }
  Result<ExamineReply> examined = ExamineReply();
  if (model != group->masters.end()) {
    const Result<Address> address = parse_master(model->address);
    examined = address ? run_on_loop(ask_as_master<ExamineRequest>, std::vector{*address}, ExamineRequest{}, kAskLimit,
                                     kMasterAttempt)
                       : address.error();
  }
  if (!examined) return examined.error().in("reading the settings of the master " + model->address);
  if (examined->settings.empty()) {
    join.report.warning("no other master reports its settings: if you had changed any, add them to " + config.path());
    return {};
  }
  for (const ServerSetting& setting : examined->settings) {
    if (setting.given && setting.in_force.empty() && config.add_if_missing(setting.key, setting.value))
      join.report.step(fmt::format("like the master {}: {} = {}", model->address, setting.key, setting.value));
  }
  return {};
}

// Keeps a removed master's data under another name.
Result<void> set_folder_aside(const RoleJoin& join, const std::string& folder) {
  const std::string stem = without_trailing_slashes(folder).string() + ".before-move";
  for (int number = 1; number <= kFormerFoldersMax; ++number) {
    const std::string aside = number == 1 ? stem : fmt::format("{}-{}", stem, number);
    if (::renameat2(AT_FDCWD, folder.c_str(), AT_FDCWD, aside.c_str(), RENAME_NOREPLACE) == 0) {
      join.report.step("its former data is in " + aside + "; you can delete that when 'cairn status' is healthy");
      return give_to_servers(folder);
    }
    if (errno != EEXIST) break;
  }
  const Error failed = errno_error("renaming " + folder);
  return Error(failed.code, failed.context + ": the master was removed, so empty that directory, and join again");
}

bool is_same_address(const std::string& one, const std::string& other) {
  return parse_address(one).value_or(Address()) == parse_address(other).value_or(Address());
}

// A master at `address` that is not this machine's would be mistaken for it. And a master that moves leaves the group
// first, so its new address must be right. `own`: no value if the machine has no master yet.
Result<void> check_reaches_this_machine(const std::string& address, const std::optional<MasterIdentity>& own,
                                        bool moves) {
  if (is_own_address(address)) return {};
  const Result<SeenGroup> group = run_on_loop(look_as_master, std::vector{*parse_address(address)}, false);
  if (!group) return group.error();
  const auto there = std::ranges::find_if(group->masters, [&address](const SeenMaster& master) {
    return master.says && is_same_address(master.address, address);
  });
  const bool answers = there != group->masters.end();
  if (answers ? own && there->says->master == own->master : !moves) return {};  // as behind NAT
  return Error(ErrorCode::kInvalid,
               fmt::format("{} is not an address of this machine, and {}: repeat 'cairn join' with --restart --address "
                           "and this machine's address",
                           address, answers ? "another master answers there" : "its master does not answer there"));
}

// A master's address never changes. So the master leaves the group, and joins again as a new one. Each step can be
// repeated, because the directory has the former address until it is set aside.
Result<void> leave_group(RoleJoin& join, const MasterIdentity& own, const std::string& folder) {
  std::vector<Address> masters = join.masters;
  if (const Result<Address> former = parse_address(own.address)) masters.push_back(*former);
  Result<SeenGroup> group = run_on_loop(look_as_master, masters, true);
  if (group && !group->leader) group = run_on_loop(look_as_master, masters, true);  // an election may be under way
  if (!group) return group.error();
  const Result<bool> is_member = must_leave_group(*group, own.master);
  if (!is_member) return is_member.error();
  join.changed = true;
  if (*is_member) {
    join.report.step("removing the master " + own.address + " from the group");
    const auto removed = run_on_loop(ask_as_master<RemoveMasterRequest>, group->member_addresses(),
                                     RemoveMasterRequest{.master = own.master}, kGroupLimit, kGroupAttempt);
    if (!removed && !removed.failed_with(ErrorCode::kNotFound)) return removed.error();
  }
  const Result<void> stopped = SystemdUnit("cairn-master").stop();
  return stopped ? set_folder_aside(join, folder) : stopped;
}

// Checks the configured address. If it is new for a master with data, the master leaves its group.
Result<void> prepare_address(RoleJoin& join, const ConfigFile& config) {
  const Result<ConfigFile> before = load_server_config("master");
  if (!before) return before.error();
  const std::string address = configured_address(config, "master"), folder = config.text("master.folder");
  if (!master_is_prepared(config)) return check_reaches_this_machine(address, std::nullopt, false);
  const Result<MasterIdentity> own = read_master_identity(*make_posix_disk(), folder);
  if (!own) return own.error();
  // After a reinstallation, only the directory knows the address. A single master may start at any.
  const std::string former = before->is_new() ? own->address : configured_address(*before, "master");
  const bool moves = !is_same_address(former, address) && (!before->is_new() || join.masters.size() > 1);
  if (moves && !join.options.restart) return refuse_move(former, address);
  const Result<void> reaches = check_reaches_this_machine(address, *own, moves);
  return reaches && moves ? leave_group(join, *own, folder) : reaches;
}

// Whatever a master needs before its unit can start. Returns whether it creates the cluster.
Result<bool> prepare_master(RoleJoin& join, ConfigFile& config, const Address& own, const std::vector<Address>& others,
                            const std::string& data_folder) {
  const SystemdUnit unit("cairn-master");
  const std::string folder = config.text("master.folder");
  const bool prepared = master_is_prepared(config);
  Result<void> done = prepared ? Result<void>() : check_disk_is_mounted(folder);
  if (!done) return done.error();
  if (!prepared && unit.active()) {
    return Error(ErrorCode::kBusy, "the master runs, but has no data in " + folder +
                                       ": run 'systemctl stop cairn-master', and join again");
  }
  const bool had_data = unit.enabled() || unit.has_process();
  const Result<bool> creates =
      prepared ? Result<bool>(false) : must_create_cluster(join, own, others, had_data, data_folder);
  if (!creates) return creates;
  if (config.is_new() && !*creates && !others.empty()) done = inherit_settings(join, others, config);
  if (done && config.is_new()) done = give_to_servers(kServerDataFolder);
  if (done && config.is_new() && prepared) done = give_with_files(folder);
  if (done) done = join.save(config);
  if (done && (!prepared || !unit.has_process())) {  // also completes an interrupted preparation
    join.changed = true;
    done = run_program({"cairn-master", "--config", config.path(), "--prepare", *creates ? "--init" : "--join"});
  }
  return done ? creates : done.error();
}

}  // namespace

Result<ConfigFile> plan_master(const RoleJoin& join) {
  Result<ConfigFile> config = load_server_config("master");
  if (!config) return config;
  const Result<std::string> wanted = join.address_here(!configured_address(*config, "master").empty(), kMasterPort);
  if (!wanted) return wanted.error();
  Result<void> done = configure_master(*config, *wanted, join.options.restart);
  if (join.options.metrics) open_metrics(*config, "master", kMasterPort + 1);
  if (done) done = join.check_changes(*config, SystemdUnit("cairn-master"));
  return done ? config : done.error();
}

Result<std::string> join_as_master(RoleJoin& join, ConfigFile config, const std::string& data_folder) {
  const std::string address = configured_address(config, "master");
  const Result<Address> own = parse_address(address);
  if (!own) return own.error().in(config.path() + ": master.advertise");
  Result<void> done = join.install_certificate();  // needed to ask the other masters
  if (done) done = prepare_address(join, config);
  if (!done) return done.error();
  std::vector<Address> others = join.masters;
  std::erase(others, *own);
  const Result<bool> creates = prepare_master(join, config, *own, others, data_folder);
  done = creates ? join.start(SystemdUnit("cairn-master"), config.path()) : creates.error();
  if (!done) return done.error();
  const Result<bool> votes = run_on_loop(wait_for_group, others, *own);
  if (!votes) return votes.error();
  if (!*votes) {
    join.changed = true;
    join.report.step("adding it to the other masters");
    others.push_back(*own);
    // After the loss of its directory, the group still lists this master under its former id.
    const AddMasterRequest request{.address = address, .replace = true};
    const auto added = run_on_loop(ask_as_master<AddMasterRequest>, others, request, kGroupLimit, kGroupAttempt);
    if (!added) return added.error();
  }
  return "the master " + address + " is up" + (*creates ? ": it created a new cluster" : "");
}

}  // namespace cairn
