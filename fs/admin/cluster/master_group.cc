#include "fs/admin/cluster/master_group.h"

#include <algorithm>
#include <fmt/core.h>
#include <fmt/ranges.h>
#include <list>
#include <map>
#include <memory>
#include <utility>

#include "common/base/error_words.h"
#include "common/base/quantity.h"
#include "common/proto/methods.h"
#include "common/proto/warnings.h"
#include "common/rpc/rpc_typed.h"
#include "common/runtime/sync.h"
#include "common/runtime/task_group.h"
#include "fs/admin/cluster/masters.h"
#include "fs/admin/setup/cluster_files.h"

namespace cairn {

namespace {
constexpr Duration kAnswerLimit = std::chrono::seconds(1);
// For addresses that belong to no member: their machines may be gone, or a master there may be waiting to be added.
constexpr Duration kOutdatedLimit = std::chrono::milliseconds(300);
constexpr Duration kProbeLimit = std::chrono::seconds(3);
constexpr Duration kProbePause = std::chrono::milliseconds(50);

bool is_local_only(const std::string& text) {
  const Result<Address> address = parse_address(text);
  if (!address) return false;
  const std::string& host = address->host_or_path;
  return address->kind == Address::Kind::kUnix || host.starts_with("127.") || host == "localhost" || host == "::1";
}

// Without TLS, nothing refuses a command whose list has the address of another cluster's master.
bool is_in_other_cluster(const SeenMaster& master, const MasterStatusReply* leader) {
  return leader != nullptr && master.says && master.says->cluster && master.says->cluster != leader->cluster;
}

// GroupSearch finds the members of the group. The given addresses are only a start, because configurations may still
// name masters that were replaced.
class GroupSearch {
 public:
  GroupSearch(RealWorld& world, MasterStatusRequest request)
      : world_(world), request_(request), changed_(world.executor()), tasks_(world.executor(), world.clock()) {}

  Task<SeenGroup> run(std::vector<Address> given);

 private:
  struct Place {
    Address address;
    SeenMaster seen;
    std::unique_ptr<RpcClient> client;
    bool done = false;
  };
  void ask_at(const Address& address);
  Task<void> ask(Place* place);
  // The cluster of the first master that answered: an address may belong to another one.
  ClusterId cluster() const;
  // The answer of the leader, otherwise the one with the latest term. Null if no answer lists members.
  const MasterStatusReply* best() const;
  std::vector<MasterMember> members() const;
  // Null if it is not a member.
  const MasterMember* member_at(const Place& place) const;
  // The same master has already answered at another address.
  bool is_repeated(const Place& place) const;
  bool knows_enough() const;
  SeenGroup result() const;

