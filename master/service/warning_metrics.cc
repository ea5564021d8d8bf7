#include "master/service/warning_metrics.h"

#include <algorithm>
#include <limits>
#include <string>

#include "common/proto/voter_state.h"

namespace cairn {

namespace {

void add_member_codes(std::vector<WarningCode>& codes, const MasterStatusReply& leader) {
  size_t voters = 0, working = 0;
  for (const MasterMember& member : leader.members) {
    if (member.role != MasterRole::kVoter) {
      codes.push_back(WarningCode::kMasterNotAdded);
      continue;
    }
    ++voters;
    if (member.silent_ms > kVoterSilentMs) {
      codes.push_back(WarningCode::kMasterDown);
    } else if (member.master != leader.master && member.match_index + kVoterLagEntries < leader.committed) {
      codes.push_back(WarningCode::kMasterNotCounting);
    } else {
      ++working;
    }
  }
  if (has_no_spare_voter(working, voters)) codes.push_back(WarningCode::kNoSpareMaster);
}

}  // namespace

std::vector<WarningCode> group_warning_codes(const MasterStatusReply& own, bool removed) {
  if (removed) return {WarningCode::kMasterRemoved};
  if (own.joining) return {WarningCode::kMasterNotAdded};
  std::vector<WarningCode> codes;
  const VoterState state = voter_state(&own, nullptr);
  if (state != VoterState::kCounts && state != VoterState::kDiskFull) codes.push_back(WarningCode::kMasterNotCounting);
  if (own.leading && own.stalled) codes.push_back(WarningCode::kNoLeader);
  if (is_disk_nearly_full(own)) codes.push_back(WarningCode::kMasterDiskNearlyFull);
  // The leader's full disk is among the warnings about the cluster.
  if (own.disk_low && !own.leading) codes.push_back(WarningCode::kMasterDiskFull);
  if (own.leading) add_member_codes(codes, own);
  return codes;
}

void update_warning_metrics(Metrics& metrics, const std::vector<Warning>& of_cluster, const MasterStatusReply& own,
                            bool removed) {
  const std::vector<WarningCode> of_group = group_warning_codes(own, removed);
  for (const WarningKind& kind : warning_kinds()) {
    const std::string name(kind.name);
    const auto count = std::ranges::count(of_cluster, name, &Warning::code) + std::ranges::count(of_group, kind.code);
    metrics
        .gauge("cairn_master_warnings", "Warnings of 'cairn status' that this master knows of",
               {{"code", name}, {"level", std::string(kind.level)}})
        .set(count > 0 || own.leading ? static_cast<double>(count) : std::numeric_limits<double>::quiet_NaN());
  }
}

}  // namespace cairn
