// cairn server: drains, maintains and removes chunkservers, and lists their disks.
#include <algorithm>
#include <fmt/format.h>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <boost/json.hpp>

#include "common/base/quantity.h"
#include "common/proto/disk_state.h"
#include "fs/admin/cluster/servers.h"
#include "fs/admin/cluster/survival_text.h"
#include "fs/admin/json/cluster_json.h"
#include "fs/cli/commands.h"
#include "fs/cli/exit_status.h"
#include "fs/cli/output.h"
#include "fs/cli/run_with_masters.h"

namespace cairn {

namespace {

struct ServerArguments {
  std::string masters;
  std::vector<std::string> servers;
  std::string disk, balance;
  uint64_t for_ms = 0;
  bool force = false;
  bool json = false;
};
// `ids` belong to the servers in ServerArguments::servers.
using ServerCommand = Task<int> (*)(RealWorld& world, Cluster cluster, std::vector<ServerId> ids,
                                    ServerArguments arguments);

bool may_name_a_server(const std::string& name) {
  return name.find_first_not_of("0123456789abcdef") == std::string::npos || parse_address(name);
}

Task<int> remove_named(RealWorld& world, Cluster cluster, std::vector<ServerId> ids, ServerArguments arguments) {
  const std::string& name = arguments.servers.front();
  Result<RemoveServerReply> reply = co_await remove_server(world, cluster, ids.front(), arguments.force);
  if (!reply) {
    std::string hint =
        reply.failed_with(ErrorCode::kNotEmpty) ? "; --force removes the server anyway, and these chunks are lost" : "";
    co_return complain("server remove " + name + ": " + reply.error().context + hint);
  }
  print_line("cluster {}: removed {}, which had replicas of {} chunks", cluster.id, name, reply->chunks);
  if (reply->lost_unnamed > 0) print_line("{} chunks that only snapshots or clones have are lost", reply->lost_unnamed);
  if (reply->lost > reply->lost_unnamed) {
    print_line("{} chunks have no other reachable replica. Inode numbers of their files:",
               reply->lost - reply->lost_unnamed);
    for (InodeId inode : reply->lost_inodes)
      print_line("{}", inode.value);
  }
  const Survival survival = co_await ask_survival(world, cluster.masters, {});
  if (!survival.known) co_return kExitOk;
  print_line("survives now: {}", survival_text(survival));
  for (const std::string& note : survival_notes(survival))
    print_line("  {}", note);
  co_return kExitOk;
}

std::string what_happens(const ServerChange& change, const CareForServerReply& reply) {
  const std::string where = change.folder.empty() ? "" : " from " + change.folder;
  switch (change.care) {
    case ServerCare::kDrain:
      if (!change.folder.empty()) return "moving its chunks" + where + "; 'cairn server disks' shows how many are left";
      return fmt::format("moving {} chunks to other servers; 'cairn status' shows how many are left", reply.chunks);
    case ServerCare::kUndrain:
      return "drain cancelled" + where;
    case ServerCare::kMaintenance:
      break;
  }
  if (change.for_ms == 0) return "maintenance ended";
  return "maintenance for " + human_duration_ms(change.for_ms) +
         ": it gets no new chunks, and its replicas are not replaced while it is down";
}

template <ServerCare kCare>
Task<int> care_for_servers(RealWorld& world, Cluster cluster, std::vector<ServerId> ids, ServerArguments arguments) {
  print_line("cluster {}", cluster.id);
  const ServerChange change{.care = kCare, .for_ms = arguments.for_ms, .folder = arguments.disk};
  int status = kExitOk;
  for (ServerId id : ids) {
    Result<CareForServerReply> reply = co_await care_for_server(world, cluster, id, change);
    if (!reply) {
      status = complain("server " + to_string(id), reply.error());
      continue;
    }
    print_line("{}: {}", id, what_happens(change, *reply));
    for (const std::string& warning : {reply->warning, reply->less_safe}) {
      if (!warning.empty()) print_line("{} {}", in_colour("warning:", Colour::kWarning), warning);
    }
  }
  co_return status;
}

void mark_outdated_disks(std::vector<ServerStatus>& servers) {
  for (ServerStatus& server : servers) {
    for (DiskReport& disk : server.space.disks) {
      if (server.alive || disk_state(disk) != DiskState::kOk) continue;
      disk.state = "unknown";
      disk.reason = "its chunkserver does not respond";
    }
  }
}

// Ends with a separator, unless it is empty.
std::string compression_words(const DiskReport& disk) {
  if (!disk.compresses && disk.saved_bytes == 0) return "";
  return fmt::format("compression{} saves {}{}; ", disk.compresses ? "" : " (now off)", human_bytes(disk.saved_bytes),
                     disk.uncompressed_bytes == 0 ? "" : ", " + human_bytes(disk.uncompressed_bytes) + " wait");
}

void print_disks(ClusterId cluster, const std::vector<ServerStatus>& servers) {
  print_line("cluster {}\n", cluster);
  TextTable table({"ID", "CHUNKSERVER", "DIRECTORY", "STATE", "USED", "FREE", "CHUNKS", "KIND", "DISK"});
  for (const ServerStatus& server : servers) {
    for (const DiskReport& disk : server.space.disks) {
      const bool good = disk_state(disk) == DiskState::kOk;
      const uint64_t used = disk.total_bytes - std::min(disk.total_bytes, disk.free_bytes);
      std::string what = disk.description + (disk.smart.empty() ? "" : ", SMART: " + disk.smart);
      if (!disk.reason.empty()) what += (what.empty() ? "" : "; ") + disk.reason;
      what.insert(0, compression_words(disk));
      if (what.ends_with("; ")) what.resize(what.size() - 2);
      table.add({to_string(server.server), server.address, disk.folder,
                 in_colour(disk.state, good                                     ? Colour::kGood
                                       : disk_state(disk) == DiskState::kFailed ? Colour::kBad
                                                                                : Colour::kWarning),
                 human_bytes(used), human_bytes(disk.free_bytes), std::to_string(disk.chunks),
                 disk.kind.empty() ? "-" : disk.kind, what});
    }
  }
  table.print();
}

Task<int> show_disks(RealWorld& world, Cluster cluster, std::vector<ServerId> ids, ServerArguments arguments) {
  const ServerId only = ids.empty() ? ServerId() : ids.front();
  Result<std::vector<ServerStatus>> servers = co_await list_servers(world, cluster, only);
  if (!servers) co_return complain("server disks", servers.error());
  mark_outdated_disks(*servers);
  if (arguments.json) {
    print_json(disks_json(cluster.id, *servers));
  } else {
    print_disks(cluster.id, *servers);
  }
  co_return kExitOk;
}

Task<int> switch_balancing(RealWorld& world, Cluster cluster, std::vector<ServerId>, ServerArguments arguments) {
  const bool on = arguments.balance == "on";
  Result<void> done = co_await set_balancing(world, cluster, on);
  if (!done) co_return complain("server balance", done.error());
  print_line("cluster {}: rebalancing is {}", cluster.id, arguments.balance);
  co_return kExitOk;
}

// Runs `ask` with the ids of the named chunkservers. An unknown name is an error before anything changes.
Task<int> find_and_ask(RealWorld& world, std::vector<Address> masters, std::string command, ServerArguments arguments,
                       ServerCommand ask) {
  Result<Cluster> cluster = co_await identify_cluster(world, std::move(masters));
  if (!cluster) co_return complain(command, cluster.error());
  std::vector<ServerId> ids;
  if (!arguments.servers.empty()) {
    Result<std::vector<ServerStatus>> servers = co_await list_servers(world, *cluster, ServerId());
    if (!servers) co_return complain(command, servers.error());
    for (const std::string& name : arguments.servers) {
      Result<ServerId> id = choose_server(*servers, name);
      if (!id) co_return complain(command, id.error(), may_name_a_server(name) ? kExitFailed : kExitUsage);
      ids.push_back(*id);
    }
  }
  const int status = co_await ask(world, std::move(*cluster), std::move(ids), std::move(arguments));
  co_return status;
}

void add_one_server(CLI::App& command, ServerArguments& arguments) {
  auto take = [&arguments](const std::string& name) { arguments.servers = {name}; };
  command
      .add_option_function<std::string>("id", take,
                                        "Id or address of a chunkserver; the first digits of the id are enough")
      ->required();
}

void add_drain_options(CLI::App& command, ServerArguments& arguments) {
  command.add_option("id", arguments.servers, "Ids or addresses of chunkservers; the first digits of an id are enough")
      ->required();
  command.add_option("--disk", arguments.disk, "Only this data directory, as shown by 'cairn server disks'")
      ->check(not_empty);
}

}  // namespace

void add_server_commands(CLI::App& app, Action& action) {
  CLI::App* server = app.add_subcommand("server", "Manage chunkservers and their disks");
  server->require_subcommand(1);
  auto arguments = std::make_shared<ServerArguments>();
  const auto add = [&](const std::string& name, const std::string& help, ServerCommand ask) {
    CLI::App* command = server->add_subcommand(name, help);
    add_masters_option(*command, arguments->masters);
    set_action(*command, action, [=, words = "server " + name] {
      return run_with_masters(words, arguments->masters, find_and_ask, words, *arguments, ask);
    });
    return command;
  };

  CLI::App* drain =
      add("drain", "Move all chunks to other chunkservers, before a removal", care_for_servers<ServerCare::kDrain>);
  add_drain_options(*drain, *arguments);
  drain->footer("Examples:\n  cairn server drain host4:9410\n  cairn server drain host4:9410 --disk /disk2/cairn");

  add_drain_options(*add("undrain", "Cancel a drain", care_for_servers<ServerCare::kUndrain>), *arguments);

  CLI::App* maintenance = add("maintenance", "Announce a short downtime, so that replicas are not replaced",
                              care_for_servers<ServerCare::kMaintenance>);
  add_one_server(*maintenance, *arguments);
  add_typed_option(*maintenance, "time", arguments->for_ms, parse_typed_duration_ms, "DURATION",
                   "Expected duration, such as 30min or 2h; 0 ends the maintenance")
      ->required()
      ->check(not_empty);
  maintenance->footer("Examples:\n  cairn server maintenance host4:9410 30min");

  CLI::App* balance =
      add("balance", "Turn rebalancing between full and empty chunkservers on or off", switch_balancing);
  balance->add_option("switch", arguments->balance, "on or off")->required()->check(CLI::IsMember({"on", "off"}));

  CLI::App* disks = add("disks", "Show the disks of chunkservers and their state", show_disks);
  disks->add_option("id", arguments->servers, "Id or address of a chunkserver (default: all)")->expected(0, 1);
  disks->add_flag("--json", arguments->json, "Print JSON");

  CLI::App* remove = add("remove", "Remove a chunkserver that will not come back", remove_named);
  add_one_server(*remove, *arguments);
  remove->add_flag("--force", arguments->force,
                   "Remove it even if chunks have no other replica; the inodes of their files are listed");
}

}  // namespace cairn
