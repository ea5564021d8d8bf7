#include "common/rpc/leader_hint.h"

#include <utility>

#include "common/base/error_detail.h"

namespace cairn {

std::optional<LeaderHint> leader_hint(const Error& error) {
  const OtherLeader* leader = detail_of<OtherLeader>(error);
  if (!leader || !leader->master) return std::nullopt;
  Result<Address> address = parse_address(leader->address);
  if (!address) return std::nullopt;
  return LeaderHint{.master = leader->master, .address = std::move(*address), .term = leader->term};
}

}  // namespace cairn