  RealWorld& world_;
  const MasterStatusRequest request_;
  std::list<Place> places_;
  std::optional<Error> refusal_;  // the last one
  TimePoint patient_until_{};
  Condition changed_;
  TaskGroup tasks_;
};

void GroupSearch::ask_at(const Address& address) {
  if (std::ranges::find(places_, address, &Place::address) != places_.end()) return;
  tasks_.spawn(ask(&places_.emplace_back(Place{.address = address})));
}

Task<void> GroupSearch::ask(Place* place) {
  SeenMaster& seen = place->seen;
  seen.address = to_text({place->address});
  Result<std::shared_ptr<Credentials>> secured = use_client_tls(world_, {place->address});
  if (secured) {
    RpcClientOptions options;
    options.hello.program = "cairn";
    place->client = std::make_unique<RpcClient>(world_, place->address, options);
    RpcClient::CallOptions call{.deadline = world_.clock().now() + kAnswerLimit};
    auto answer = co_await typed_call(*place->client, request_, call);
    if (answer) {
      seen.says = std::move(answer->reply);
    } else {
      const Hello* hello = place->client->server_hello();
      seen.is_chunkserver = hello && hello->program.starts_with("cairn-chunkserver");
      seen.error = in_words(answer.error());
      if (answer.failed_with(ErrorCode::kCancelled)) seen.error = "no answer yet";
      if (seen.is_chunkserver) seen.error = "it is a chunkserver, not a master";
      const bool refused = answer.failed_with(ErrorCode::kUnauthorized) ||
                           answer.failed_with(ErrorCode::kWrongCluster) || answer.failed_with(ErrorCode::kProtocol);
      if (refused && !seen.is_chunkserver) refusal_ = answer.error();
    }
  } else {
    refusal_ = secured.error();
    seen.error = in_words(secured.error());
  }
  place->done = true;
  changed_.notify_all();
}

ClusterId GroupSearch::cluster() const {
  for (const Place& place : places_)
    if (place.seen.says && place.seen.says->cluster) return place.seen.says->cluster;
  return {};
}

const MasterStatusReply* GroupSearch::best() const {
  const MasterStatusReply* found = nullptr;
  for (const Place& place : places_) {
    if (!place.seen.says || place.seen.says->members.empty() || place.seen.says->cluster != cluster()) continue;
    const MasterStatusReply& says = *place.seen.says;
    if (!found || std::pair(says.leading, says.term) > std::pair(found->leading, found->term)) found = &says;
  }
  return found;
}

std::vector<MasterMember> GroupSearch::members() const {
  const MasterStatusReply* says = best();
  return says ? says->members : std::vector<MasterMember>();
}

const MasterMember* GroupSearch::member_at(const Place& place) const {
  const MasterStatusReply* says = best();
  if (!says) return nullptr;
  auto found = std::ranges::find_if(says->members, [&](const MasterMember& member) {
    if (place.seen.says) return place.seen.says->master == member.master;
    Result<Address> address = parse_address(member.address);
    return address && *address == place.address;
  });
  return found == says->members.end() ? nullptr : &*found;
}

bool GroupSearch::is_repeated(const Place& place) const {
  const MasterMember* member = member_at(place);
  const MasterId master = place.seen.says ? place.seen.says->master : member ? member->master : MasterId();
  auto first = std::ranges::find_if(
      places_, [&](const Place& other) { return master && other.seen.says && other.seen.says->master == master; });
  return first != places_.end() && &*first != &place;
}

bool GroupSearch::knows_enough() const {
  const bool all = std::ranges::all_of(places_, &Place::done);
  const MasterStatusReply* says = best();
  if (all || !says || !says->leading) return all;
  return world_.clock().now() >= patient_until_ && std::ranges::all_of(places_, [this](const Place& place) {
           return place.done || !member_at(place) || is_repeated(place);
         });
}

SeenGroup GroupSearch::result() const {
  SeenGroup group;
  if (std::ranges::none_of(places_, [](const Place& place) { return place.seen.says.has_value(); }))
    group.no_access = refusal_;
  const MasterStatusReply* says = best();
  const MasterId leader = says && says->leading ? says->master : MasterId();
  for (const Place& place : places_) {
    if (is_repeated(place)) continue;
    SeenMaster seen = place.seen;
    if (const MasterMember* member = member_at(place)) seen.member = *member;
    if (leader && !seen.says && !seen.is_chunkserver && !seen.member) {
      group.outdated.push_back(std::move(seen));
      continue;
    }
    if (leader && seen.says && seen.says->master == leader) group.leader = group.masters.size();
    group.masters.push_back(std::move(seen));
  }
  // Other masters answer at the addresses of these members. They still count as voters, so the operator must see them
  // and remove them.
  for (const MasterMember& member : members()) {
    if (std::ranges::any_of(group.masters, [&](const SeenMaster& master) {
          return master.member && master.member->master == member.master;
        }))
      continue;
    Result<Address> address = parse_address(member.address);
    SeenMaster& lost = group.masters.emplace_back();
    lost.address = address ? to_text({*address}) : member.address;
    lost.error = "another master is at this address, or this one lost its directory; cairn master remove " +
                 to_string(member.master) + " if it does not come back";
    lost.member = member;
  }
  return group;
}

Task<SeenGroup> GroupSearch::run(std::vector<Address> given) {
  patient_until_ = world_.clock().now() + kOutdatedLimit;
  for (const Address& address : given)
    ask_at(address);
  while (!knows_enough()) {
    const bool early = world_.clock().now() < patient_until_;
    (void)co_await changed_.wait_until(world_.clock(), early ? patient_until_ : kNever);
    for (const MasterMember& member : members()) {
      Result<Address> address = parse_address(member.address);
      const bool known = std::ranges::any_of(places_, [&](const Place& place) {
        const MasterMember* there = member_at(place);
        return there && there->master == member.master;
      });
      if (address && !known) ask_at(*address);
    }
  }
  for (Place& place : places_)
    if (place.client) co_await place.client->stop();
  co_await tasks_.stop();
  SeenGroup group = result();
  const std::optional<CertificateTerm> own = world_.transport().certificate();
  if (own && group.leader && group.leading()->cluster == own->identity.cluster)
    remember_members(own->identity.cluster, group.member_addresses());
  co_return group;
}
}  // namespace

bool SeenGroup::is_removed(const SeenMaster& master) const {
  return leader && master.says && !master.says->joining && !master.member && !is_in_other_cluster(master, leading());
}

bool SeenGroup::is_heard_only_by_leader(const SeenMaster& master) const {
  return leader && !master.says && master.is_voter() && master.member->silent_ms <= kVoterSilentMs;
}

bool SeenGroup::has_unreached_leader() const {
  return !leader && std::ranges::any_of(masters, [this](const SeenMaster& master) { return votes(master); });
}

uint64_t SeenGroup::lag_of(const SeenMaster& master) const {
  const MasterStatusReply* leads = leading();
  if (!leads || !master.says || master.says->joining) return 0;
  return leads->committed - std::min(leads->committed, master.says->applied);
}

size_t SeenGroup::voters() const {
  return static_cast<size_t>(std::ranges::count_if(masters, &SeenMaster::is_voter));
}

std::vector<Address> SeenGroup::member_addresses() const {
  std::vector<Address> addresses;
  for (const MasterMember& member : leader ? leading()->members : std::vector<MasterMember>()) {
    if (Result<Address> address = parse_address(member.address)) addresses.push_back(std::move(*address));
  }
  return addresses;
}

VoterState SeenGroup::state_of(const SeenMaster& master) const {
  return voter_state(master.says ? &*master.says : nullptr, leading(), required);
}

bool SeenGroup::votes(const SeenMaster& master) const {
  return master.is_voter() && state_of(master) == VoterState::kCounts;
}

std::string SeenGroup::obstacle_of(const SeenMaster& master) const {
  switch (state_of(master)) {
    case VoterState::kCounts:
      break;
    case VoterState::kSilent:
      return "does not answer";
    case VoterState::kStopping:
      return "is shutting down";
    case VoterState::kCutOff:
      return "has no contact with the leader";
    case VoterState::kBehind:
      return lag_of(master) > 0 ? fmt::format("is {} changes behind", lag_of(master)) : "does not apply changes";
    case VoterState::kDiskFull:
      return "has a full disk";
  }
  return {};
}

size_t SeenGroup::voters_there() const {
  return static_cast<size_t>(std::ranges::count_if(masters, [this](const SeenMaster& one) { return votes(one); }));
}

std::vector<Warning> SeenGroup::warnings() const {
  if (no_access) return {make_warning(WarningCode::kNoAccess, no_access->context)};
  std::vector<Warning> out;
  for (const SeenMaster& master : masters) {
    if (!master.says) {
      out.push_back(make_warning(
          WarningCode::kMasterDown, "master " + master.address + " does not answer: " + master.error,
          is_heard_only_by_leader(master) ? "check its machine and log, and the network from this machine" : ""));
    } else if (is_in_other_cluster(master, leading())) {
      out.push_back(make_warning(WarningCode::kMasterRemoved,
                                 fmt::format("master {} belongs to cluster {}, not to {}", master.address,
                                             to_string(master.says->cluster), to_string(leading()->cluster)),
                                 "keep its directory, and list the masters of only one cluster"));
    } else if (master.says->joining) {
      out.push_back(make_warning(WarningCode::kMasterNotAdded, "master " + master.address + " is waiting to be added",
                                 "cairn master add " + master.address));
    } else if (is_removed(master)) {
      out.push_back(make_warning(WarningCode::kMasterRemoved,
                                 "master " + master.address + " runs, but no longer belongs to the group"));
    } else if (master.member && master.member->role != MasterRole::kVoter) {
      out.push_back(make_warning(WarningCode::kMasterNotAdded, "master " + master.address + " is not a voter yet",
                                 "to continue: cairn master add " + master.address));
    } else if (leading() == &*master.says && master.says->stalled) {
      out.push_back(make_warning(WarningCode::kNoLeader,
                                 "the leading master " + master.address + " applies no changes, so programs wait",
                                 "check the disks and logs of the masters, and keep their directories"));
    } else if (leader && !votes(master) && state_of(master) != VoterState::kDiskFull) {
      out.push_back(make_warning(WarningCode::kMasterNotCounting,
                                 "master " + master.address + " " + obstacle_of(master) + ", so it does not count"));
    }
    if (master.says && is_disk_nearly_full(*master.says)) {
      out.push_back(make_warning(WarningCode::kMasterDiskNearlyFull,
                                 fmt::format("the disk with the log of master {} is nearly full: {} left",
                                             master.address, human_bytes(master.says->disk_free_bytes))));
    }
    if (master.says && master.says->disk_low && (!leader || &masters[*leader] != &master))
      out.push_back(make_warning(WarningCode::kMasterDiskFull,
                                 "the disk with the log of master " + master.address + " is full: it cannot lead"));
  }
  size_t all = voters();
  size_t there = voters_there();
  size_t needed = all / 2 + 1;
  if (has_unreached_leader()) {
    out.push_back(make_warning(WarningCode::kNoLeader, "a master follows a leader that does not answer this command",
                               "if that lasts, check the network from this machine to the masters"));
  } else if (!leader && all > 0) {
    there = static_cast<size_t>(
        std::ranges::count_if(masters, [](const SeenMaster& master) { return master.is_voter() && master.says; }));
    out.push_back(make_warning(
        WarningCode::kNoLeader, fmt::format("no master leads; {} of {} answer, {} are needed", there, all, needed),
        there < needed ? "start the others. If they are lost for good: cairn master recover" : ""));
  } else if (!leader) {
    out.push_back(make_warning(WarningCode::kNoLeader, "no master leads"));
  } else if (has_no_spare_voter(there, all)) {
    out.push_back(
        make_warning(WarningCode::kNoSpareMaster,
                     fmt::format("ONE MORE FAILURE OF A MASTER STOPS THE CLUSTER: {} of {} work, {} are needed", there,
                                 all, needed)));
  }
  return out;
}

std::vector<std::string> SeenGroup::reasons_against(const std::vector<SeenMaster>& leaving, bool removed) const {
  size_t staying = 0, left = 0;
  std::vector<std::string> reasons;
  for (const SeenMaster& master : masters) {
    if (!master.is_voter() || std::ranges::count(leaving, master.id(), &SeenMaster::id) > 0) continue;
    ++staying;
    left += votes(master);
    if (!votes(master)) reasons.push_back("master " + master.address + " " + obstacle_of(master));
  }
  const size_t all = removed ? staying : voters();
  if (!leader) return {"no master leads at the moment"};
  if (staying == voters() || left > all / 2) return {};
  if (voters() == 1) return {"it is the only master: clients could not open or change files"};
  reasons.insert(reasons.begin(),
                 fmt::format("{} of {} masters would be left, but {} are needed", left, all, all / 2 + 1));
  return reasons;
}

std::string SeenGroup::shared_machine() const {
  std::map<std::string, std::vector<std::string>> machines;
  for (const SeenMaster& master : masters) {
    if (votes(master) && !master.says->machine.empty() && !is_local_only(master.address))
      machines[master.says->machine].push_back(master.address);
  }
  for (const auto& [machine, addresses] : machines) {
    if (voters() < 3 || addresses.size() < 2 || voters_there() - addresses.size() > voters() / 2) continue;
    return fmt::format("the masters {} run on one machine, whose loss would stop the cluster",
                       fmt::join(addresses, ", "));
  }
  return {};
}

MasterLosses survivable_masters(const SeenGroup& group) {
  const size_t there = group.leader ? group.voters_there() : 0;
  const size_t needed = group.voters() / 2 + 1;
  return {.survives = static_cast<uint32_t>(there - std::min(there, needed)),
          .voters = static_cast<uint32_t>(group.voters())};
}

std::string role_name(const SeenGroup& group, const SeenMaster& master) {
  if (group.is_removed(master)) return "removed";
  if (!master.member) return master.says && master.says->joining ? "waits to be added" : "";
  switch (master.member->role) {
    case MasterRole::kVoter:
      return "voter";
    case MasterRole::kStandby:
      return "standby";
    case MasterRole::kSpare:
      return "spare";
  }
  return "";
}

Task<SeenGroup> look_at_masters(RealWorld& world, std::vector<Address> masters) {
  GroupSearch search(world, {});
  SeenGroup group = co_await search.run(std::move(masters));
  co_return group;
}

Task<SeenGroup> probe_masters(RealWorld& world, std::vector<Address> masters) {
  TaskGroup tasks(world.executor(), world.clock());
  const TimePoint until = world.clock().now() + kProbeLimit;
  uint64_t required = 0;
  SeenGroup group;
  const auto may_catch_up = [&group](const SeenMaster& master) {
    const VoterState state = group.state_of(master);
    return master.is_voter() && (state == VoterState::kBehind || state == VoterState::kCutOff);
  };
  for (;;) {
    GroupSearch search(world, {.tick = required == 0});
    group = co_await search.run(masters);
    if (required == 0 && group.leader) required = group.leading()->last;
    group.required = required;
    if ((group.leader && std::ranges::none_of(group.masters, may_catch_up)) || world.clock().now() >= until) break;
    const Result<void> slept = co_await tasks.sleep_for(kProbePause);
    if (!slept) break;
  }
  co_await tasks.stop();
  co_return group;
}

}  // namespace cairn
