#include "fs/admin/cluster/group_changes.h"

#include <algorithm>
#include <fmt/core.h>
#include <fmt/ranges.h>
#include <optional>

#include "common/runtime/task_group.h"
#include "fs/admin/cluster/ask_masters.h"
#include "fs/admin/cluster/server_names.h"

namespace cairn {

namespace {

constexpr Duration kAddLimit = std::chrono::hours(6);       // includes copying a large state
constexpr Duration kAddAttempt = std::chrono::seconds(30);  // another attempt continues the same change
constexpr Duration kChangeLimit = std::chrono::seconds(60);
constexpr Duration kLookEvery = std::chrono::seconds(1);

Task<void> ask_to_add(RealWorld& world, std::vector<Address> masters, std::string address,
                      std::optional<Result<AddMasterReply>>& out) {
  Result<AddMasterReply> reply =
      co_await ask_masters(world, std::move(masters), AddMasterRequest{.address = address}, kAddLimit, kAddAttempt);
  out.emplace(std::move(reply));
}

// The progress of the new master, as other masters report it. Empty: unknown.
std::string progress_of(const SeenGroup& group, const std::string& address) {
  const MasterStatusReply* leader = group.leading();
  if (!leader) return "no master leads at the moment";
  for (const SeenMaster& master : group.outdated)
    if (master.address == address) return "it does not answer: " + master.error;
  for (const SeenMaster& master : group.masters) {
    if (master.address != address) continue;
    if (!master.says) return "it does not answer: " + master.error;
    if (!master.member) return "joining the group";
    if (master.is_voter()) return "it is a voter";
    if (master.says->last < leader->first) return "copying the state from the leader";
    return fmt::format("catching up: {} of {} changes", master.says->applied, leader->committed);
  }
  return {};
}

}  // namespace

Result<MasterId> find_master(const SeenGroup& group, const std::string& text) {
  std::vector<MasterId> ids;
  std::vector<ServerName> names;
  for (const SeenMaster& master : group.masters) {
    if (!master.member) continue;
    ids.push_back(master.member->master);
    names.push_back({.id = to_string(ids.back()), .address = master.address});
  }
  if (names.empty()) return Error(ErrorCode::kUnavailable, "no master answers; see 'cairn master status'");
  const Result<size_t> found = find_by_name(names, text, "master");
  if (!found) return found.error();
  return ids[*found];
}

MasterId best_successor(const SeenGroup& group) {
  const SeenMaster* best = nullptr;
  for (const SeenMaster& master : group.masters) {
    if (!group.votes(master) || &*master.says == group.leading()) continue;
    if (!best || master.says->last > best->says->last) best = &master;
  }
  return best ? best->says->master : MasterId();
}

Task<Result<MasterId>> add_master(RealWorld& world, std::vector<Address> masters, Address address, ReportStep report) {
  const std::string name = to_text({address});
  std::vector<Address> looked_at = masters;
  if (std::ranges::find(looked_at, address) == looked_at.end()) looked_at.push_back(address);
  std::optional<Result<AddMasterReply>> added;
  TaskGroup tasks(world.executor(), world.clock());
  tasks.spawn(ask_to_add(world, masters, to_string(address), added));
  std::string said;
  while (!added) {
    Result<void> slept = co_await tasks.sleep_for(said.empty() ? kLookEvery / 4 : kLookEvery);
    if (!slept || added) break;
    SeenGroup group = co_await look_at_masters(world, looked_at);
    std::string progress = progress_of(group, name);
    if (!progress.empty() && progress != said) report(progress);
    said = progress;
  }
  co_await tasks.stop();
  if (!*added) co_return added->error();
  co_return (*added)->master;
}

Task<Result<void>> remove_master(RealWorld& world, std::vector<Address> masters, MasterId master) {
  // The group could not even undo a removal that leaves it without a majority. Removing a master that is down never
  // harms, and the leader itself refuses to remove the last voter.
  SeenGroup group = co_await probe_masters(world, masters);
  if (!group.leader) group = co_await probe_masters(world, masters);  // an election may be under way
  if (!group.leader) co_return Error(ErrorCode::kUnavailable, "no master leads; 'cairn master status' shows why");
  const auto leaving = std::ranges::find(group.masters, master, &SeenMaster::id);
  if (group.voters() > 1 && leaving != group.masters.end() && leaving->says) {
    const std::vector<std::string> reasons = group.reasons_against({*leaving}, true);
    if (!reasons.empty())
      co_return Error(ErrorCode::kBusy,
                      fmt::format("{}; repair or remove such masters first", fmt::join(reasons, "; ")));
  }
  RemoveMasterRequest request{.master = master};
  auto reply = co_await ask_masters(world, std::move(masters), request, kChangeLimit, kChangeLimit);
  co_return reply ? Result<void>() : reply.error();
}

Task<Result<MasterId>> transfer_leadership(RealWorld& world, std::vector<Address> masters, MasterId to) {
  TransferLeadershipRequest request{.to = to};
  auto reply = co_await ask_masters(world, std::move(masters), request, kChangeLimit, kChangeLimit);
  if (!reply) co_return reply.error();
  co_return reply->leader;
}

}  // namespace cairn
