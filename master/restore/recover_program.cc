#include "master/restore/recover_program.h"

#include <algorithm>
#include <cstdio>
#include <fmt/chrono.h>
#include <iostream>
#include <memory>
#include <string>
#include <unistd.h>

#include <CLI/CLI.hpp>

#include "common/proto/methods.h"
#include "common/rpc/rpc_typed.h"
#include "common/runtime/folder_owner.h"
#include "common/runtime/real_world.h"
#include "master/restore/restore_program.h"
#include "master/restore/surviving_master.h"

namespace cairn {
namespace {

constexpr Duration kAnswerLimit = std::chrono::seconds(2);

struct RecoverArguments {
  std::string folder, address;
  bool yes = false;
};

std::string age_of(int64_t newest_ns, int64_t now_ns) {
  if (newest_ns == 0) return "unknown";
  const int64_t minutes = std::max<int64_t>(now_ns - newest_ns, 0) / 60'000'000'000;
  return fmt::format("{:%Y-%m-%d %H:%M:%S} UTC, {} h {} min ago",
                     fmt::gmtime(static_cast<std::time_t>(newest_ns / 1'000'000'000)), minutes / 60, minutes % 60);
}

// Refuses while other masters of the group run: with this one they may be a majority, or they may have newer changes.
Task<Result<void>> check_others(RealWorld& world, const SurvivingMaster& master) {
  size_t voters = 0, available = 0;
  std::string running;
  for (const GroupMember& member : master.group()) {
    const bool votes = member.role == GroupRole::kVoter;
    const bool self = member.master == master.identity().master;
    voters += votes ? 1 : 0;
    available += votes && self ? 1 : 0;
    if (self) continue;
    Result<Address> address = parse_address(member.address);
    if (!address) continue;
    RpcClientOptions options;
    options.hello.program = "cairn-master";
    RpcClient client(world, *address, options);
    auto answer = co_await typed_call(client, MasterStatusRequest{}, {.deadline = world.clock().now() + kAnswerLimit});
    co_await client.stop();
    const bool is_successor =
        answer && answer->reply.master != member.master && answer->reply.cluster == master.identity().cluster;
    if (is_successor && answer->reply.leader)
      co_return Error(
          ErrorCode::kConflict,
          "the cluster has a leader, as the newer master at " + short_address(member.address) +
              " reports, and a recovery would give up its changes. If you want that, stop all masters first");
    if (!answer || answer->reply.master != member.master) continue;
    if (answer->reply.leader)
      co_return Error(ErrorCode::kConflict, "the group has a leader, as the master at " +
                                                short_address(member.address) + " reports: start this master again");
    available += votes ? 1 : 0;
    running += fmt::format("{}{} (its log ends at entry {})", running.empty() ? "" : ", ",
                           short_address(member.address), answer->reply.last);
  }
  if (running.empty()) co_return Result<void>();
  if (2 * available > voters)
    co_return Error(
        ErrorCode::kConflict,
        "this master and the running masters of its group are a majority: start this one again. Running: " + running);
  co_return Error(ErrorCode::kConflict,
                  fmt::format("other masters of this group are running: {}. Stop them, and recover from the master "
                              "with the longest log. The log of this one ends at entry {}",
                              running, master.last_index()));
}

void explain(const RecoverArguments& arguments, const SurvivingMaster& master, int64_t now_ns) {
  const std::string self = to_string(master.identity().master);
  std::printf("%s: master %s at %s of cluster %s\n", arguments.folder.c_str(), self.c_str(),
              short_address(master.identity().address).c_str(), to_string(master.identity().cluster).c_str());
  std::printf("newest change: %s\n\n", age_of(master.newest_ns(), now_ns).c_str());
  std::printf("It becomes the only master of a new group. These masters are given up for good:\n");
  for (const GroupMember& member : master.group()) {
    if (member.master != master.identity().master)
      std::printf("  %s  %s\n", to_string(member.master).c_str(), short_address(member.address).c_str());
  }
  std::printf(
      "\n"
      "- Changes that only those masters have are lost: possibly all after the newest change here. Their data on\n"
      "  chunkservers is kept, and 'cairn metadata differences' lists it.\n"
      "- Mounts continue. Programs lose unsynced data, and get an error for it.\n"
      "- The new group refuses the masters above. Empty their directories before you add them again.\n"
      "- The present content of the directory moves to its subdirectory former-%s.\n\n",
      self.c_str());
}

bool confirmed(const RecoverArguments& arguments) {
  if (arguments.yes) return true;
  if (::isatty(STDIN_FILENO) == 0) {
    std::fprintf(stderr, "cairn-master: nothing was changed; use --yes to recover without a terminal\n");
    return false;
  }
  std::printf("Type 'yes' to continue: ");
  std::fflush(stdout);
  std::string answer;
  std::getline(std::cin, answer);
  if (answer == "yes") return true;
  std::fprintf(stderr, "cairn-master: nothing was changed\n");
  return false;
}

Task<int> form(RealWorld& world, RecoverArguments arguments) {
  std::unique_ptr<BlockingPool> pool = world.make_pool("recover", 1);
  Disk& disk = world.disk();
  Result<bool> finished = co_await pool->run([&disk, &arguments] { return finish_forming(disk, arguments.folder); });
  if (!finished) co_return fail(finished.error());
  if (*finished) {
    std::printf("%s: completed an interrupted recovery; start cairn-master\n", arguments.folder.c_str());
    co_return 0;
  }
  Result<std::unique_ptr<SurvivingMaster>> opened = co_await pool->run([&disk, &arguments, boot_id = world.boot_id()] {
    return SurvivingMaster::open(disk, arguments.folder, boot_id);
  });
  if (!opened) co_return fail(opened.error());
  SurvivingMaster& master = **opened;
  Result<void> alone = co_await check_others(world, master);
  if (!alone) co_return fail(alone.error());
  explain(arguments, master, world.clock().wall().ns);
  if (!confirmed(arguments)) co_return 1;
  const std::string address = arguments.address.empty() ? master.identity().address : arguments.address;
  const MasterId id(world.random().next_id());
  Result<SurvivingMaster::Formed> formed = co_await pool->run(
      [&master, id, address, wall_ns = world.clock().wall().ns] { return master.form_group(id, address, wall_ns); });
  if (!formed) co_return fail(formed.error());
  std::printf("done: master %s at %s, with %llu files and directories\n", to_string(id).c_str(),
              short_address(address).c_str(), static_cast<unsigned long long>(formed->imported.inodes));
  warn_of_claims(formed->imported);
  std::printf(
      "Start cairn-master, then check 'cairn status' and 'cairn metadata differences'.\n"
      "Add masters with 'cairn master add'.\n"
      "When everything works, delete %s.\n",
      formed->former.c_str());
  co_return 0;
}

}  // namespace

int run_recover_program(int argc, char** argv) {
  CLI::App app("cairn-master: form a new group of masters from the directory of one", "cairn-master");
  CLI::App* command = app.add_subcommand("recover", "Give up the other masters, and continue with this one's data");
  app.require_subcommand(1);
  RecoverArguments arguments;
  command->add_option("--folder", arguments.folder, "Directory of the remaining master")->required();
  command->add_option("--address", arguments.address, "New address of this master, if it changes: HOST:PORT");
  command->add_flag("--yes", arguments.yes, "Do not ask for confirmation");
  try {
    app.parse(argc, argv);
  } catch (const CLI::ParseError& error) {
    return app.exit(error) == 0 ? 0 : 2;
  }
  Result<Address> address = arguments.address.empty() ? Address() : parse_address(arguments.address);
  if (!address) return fail(address.error(), 2);
  while (arguments.folder.size() > 1 && arguments.folder.ends_with('/'))
    arguments.folder.pop_back();
  const FolderOwner owner(arguments.folder);
  const int status = run_for_master(arguments.folder, [&](RealWorld& world) { return form(world, arguments); });
  Result<void> given = owner.give();
  return given || status != 0 ? status : fail(given.error());
}

}  // namespace cairn
