// The group of masters as a command sees it. Each master is asked directly, whether it leads or not.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "common/proto/messages.h"
#include "common/proto/voter_state.h"
#include "common/runtime/real_world.h"

namespace cairn {

struct SeenMaster {
  std::string address;                    // "10.0.0.1:9400"
  std::optional<MasterStatusReply> says;  // none: it did not answer
  std::string error;                      // why it did not answer
  std::optional<MasterMember> member;     // its entry in the group; none: not a member
  bool is_chunkserver = false;

  // Zero: unknown.
  MasterId id() const { return says ? says->master : member ? member->master : MasterId(); }
  bool is_voter() const { return member && member->role == MasterRole::kVoter; }
};

struct SeenGroup {
  std::vector<SeenMaster> masters;
  std::vector<SeenMaster> outdated;  // given addresses that do not answer and belong to no member
  std::optional<size_t> leader;      // index of the one with the highest term among those that report to lead
  uint64_t required = 0;             // a voter counts only if it has applied this entry

  // Set if no master answered, and the certificates, this user's rights or their release prevented a connection. The
  // masters may well be running then.
  std::optional<Error> no_access;

  const MasterStatusReply* leading() const { return leader ? &*masters[*leader].says : nullptr; }
  // The master runs and believes that it belongs to a group, but it was removed, or a recovery replaced its group.
  bool is_removed(const SeenMaster& master) const;
  // The voter does not answer this command, but the leader has heard it in the last seconds.
  bool is_heard_only_by_leader(const SeenMaster& master) const;
  // No leader answers this command, but a voter follows one. The cluster may well be working then.
  bool has_unreached_leader() const;
  // The committed changes that a master has not applied yet; 0 if unknown.
  uint64_t lag_of(const SeenMaster& master) const;
  size_t voters() const;
  // The addresses of the members, according to the leader. Empty without a leader.
  std::vector<Address> member_addresses() const;
  VoterState state_of(const SeenMaster& master) const;
  // Whether a master is a voter that counts (voter_state()). The cluster needs a majority of them.
  bool votes(const SeenMaster& master) const;
  // Why a voter does not count, such as "is shutting down"; empty if it counts.
  std::string obstacle_of(const SeenMaster& master) const;
  size_t voters_there() const;  // for which votes() is true
  // Messages for users: which masters do not answer, and whether one more failure would stop the cluster.
  std::vector<Warning> warnings() const;
  // Why the masters would lack a majority without `leaving`; empty if they would have one. `removed`: those leave the
  // group, so fewer are needed.
  std::vector<std::string> reasons_against(const std::vector<SeenMaster>& leaving, bool removed) const;
  // Names the masters on a machine whose loss would stop a group of three or more. Empty if there is no such machine,
  // or if only local programs can reach it, as after `cairn local up`.
  std::string shared_machine() const;
};

struct MasterLosses {
  uint32_t survives = 0;  // any so many more masters may fail now
  uint32_t voters = 0;
};
// For the "1 of 3 masters" of the status. Takes the result of look_at_masters(), which is ClusterStatus::group. Only
// voters that advance count. Without a leader, `survives` is 0.
MasterLosses survivable_masters(const SeenGroup& group);

// Such as "voter" or "removed"; empty if unknown.
std::string role_name(const SeenGroup& group, const SeenMaster& master);

// Asks the masters at these addresses and all members that they list. Each has a second to answer. If there is a
// leader, `masters` holds its group and any other masters that answered. With TLS, the lists next to the certificates
// then learn new members (remember_members()).
Task<SeenGroup> look_at_masters(RealWorld& world, std::vector<Address> masters);
// The same for decisions. The leader logs an entry, and only voters that apply it within a few seconds count.
Task<SeenGroup> probe_masters(RealWorld& world, std::vector<Address> masters);

}  // namespace cairn
