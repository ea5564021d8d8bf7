#include "master/service/own_group.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "common/proto/voter_state.h"
#include "common/rpc/rpc_typed.h"

namespace cairn {
namespace {

constexpr Duration kStatusWait = std::chrono::seconds(1);
constexpr Duration kAddingWait = std::chrono::seconds(3);  // the next request continues the work
constexpr uint64_t kCaughtUpEntries = 1000;

bool is_same_address(const std::string& a, const std::string& b) {
  const Result<Address> first = parse_address(a), second = parse_address(b);
  return first && second && *first == *second;
}

// The greeting names no cluster, because one side may have none yet.
template <class Request>
Task<Result<typename Method<Request>::Reply>> ask_once(World& world, std::string address, std::string program,
                                                       Request request, Duration wait) {
  const Result<Address> parsed = parse_address(address);
  if (!parsed) co_return parsed.error();
  RpcClientOptions options;
  options.hello.program = std::move(program);
  RpcClient client(world, *parsed, options);
  auto answer = co_await typed_call(client, std::move(request), {.deadline = world.clock().now() + wait});
  co_await client.stop();
  if (!answer) co_return answer.error().in("asking the master at " + address);
  co_return std::move(answer->reply);
}

}  // namespace

Task<Result<MasterStatusReply>> ask_status(World& world, std::string address, std::string program) {
  return ask_once(world, std::move(address), std::move(program), MasterStatusRequest{}, kStatusWait);
}

Result<void> check_group(const std::vector<std::string>& group, const std::string& own) {
  for (const std::string& address : group) {
    if (Result<Address> parsed = parse_address(address); !parsed) return parsed.error().in("master.group");
  }
  if (std::ranges::any_of(group, [&](const std::string& address) { return is_same_address(address, own); })) return {};
  return Error(ErrorCode::kInvalid,
               "master.group does not contain this master's address " + own + ": add it, or correct master.advertise");
}

Task<Result<bool>> enter_group(World& world, OwnMaster self, std::vector<std::string> group) {
  std::optional<Error> obstacle;
  for (const std::string& address : group) {
    if (is_same_address(address, self.address)) continue;
    const Result<MasterStatusReply> status = co_await ask_status(world, address, self.program);
    if (!status) obstacle = status.error();
    if (!status || !status->cluster) continue;
    obstacle = Error(ErrorCode::kNotLeader, "the master at " + address + " has data, but knows of no leader");
    if (!status->leader) continue;
    const std::string leader = status->leader == status->master ? address : status->leader_address;
    const AddMasterRequest request{.address = self.address, .replace = true};
    const Result<AddMasterReply> added = co_await ask_once(world, leader, self.program, request, kAddingWait);
    if (added) co_return false;
    obstacle = added.error();
  }
  if (obstacle) co_return *obstacle;
  if (is_same_address(group.front(), self.address)) co_return true;
  co_return Error(ErrorCode::kUnavailable, "the master at " + group.front() + " has not created the cluster yet");
}

Task<Result<void>> check_caught_up(World& world, MasterStatusReply self) {
  const std::string leader = self.leader_address;
  const Result<MasterStatusReply> status = co_await ask_status(world, leader, self.program);
  if (!status) co_return status.error();
  if (!status->leading) co_return Error(ErrorCode::kNotLeader, "the master at " + leader + " no longer leads");
  const auto own = std::ranges::find(status->members, self.master, &MasterMember::master);
  if (own == status->members.end() || own->role != MasterRole::kVoter)
    co_return Error(ErrorCode::kUnavailable, "this master is not a voter yet");
  // A master whose disk is nearly full is ready as long as it keeps up.
  self.disk_low = false;
  if (own->match_index + kCaughtUpEntries < status->committed || voter_state(&self, &*status) != VoterState::kCounts)
    co_return Error(ErrorCode::kUnavailable, "this master is catching up");
  co_return Result<void>();
}

}  // namespace cairn
