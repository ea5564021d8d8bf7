// cairn master: shows and changes the group of masters.
#include <cstdio>
#include <fmt/core.h>
#include <memory>
#include <string>
#include <unistd.h>

#include <boost/json.hpp>

#include "fs/admin/cluster/group_changes.h"
#include "fs/admin/cluster/master_group.h"
#include "fs/admin/json/cluster_json.h"
#include "fs/admin/local/local_cluster.h"
#include "fs/cli/commands.h"
#include "fs/cli/exit_status.h"
#include "fs/cli/master_table.h"
#include "fs/cli/output.h"
#include "fs/cli/run_with_masters.h"
#include "fs/mount/exec_arguments.h"

namespace cairn {

namespace {

struct MasterArguments {
  std::string masters, target, folder;
  bool json = false, yes = false;
};

// ---------------------------------------------------------------- status

Task<int> show_group(RealWorld& world, std::vector<Address> masters, bool json) {
  SeenGroup group = co_await look_at_masters(world, masters);
  if (group.no_access && !json) co_return complain("master status", *group.no_access, kExitNotRunning);
  const std::vector<Warning> warnings = group.warnings();
  if (json) {
    boost::json::object out{{"leader", group.leader ? group.masters[*group.leader].address : ""},
                            {"term", group.leading() ? group.leading()->term : 0},
                            {"masters", json_of_masters(group)}};
    add_warnings_json(out, warnings);
    print_json(std::move(out));
  } else {
    print_masters(group);
    print_warnings(warnings);
    // With TLS, the lists keep former addresses on purpose.
    for (const SeenMaster& master : world.transport().certificate() ? std::vector<SeenMaster>() : group.outdated)
      print_line("{} does not belong to a master of this group; remove it from your configuration", master.address);
  }
  if (!group.leader) co_return kExitNotRunning;
  co_return warnings.empty() ? kExitOk : kExitDegraded;
}

// With TLS, programs remember new masters. Without it, a configuration needs the address of at least one.
void remind_of_configuration(RealWorld& world, const SeenGroup& group, std::string_view condition = {}) {
  std::string now;
  for (const SeenMaster& master : group.masters)
    if (master.member) now += (now.empty() ? "" : ",") + master.address;
  if (world.transport().certificate()) return print_line("the masters are now {}", now);
  print_line("the masters are now {}; {}update /etc/cairn/mount.conf and chunkserver.masters", now, condition);
}

// ---------------------------------------------------------------- add

Task<int> add_to_group(RealWorld& world, std::vector<Address> masters, Address address, bool json) {
  std::string name = to_text({address});
  const ReportStep report = [&](const std::string& progress) {
    if (json) return;
    print_line("{}: {}", name, progress);
    std::fflush(stdout);
  };
  Result<MasterId> added = co_await add_master(world, masters, address, report);
  if (!added) co_return complain("master add " + name, added.error());
  if (json) {
    boost::json::object out{{"master", to_string(*added)}, {"address", name}};
    print_json(std::move(out));
  } else {
    print_line("added: master {} at {} is a voter", *added, name);
    SeenGroup group = co_await look_at_masters(world, masters);
    remind_of_configuration(world, group);
  }
  co_return kExitOk;
}

// ---------------------------------------------------------------- remove, transfer

template <class Reply>
int finish(const std::string& what, const Result<Reply>& reply, bool json, boost::json::object out,
           const std::string& said) {
  if (!reply) return complain(what, reply.error());
  if (json) {
    print_json(std::move(out));
  } else {
    print_line("{}", said);
  }
  return kExitOk;
}

Task<int> remove_from_group(RealWorld& world, std::vector<Address> masters, std::string target, bool json) {
  SeenGroup group = co_await look_at_masters(world, masters);
  if (group.no_access) co_return complain("master remove", *group.no_access);
  Result<MasterId> id = find_master(group, target);
  if (!id)
    co_return complain("master remove", id.error(), id.failed_with(ErrorCode::kInvalid) ? kExitUsage : kExitFailed);
  Result<void> reply = co_await remove_master(world, std::move(masters), *id);
  // The process at its address may be its replacement.
  const bool runs =
      std::ranges::any_of(group.masters, [&](const SeenMaster& one) { return one.says && one.says->master == *id; });
  const int status =
      finish("master remove " + target, reply, json, {{"master", to_string(*id)}},
             runs ? "removed; stop its process, and do not give its directory to another master" : "removed");
  std::erase_if(group.masters, [&](const SeenMaster& master) { return master.member && master.member->master == *id; });
  if (reply && !json) remind_of_configuration(world, group, "unless a new master gets its address, ");
  co_return status;
}

Task<int> transfer(RealWorld& world, std::vector<Address> masters, std::string target, bool json) {
  SeenGroup group = co_await look_at_masters(world, masters);
  if (group.no_access) co_return complain("master transfer", *group.no_access);
  MasterId to = best_successor(group);
  if (!target.empty()) {
    Result<MasterId> id = find_master(group, target);
    if (!id)
      co_return complain("master transfer", id.error(), id.failed_with(ErrorCode::kInvalid) ? kExitUsage : kExitFailed);
    to = *id;
  }
  Result<MasterId> reply = co_await transfer_leadership(world, std::move(masters), to);
  MasterId leader = reply.value_or(MasterId());
  co_return finish("master transfer", reply, json, {{"leader", to_string(leader)}},
                   "master " + to_string(leader) + " leads now");
}

}  // namespace

int run_master_program(const std::string& command, std::vector<std::string> arguments) {
  Result<std::string> program = find_program("cairn-master");
  if (!program) return complain(command, program.error());
  arguments.insert(arguments.begin(), *program);
  std::vector<char*> argv = argument_pointers(arguments);
  ::execv(program->c_str(), argv.data());
  return complain(command, errno_error("starting " + *program));
}

void add_master_commands(CLI::App& app, Action& action) {
  CLI::App* master = app.add_subcommand("master", "Show and change the group of masters (one, three or five)");
  master->require_subcommand(1);
  auto arguments = std::make_shared<MasterArguments>();
  const auto add = [&](const std::string& name, const std::string& help) {
    CLI::App* command = master->add_subcommand(name, help);
    add_masters_option(*command, arguments->masters);
    command->add_flag("--json", arguments->json, "Print JSON");
    return command;
  };
  CLI::App* status = add("status", "Show the leader, and how far the other masters are behind");
  status->footer(
      "Exit status:\n"
      "  0  all masters work\n"
      "  1  failure\n"
      "  2  wrong options or arguments\n"
      "  3  something needs attention; the output has warnings\n"
      "  4  no master leads");
  set_action(*status, action, [arguments] {
    return run_with_masters("master status", arguments->masters, show_group, arguments->json);
  });
  CLI::App* add_command = add("add", "Add a master that was started with --join");
  add_command->add_option("address", arguments->target, "Address of the new master: HOST:PORT")->required();
  add_command->footer("Examples:\n  cairn master add host2:9400");
  set_action(*add_command, action, [arguments] {
    Result<Address> address = parse_address(arguments->target);
    if (!address) return complain("master add", address.error(), kExitUsage);
    return run_with_masters("master add", arguments->masters, add_to_group, *address, arguments->json);
  });
  CLI::App* remove_command = add("remove", "Remove a master from the group permanently");
  remove_command
      ->add_option("id", arguments->target, "Id or address of the master; the first digits of the id are enough")
      ->required();
  set_action(*remove_command, action, [arguments] {
    return run_with_masters("master remove", arguments->masters, remove_from_group, arguments->target, arguments->json);
  });
  CLI::App* recover_command = master->add_subcommand(
      "recover", "Form a new group from the directory of one master, when too few are left to elect a leader");
  recover_command
      ->add_option("--directory", arguments->folder,
                   "Directory of a stopped master on this machine (its master.folder)")
      ->required();
  recover_command->add_option("--address", arguments->target, "New address of this master, if it changes: HOST:PORT");
  recover_command->add_flag("--yes", arguments->yes, "Do not ask for confirmation");
  set_action(*recover_command, action, [arguments] {
    std::vector<std::string> words = {"recover", "--folder", arguments->folder};
    if (!arguments->target.empty()) words.insert(words.end(), {"--address", arguments->target});
    if (arguments->yes) words.emplace_back("--yes");
    return run_master_program("master recover", std::move(words));
  });
  CLI::App* transfer_command = add("transfer", "Make another master the leader");
  transfer_command->add_option(
      "id", arguments->target,
      "Address, id or first digits of the new leader (default: any master that is up to date)");
  set_action(*transfer_command, action, [arguments] {
    return run_with_masters("master transfer", arguments->masters, transfer, arguments->target, arguments->json);
  });
}

}  // namespace cairn
