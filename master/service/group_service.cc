#include "master/service/group_service.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "common/base/error_words.h"
#include "common/base/log.h"
#include "common/proto/codec.h"
#include "common/proto/voter_state.h"
#include "master/service/own_group.h"

namespace cairn {

namespace {
constexpr Duration kInviteTimeout = std::chrono::seconds(5);
constexpr Duration kInviteAgain = std::chrono::milliseconds(200);
// With this many sessions, each client asks once per second who leads. The pause grows with the square of their number,
// because the renewals alone load the leader then, and also show that it leads.
constexpr uint64_t kProbingSessions = 2000;
constexpr Duration kReopenMax = std::chrono::minutes(5);
constexpr Duration kChangeMax = std::chrono::minutes(10);
constexpr Duration kSuccessorWait = std::chrono::seconds(5);

MasterRole role_of(GroupRole role) {
  switch (role) {
    case GroupRole::kVoter:
      return MasterRole::kVoter;
    case GroupRole::kStandby:
      return MasterRole::kStandby;
    case GroupRole::kSpare:
      break;
  }
  return MasterRole::kSpare;
}

// The command checks more, but it cannot see another removal that runs at the same time.
bool is_needed_for_majority(MasterId leaving, std::vector<GroupMember> members) {
  const auto answers = [](const GroupMember& member) { return member.silent_ms <= kVoterSilentMs; };
  std::erase_if(members, [](const GroupMember& member) { return member.role != GroupRole::kVoter; });
  std::erase_if(members, [leaving](const GroupMember& member) { return member.master == leaving; });
  return !members.empty() && 2 * std::ranges::count_if(members, answers) <= std::ssize(members);
}

bool is_behind(MasterId voter, const LogStatus& leader, const std::vector<GroupMember>& members) {
  const auto found = std::ranges::find(members, voter, &GroupMember::master);
  if (voter == leader.master || found == members.end() || found->role != GroupRole::kVoter) return false;
  return found->match < leader.committed || found->silent_ms > kVoterSilentMs;
}

Task<Result<RpcMessage>> waiting_status(std::string address, std::string program) {
  MasterStatusReply reply{.address = std::move(address), .program = std::move(program), .joining = true};
  reply.apply_level = kApplyLevel;
  co_return RpcMessage{.message = encode(reply), .payload = {}};
}

Task<Result<RpcMessage>> refuse_waiting() {
  co_return Error(ErrorCode::kNotLeader, "this master is waiting to be added to a group ('cairn master add')");
}
}  // namespace

GroupService::GroupService(MasterCore& core, ClusterId cluster, std::string address, std::string program)
    : core_(core),
      cluster_(cluster),
      address_(std::move(address)),
      program_(std::move(program)),
      tasks_(core.world().executor(), core.world().clock()) {}

void GroupService::add_handlers(RpcServer& server) {
  add_handler(server, this, &GroupService::master_status);
  add_handler(server, this, &GroupService::add_master);
  add_handler(server, this, &GroupService::remove_master);
  add_handler(server, this, &GroupService::transfer_leadership);
  server.handle(
      kJoinGroupMethod, "join_group", [this](RpcRequest request) { return join_group(std::move(request)); },
      Callers::kMasters);
}

TimePoint GroupService::bounded(TimePoint deadline) const {
  return std::min(deadline, core_.world().clock().now() + kChangeMax);
}

Task<Result<MasterStatusReply>> GroupService::master_status(MasterStatusRequest request, RpcRequest) {
  if (request.tick) core_.log().add_tick();
  co_return status();
}

void GroupService::update_metrics() const {
  const MasterStatusReply own = status();
  core_.world()
      .metrics()
      .gauge("cairn_master_advancing", "1 if this master keeps up with the log and has space for it, else 0")
      .set(voter_state(&own, nullptr) == VoterState::kCounts);
}

MasterStatusReply GroupService::status() const {
  LogStatus log = core_.log().status();
  MasterStatusReply reply;
  reply.cluster = cluster_;
  reply.master = log.master;
  reply.address = address_;
  reply.program = program_;
  reply.host = core_.world().host_name();
  reply.leading = core_.leading();
  reply.joining = !log.member;
  reply.term = log.term;
  reply.leader = log.leader;
  reply.leader_address = log.leader_address;
  reply.last = log.last;
  reply.committed = log.committed;
  reply.applied = log.applied;
  reply.first = log.first;
  reply.checkpoint = log.checkpoint;
  reply.log_bytes = log.log_bytes;
  reply.disk_low = log.disk_low;
  reply.disk_free_bytes = log.disk_free_bytes;
  reply.disk_total_bytes = log.disk_total_bytes;
  reply.stalled = log.stalled;
  reply.stopping = stopping_;
  reply.machine = core_.world().machine_id();
  reply.apply_level = kApplyLevel;
  reply.now = core_.world().clock().wall().ns;
  const uint64_t sessions = std::min(core_.machine().counters().sessions, 100 * kProbingSessions);
  reply.probe_ms = static_cast<uint32_t>(1000 * sessions * sessions / (kProbingSessions * kProbingSessions));
  for (const GroupMember& member : core_.log().members()) {
    reply.members.push_back({.master = member.master,
                             .address = member.address,
                             .role = role_of(member.role),
                             .match_index = member.match,
                             .silent_ms = log.leading ? member.silent_ms : 0});
  }
  return reply;
}

Task<Result<JoinAnswer>> GroupService::invite(std::string address, TimePoint deadline) {
  Result<Address> parsed = parse_address(address);
  if (!parsed) co_return parsed.error();
  RpcClientOptions options;
  options.hello.program = program_;  // no cluster: a waiting master belongs to none
  RpcClient client(core_.world(), *parsed, options);
  deadline = std::min(deadline, core_.world().clock().now() + kInviteTimeout);
  Result<RpcMessage> answered = ErrorCode::kUnavailable;
  std::optional<uint8_t> level;  // its apply level
  const auto is_too_old = [&] { return level && *level < core_.needed_level(); };
  do {
    auto before = co_await typed_call(client, MasterStatusRequest{}, {.deadline = deadline});
    if (before) level = before->reply.apply_level;
    if (is_too_old()) break;  // before the invitation, so that its directory stays empty
    if (before) {
      RpcMessage request{.message = encode_join_request({.cluster = cluster_}), .payload = {}};
      answered = co_await client.call(kJoinGroupMethod, std::move(request), {.deadline = deadline});
    } else {
      answered = before.error();
    }
    if (!answered.failed_with(ErrorCode::kUnavailable)) break;
    // It may be starting, or reopening its directory for the group.
    Result<void> slept = co_await tasks_.sleep_for(kInviteAgain);
    if (!slept) break;
  } while (core_.world().clock().now() < deadline);
  bool foreign = false;  // its directory belongs to a group without this master
  if (answered) {
    auto status = co_await typed_call(client, MasterStatusRequest{}, {.deadline = deadline});
    foreign = status && !status->reply.joining &&
              std::ranges::find(status->reply.members, core_.log().status().master, &MasterMember::master) ==
                  status->reply.members.end();
  }
  std::string program = client.server_hello() ? client.server_hello()->program : "another program";
  co_await client.stop();
  // After the last await, because the cluster may have been finalized meanwhile.
  if (is_too_old()) {
    co_return Error(ErrorCode::kInvalid, "the master at " + address + " runs " + program +
                                             ", which cannot read this cluster's metadata: upgrade it to the release "
                                             "of the leader (" +
                                             program_ + ")");
  }
  if (answered.failed_with(ErrorCode::kNotSupported)) {
    co_return Error(ErrorCode::kInvalid, address + " is not the address of a master: " + program +
                                             " answered. Start cairn-master with --prepare --join on the new machine");
  }
  // Do not return the original code: the caller would take it for a problem of the leader, and retry for hours.
  if (answered.failed_with(ErrorCode::kUnavailable) || answered.failed_with(ErrorCode::kTimeout))
    co_return Error(ErrorCode::kNotFound, "no master answers at " + address + ": " + in_words(answered.error()));
  if (!answered) co_return answered.error().in("asking the master at " + address + " to join");
  Result<JoinAnswer> answer = decode_join_answer(answered->message);
  if (!answer) co_return answer.error();
  if (answer->cluster != cluster_)
    co_return Error(ErrorCode::kWrongCluster, "the master at " + address + " belongs to cluster " +
                                                  to_string(answer->cluster) + ", not to " + to_string(cluster_));
  if (foreign)
    co_return Error(ErrorCode::kConflict, "the master at " + address +
                                              " has the data of another group: stop it, empty its directory, and "
                                              "prepare it again with --join");
  co_return answer;
}

// A new member does not listen while it opens the state that it has fetched, which takes long if that is large.
bool GroupService::may_be_reopening(const std::string& address) {
  const TimePoint now = core_.world().clock().now();
  const Result<Address> wanted = parse_address(address);
  for (const GroupMember& member : core_.log().members()) {
    const Result<Address> at = parse_address(member.address);
    if (member.role == GroupRole::kVoter || !at || !wanted || *at != *wanted) continue;
    return now < unanswered_since_.try_emplace(member.master, now).first->second + kReopenMax;
  }
  return false;
}

// The other masters reach this one at its address in the group's configuration. It may have moved while it was alone.
Result<void> GroupService::check_own_address() const {
  std::vector<GroupMember> members = core_.log().members();
  auto self = std::ranges::find(members, core_.log().status().master, &GroupMember::master);
  if (self == members.end()) return {};
  Result<Address> known = parse_address(self->address);
  Result<Address> used = parse_address(address_);
  if (known && used && *known == *used) return {};
  return Error(ErrorCode::kInvalid,
               "the group has the address " + self->address + " for this master, but it now uses " + address_ +
                   ", where the other masters would not find it: set its master.advertise to " +
                   "the old address, or move it with 'cairn metadata dump' and 'cairn metadata import'");
}

// A master that has lost its disk returns with another id.
Task<Result<void>> GroupService::remove_predecessor(std::string address, TimePoint deadline) {
  const Result<MasterStatusReply> successor = co_await ask_status(core_.world(), address, program_);
  if (!successor) co_return Error(ErrorCode::kNotFound, in_words(successor.error()));
  for (const GroupMember& member : core_.log().members()) {
    if (member.address != successor->address || member.master == successor->master || !successor->joining) continue;
    log_warning("master.replacing", "master={} address={}", member.master, member.address);
    Result<void> removed = co_await core_.log().remove_member(member.master, deadline);
    co_return removed;
  }
  co_return Result<void>();
}

Task<Result<AddMasterReply>> GroupService::add_master(AddMasterRequest request, RpcRequest rpc) {
  if (!core_.leading()) co_return core_.not_leader();
  Result<void> reachable = check_own_address();
  if (!reachable) co_return reachable.error();
  TimePoint deadline = bounded(rpc.deadline);
  if (request.replace) reachable = co_await remove_predecessor(request.address, deadline);
  if (!reachable) co_return reachable.error();
  Result<JoinAnswer> invited = co_await invite(request.address, deadline);
  if (invited.failed_with(ErrorCode::kNotFound) && may_be_reopening(request.address))
    co_return Error(ErrorCode::kOverload, invited.error().context + "; it may be opening its state");
  if (!invited) co_return invited.error();
  unanswered_since_.erase(invited->master);
  log_info("master.adding", "master={} address={}", invited->master, invited->address);
  Result<void> added = co_await core_.log().add_member(invited->master, invited->address, deadline);
  if (!added) co_return added.error();
  log_info("master.added", "master={} address={}", invited->master, invited->address);
  co_return AddMasterReply{.master = invited->master};
}

// Used when this master already belongs to the cluster: adding it again continues where it stopped.
Task<Result<RpcMessage>> GroupService::join_group(RpcRequest request) {
  Result<JoinRequest> wanted = decode_join_request(request.message);
  if (!wanted) co_return wanted.error();
  const JoinAnswer answer{.cluster = cluster_, .master = core_.log().status().master, .address = address_};
  co_return RpcMessage{.message = encode_join_answer(answer)};
}

Task<Result<EmptyReply>> GroupService::remove_master(RemoveMasterRequest request, RpcRequest rpc) {
  // A new leader may not have heard from all voters yet.
  Clock& clock = core_.world().clock();
  const TimePoint heard_by = clock.now() + std::chrono::seconds(2);
  const auto is_needed = [&] { return is_needed_for_majority(request.master, core_.log().members()); };
  while (core_.leading() && is_needed() && clock.now() < heard_by) {
    const Result<void> slept = co_await tasks_.sleep_for(std::chrono::milliseconds(20));
    if (!slept) co_return slept.error();
  }
  if (!core_.leading()) co_return core_.not_leader();
  if (is_needed()) {
    co_return Error(ErrorCode::kBusy, "the majority needs master " + to_string(request.master) +
                                          ": first repair or remove the masters that do not answer");
  }
  Result<void> removed = co_await core_.log().remove_member(request.master, bounded(rpc.deadline));
  if (!removed) co_return removed.error();
  co_return EmptyReply{};
}

Task<Result<TransferLeadershipReply>> GroupService::transfer_leadership(TransferLeadershipRequest request,
                                                                        RpcRequest rpc) {
  if (!core_.leading()) co_return core_.not_leader();
  TimePoint deadline = bounded(rpc.deadline);
  // No change is accepted during an attempt, so first wait until it can succeed.
  const TimePoint caught_up_by = core_.world().clock().now() + kSuccessorWait;
  for (const LogStatus begun = core_.log().status(); is_behind(request.to, begun, core_.log().members());) {
    if (core_.world().clock().now() >= caught_up_by)
      co_return Error(ErrorCode::kBusy,
                      "master " + to_string(request.to) + " is down or behind: see 'cairn master status'");
    const Result<void> slept = co_await tasks_.sleep_for(std::chrono::milliseconds(20));
    if (!slept) co_return slept.error();
    if (!core_.leading()) co_return core_.not_leader();
  }
  Result<void> handed = co_await core_.log().transfer_leadership(request.to, deadline);
  if (!handed) co_return handed.error();
  // It takes a moment until this master knows the new leader.
  while (!core_.log().status().leader && core_.world().clock().now() < deadline) {
    Result<void> slept = co_await tasks_.sleep_for(std::chrono::milliseconds(20));
    if (!slept) break;
  }
  co_return TransferLeadershipReply{.leader = core_.log().status().leader};
}

void add_waiting_handlers(RpcServer& server, std::function<std::string()> address, std::string program) {
  server.handle(Method<MasterStatusRequest>::kId, std::string(Method<MasterStatusRequest>::kName),
                [address = std::move(address), program = std::move(program)](RpcRequest) {
                  return waiting_status(address(), program);
                });
  // Clients that know this address, among others, look for the leader here.
  server.handle(kOtherMethods, "any", [](RpcRequest) { return refuse_waiting(); });
}

}  // namespace cairn
