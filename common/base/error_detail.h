// The details of errors: the facts, beyond the code, from which other code decides what to do. Error::in() keeps the
// detail, and RPC sends it (common/rpc/frame.cc). Pure.
#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <variant>

#include "common/base/error.h"
#include "common/base/ids.h"

namespace cairn {

// kNotLeader: the leader, as a master that does not lead knows it.
struct OtherLeader {
  MasterId master;
  std::string address;
  uint64_t term = 0;
};
// kQuota: the change would fit if the mounts returned their escrow for this account.
struct EscrowInTheWay {
  uint16_t account_kind = 0;  // AccountKind
  uint64_t account_number = 0;
};
// kQuota: the change would fit without reservations and removed files that are still open.
struct QuotaHeld {};
// kTooFewReplicas: all chunkservers are full, but space is being freed.
struct SpaceIsBeingFreed {};
// kNoSpace: the chunkservers, not the masters, lack space, for new copies of a cold chunk.
struct NoSpaceForCopies {};
// kNotSupported: the server has no handler for the request's method.
struct UnknownMethod {};
// kStale: the inode exists, but is in none of the client's exports.
struct NotExported {};

struct ErrorDetail {
  std::variant<OtherLeader, EscrowInTheWay, QuotaHeld, SpaceIsBeingFreed, NoSpaceForCopies, UnknownMethod, NotExported>
      value;
};

template <class Detail>
Error with_detail(Error error, Detail detail) {
  error.detail = OwnedDetail(ErrorDetail{std::move(detail)});
  return error;
}

// The error's detail if it has this type, or else null. Valid as long as the error is unchanged.
template <class Detail>
const Detail* detail_of(const Error& error) {
  const ErrorDetail* detail = error.detail.get();
  return detail ? std::get_if<Detail>(&detail->value) : nullptr;
}

inline Error other_master_leads(MasterId master, const std::string& address, uint64_t term) {
  return with_detail({ErrorCode::kNotLeader, to_string(master) + " " + address + " " + std::to_string(term)},
                     OtherLeader{.master = master, .address = address, .term = term});
}

}  // namespace cairn
