#include "fs/admin/cluster/ok_to_stop.h"

#include <algorithm>
#include <cstdlib>
#include <fmt/core.h>
#include <fmt/ranges.h>
#include <iterator>
#include <set>

#include "common/base/quantity.h"
#include "fs/admin/cluster/ask_masters.h"
#include "fs/admin/cluster/server_names.h"
#include "fs/admin/cluster/silent_mounts.h"
#include "fs/admin/cluster/survival_text.h"

namespace cairn {

namespace {

constexpr size_t kNamedMax = 10;
constexpr Duration kDownServerWait = std::chrono::seconds(2);

// Empty for a Unix socket.
std::string network_host(const std::string& address) {
  const Result<Address> at = parse_address(address);
  return at && at->kind == Address::Kind::kTcp ? at->host_or_path : "";
}

std::string reported_host(const SeenMaster& master) {
  return master.says ? master.says->host : "";
}

// The hosts in the addresses of the servers that report `name` as the name of their machine.
std::set<std::string> network_hosts_of(const std::string& name, const std::vector<ServerStatus>& servers,
                                       const SeenGroup& group) {
  std::set<std::string> hosts;
  for (const ServerStatus& server : servers) {
    if (server.host == name) hosts.insert(network_host(server.address));
  }
  for (const SeenMaster& master : group.masters) {
    if (reported_host(master) == name) hosts.insert(network_host(master.address));
  }
  hosts.erase("");
  return hosts;
}

// Selects the servers on a machine or at an address, else the one whose id starts with `name`. A server that reports
// no name, because it does not answer, is on the machine of another server with the same network host.
Result<void> choose(const std::string& name, const std::vector<ServerStatus>& servers, const SeenGroup& group,
                    StoppingServers& chosen) {
  const Result<Address> named = parse_address(name);
  const std::set<std::string> network_hosts = network_hosts_of(name, servers, group);
  const auto is_meant = [&](const std::string& address, const std::string& host) {
    const Result<Address> at = parse_address(address);
    if (at && (at->host_or_path == name || (named && *at == *named))) return true;
    return !name.empty() && (host.empty() ? network_hosts.contains(network_host(address)) : host == name);
  };
  StoppingServers found;
  std::vector<ServerName> names;
  std::vector<SeenMaster> members;
  for (const ServerStatus& server : servers) {
    if (is_meant(server.address, server.host)) found.servers.push_back(server);
    names.push_back({.id = to_string(server.server), .address = server.address});
  }
  for (const SeenMaster& master : group.masters) {
    if (!master.member) continue;
    if (is_meant(master.address, reported_host(master))) found.masters.push_back(master);
    names.push_back({.id = to_string(master.member->master), .address = master.address});
    members.push_back(master);
  }
  if (found.servers.empty() && found.masters.empty()) {
    const Result<size_t> index = find_by_name(names, name, "server");
    if (!index) return index.error();
    if (*index < servers.size()) found.servers.push_back(servers[*index]);
    if (*index >= servers.size()) found.masters.push_back(members[*index - servers.size()]);
  }
  for (ServerStatus& server : found.servers) {
    if (std::ranges::find(chosen.servers, server.server, &ServerStatus::server) == chosen.servers.end())
      chosen.servers.push_back(std::move(server));
  }
  for (SeenMaster& master : found.masters) {
    if (std::ranges::find(chosen.masters, master.address, &SeenMaster::address) == chosen.masters.end())
      chosen.masters.push_back(std::move(master));
  }
  return {};
}

// The names of the machine at this network host: its servers may use several networks. Leaves out names that several
// machines seem to have, such as "localhost".
std::set<std::string> machine_names_at(const std::string& host, const AllServers& all) {
  std::set<std::string> names;
  for (const ServerStatus& server : all.servers) {
    if (network_host(server.address) == host) names.insert(server.host);
  }
  for (const SeenMaster& master : all.group.masters) {
    if (master.member && network_host(master.address) == host) names.insert(reported_host(master));
  }
  std::erase_if(names, [&all](const std::string& name) {
    return name.empty() || network_hosts_of(name, all.servers, {}).size() > 1 ||
           network_hosts_of(name, {}, all.group).size() > 1;
  });
  return names;
}

// Disks with different labels appear as chunkservers on consecutive ports (split_by_labels()). Separate processes may
// look the same, which only makes the answer more cautious.
bool seem_one_process(const ServerStatus& one, const ServerStatus& other) {
  constexpr int kLabelPortsApart = 10;
  if (one.labels == other.labels || one.domain != other.domain) return false;
  const Result<Address> a = parse_address(one.address), b = parse_address(other.address);
  return a && b && a->host_or_path == b->host_or_path && std::abs(a->port - b->port) == kLabelPortsApart;
}

void add_other_ports(const std::vector<ServerStatus>& servers, std::vector<ServerStatus>& chosen) {
  for (size_t i = 0; i < chosen.size(); ++i) {
    for (const ServerStatus& server : servers) {
      if (seem_one_process(chosen[i], server) && std::ranges::count(chosen, server.server, &ServerStatus::server) == 0)
        chosen.push_back(server);
    }
  }
}

template <class Id>
void add_few(std::vector<Id>& all, const std::vector<Id>& more) {
  for (Id id : more) {
    if (all.size() < kNamedMax && std::ranges::find(all, id) == all.end()) all.push_back(id);
  }
}

// Adds up the pages of all servers: the chunks that would lose too many replicas.
Task<Result<CheckStopReply>> ask_loss(RealWorld& world, std::vector<Address> masters, std::vector<ServerStatus> servers,
                                      ShowProgress show) {
  CheckStopReply loss;
  CheckStopRequest request;
  ProgressLine progress(std::move(show));
  uint64_t replicas = 0;
  for (const ServerStatus& server : servers) {
    request.servers.push_back(server.server);
    replicas += server.space.chunks;
  }
  for (ServerId server : request.servers) {
    request.server = server;
    request.after = {};
    for (bool last = false; !last;) {
      progress.update({.what = "checking chunks", .done = loss.chunks, .total = replicas});
      Result<CheckStopReply> page = co_await ask_masters(world, masters, request, kAskLimit);
      if (!page) co_return page.error();
      loss.chunks += page->chunks;
      loss.unreadable += page->unreadable;
      loss.unwritable += page->unwritable;
      loss.unnamed += page->unnamed;
      add_few(loss.inodes, page->inodes);
      add_few(loss.missing, page->missing);
      add_few(loss.unconfirmed, page->unconfirmed);
      loss.takers_left = page->takers_left;
      loss.takers_needed = page->takers_needed;
      request.after = page->next;
      last = page->last;
    }
  }
  // Repair has moved a chunk between two pages, so that it was named, but not counted.
  if (!loss.inodes.empty() && loss.unreadable + loss.unwritable == 0 && loss.takers_left >= loss.takers_needed)
    loss.unwritable = 1;
  co_return loss;
}

void add_reasons(const CheckStopReply& loss, const std::vector<ServerStatus>& servers,
                 std::vector<std::string>& reasons) {
  if (loss.unreadable > 0) reasons.push_back(fmt::format("{} chunks would be unreadable", loss.unreadable));
  if (loss.unwritable > 0)
    reasons.push_back(fmt::format("{} chunks would have too few replicas for writes (min_copies), or no spare part",
                                  loss.unwritable));
  for (ServerId id : loss.missing) {
    const auto server = std::ranges::find(servers, id, &ServerStatus::server);
    if (server == servers.end() || std::ranges::count(loss.unconfirmed, id) > 0) continue;
    reasons.push_back(fmt::format("chunkserver {} has replicas of them, {}", short_address(server->address),
                                  server->alive ? "but is still reporting its chunks"
                                                : "but is down for " + human_duration_ms(server->silent_ms)));
  }
  if (!loss.inodes.empty()) {
    std::vector<uint64_t> inodes;
    for (InodeId inode : loss.inodes)
      inodes.push_back(inode.value);
    reasons.push_back(fmt::format("inode numbers of the files{}: {}",
                                  inodes.size() < kNamedMax ? "" : " (the first ones)", fmt::join(inodes, " ")));
  }
  if (loss.unnamed > 0)
    reasons.push_back(fmt::format("{} of these chunks are only in snapshots or clones", loss.unnamed));
  if (loss.takers_left < loss.takers_needed) {
    reasons.push_back(fmt::format("new files need {} chunkservers with free space, but {} would be left",
                                  loss.takers_needed, loss.takers_left));
  }
  for (const ServerStatus& server : servers) {
    if (reasons.empty() || std::ranges::count(loss.unconfirmed, server.server) == 0) continue;
    reasons.push_back("chunkserver " + short_address(server.address) +
                      " does not count: it does not answer, is shutting down, or has just lost a disk");
  }
}

// Only a master's own answer names its machine. So one that the leader hears, but this command does not, may stop
// together with the named chunkservers.
void add_unreached_masters(const SeenGroup& group, std::vector<std::string>& reasons) {
  const auto is_unreached = [](const SeenMaster& master) { return master.is_voter() && !master.says; };
  const auto unreached = static_cast<size_t>(std::ranges::count_if(group.masters, is_unreached));
  const auto may_stop_too = [&group](const SeenMaster& master) { return group.is_heard_only_by_leader(master); };
  const size_t left =
      std::ranges::any_of(group.masters, may_stop_too) ? group.voters_there() : group.voters() - unreached;
  if (!group.leader || left > group.voters() / 2) return;
  reasons.push_back(fmt::format("{} of {} masters do not answer this command, and may run on the same machine",
                                unreached, group.voters()));
}

// For the leader, stopping a chunkserver that is down changes nothing. But it may be cut off only from the leader, and
// still serve the chunks that the leader calls unreadable.
Task<Result<std::vector<std::string>>> find_cut_off_servers(RealWorld& world, std::vector<Address> masters,
                                                            std::vector<ServerStatus> stopping) {
  std::vector<std::string> reasons;
  std::erase_if(stopping, [](const ServerStatus& server) { return server.alive; });
  if (stopping.empty()) co_return reasons;
  const Result<StatusReply> status =
      co_await ask_masters(world, std::move(masters), StatusRequest{.sessions_max = 1}, kAskLimit);
  if (!status) co_return status.error();
  if (status->reachable.lost <= status->health.lost && !status->reachable.counting) co_return reasons;
  for (const ServerStatus& server : stopping) {
    const auto replaces_it = [&server](const ServerStatus& other) {
      return other.alive && other.address == server.address && other.server != server.server;
    };
    const Result<Address> address = parse_address(server.address);
    if (!address || std::ranges::any_of(status->servers, replaces_it)) continue;
    RpcClient client(world, *address, {.hello = {.program = "cairn"}});
    const Result<RpcMessage> answer =
        co_await client.call(kPingMethod, RpcMessage(), {.deadline = world.clock().now() + kDownServerWait});
    co_await client.stop();
    if (!answer) continue;
    reasons.push_back("chunkserver " + short_address(server.address) +
                      " is down for the leader, but answers this command, so mounts may need it");
  }
  co_return reasons;
}

// All others may have a copy of any chunk.
std::vector<ServerId> not_emptied(const std::vector<ServerStatus>& servers) {
  std::vector<ServerId> ids;
  for (const ServerStatus& server : servers) {
    if (!server.draining || server.chunks_left > 0) ids.push_back(server.server);
  }
  return ids;
}

}  // namespace

Task<Result<AllServers>> list_all_servers(RealWorld& world, std::vector<Address> masters) {
  Result<StatusReply> status = co_await ask_masters(world, masters, StatusRequest{.sessions_max = 1}, kAskLimit);
  if (!status) co_return status.error();
  SeenGroup group = co_await look_at_masters(world, masters);
  Survival survival = survival_of(status);
  co_return AllServers{.servers = std::move(status->servers),
                       .group = std::move(group),
                       .survival = std::move(survival),
                       .silent_mounts = silent_mount_lines(*status)};
}

Result<StoppingServers> choose_stopping(const AllServers& all, const std::vector<std::string>& names) {
  StoppingServers chosen;
  for (const std::string& name : names) {
    Result<void> known = choose(name, all.servers, all.group, chosen);
    if (!known) return known.error();
    for (const std::string& machine : machine_names_at(name, all)) {
      known = choose(machine, all.servers, all.group, chosen);
      if (!known) return known.error();
    }
  }
  add_other_ports(all.servers, chosen.servers);
  return chosen;
}

bool is_refusal_final(const AllServers& all, const StoppingServers& stopping, const CheckStopReply& loss) {
  const SeenGroup& group = all.group;
  const bool is_settled = group.leader && group.voters_there() == group.masters.size() && loss.unreadable == 0 &&
                          loss.missing.empty() && loss.unconfirmed.empty();
  if (!is_settled) return false;
  if (all.servers.size() - stopping.servers.size() < loss.takers_needed) return true;
  return loss.unwritable == 0 && group.voters() - stopping.masters.size() <= group.voters() / 2;
}

StopOutlook stop_outlook(const AllServers& all, const StoppingServers& stopping, const CheckStopReply& loss,
                         Survival without) {
  const auto has_spare = [](const Losses& losses) { return losses.disks > 0 && losses.machines > 0; };
  StopOutlook outlook{.data_has_spare = without.known && has_spare(without.losses), .lines = {}};
  // The leader assumes that the servers have a copy of any chunk. But the stop was found to leave each one readable.
  without.losses.readable = without.losses.readable || all.survival.losses.readable;
  for (GoalLosses& apart : without.apart) {
    apart.losses.readable = true;
    if (apart.goal.copies() > 1 && !has_spare(apart.losses)) outlook.data_has_spare = false;
  }
  without.notes.clear();  // they advise starting these servers
  MasterLosses masters = survivable_masters(all.group);
  for (const SeenMaster& master : stopping.masters) {
    if (all.group.votes(master) && masters.survives > 0) --masters.survives;
  }
  outlook.lines.push_back("during the stop, the cluster survives at least: " + survival_line(without, masters));
  std::ranges::move(survival_notes(without), std::back_inserter(outlook.lines));
  if (loss.takers_needed > 0 && loss.takers_left == loss.takers_needed)
    outlook.lines.emplace_back("if one more chunkserver fails meanwhile, new data cannot be written");
  if (!outlook.data_has_spare && all.survival.repairing)
    outlook.lines.emplace_back("repair is still at work: it is safer to wait until 'cairn status' ends with 'healthy'");
  const auto leads = [](const SeenMaster& master) { return master.says && master.says->leading; };
  if (!all.silent_mounts.empty() && std::ranges::any_of(stopping.masters, leads)) {
    outlook.lines.emplace_back("under a new leader, silent mounts lose their locks and unsynced data more easily:");
    for (const std::string& line : all.silent_mounts)
      outlook.lines.push_back("  " + line);
  }
  return outlook;
}

Task<Result<StopVerdict>> judge_stop(RealWorld& world, std::vector<Address> masters, AllServers all,
                                     StoppingServers stopping, ShowProgress show) {
  Result<CheckStopReply> loss = co_await ask_loss(world, masters, stopping.servers, std::move(show));
  if (!loss) co_return loss.error();
  Result<std::vector<std::string>> cut_off = co_await find_cut_off_servers(world, masters, stopping.servers);
  if (!cut_off) co_return cut_off.error();
  StopVerdict verdict{.loss = std::move(*loss), .reasons = std::move(*cut_off)};
  add_reasons(verdict.loss, all.servers, verdict.reasons);
  if (const MasterStatusReply* leader = all.group.leading(); leader && leader->stalled && !stopping.servers.empty())
    verdict.reasons.emplace_back("the leading master applies no changes, so writers cannot move to other chunkservers");
  Survival without = all.survival;
  if (verdict.reasons.empty() && !stopping.servers.empty())
    without = co_await ask_survival(world, masters, not_emptied(stopping.servers));
  if (stopping.masters.empty()) {
    add_unreached_masters(all.group, verdict.reasons);
  } else {
    // Last, because checking the chunks can take long.
    const SeenGroup group = co_await probe_masters(world, std::move(masters));
    std::ranges::move(group.reasons_against(stopping.masters, false), std::back_inserter(verdict.reasons));
  }
  if (verdict.reasons.empty()) verdict.outlook = stop_outlook(all, stopping, verdict.loss, std::move(without));
  co_return verdict;
}

}  // namespace cairn
