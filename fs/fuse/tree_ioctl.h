// The ioctl(2) with which commands reach the masters through a mount. It is made on an open directory. The kernel
// reports who calls, so users need no certificate, and the mount's exports apply.
//
// `method` is that of TreeInfoRequest, ListTrashRequest or AccountsRequest, with such a request as the message. Or it
// is that of MutateRequest, with a MetaOp that has the members `directory` and `user`, and a MutationReply as the
// answer. The mount fills in `session`, `directory` and `user`.
#pragma once

#include <array>
#include <cstdint>
#include <sys/ioctl.h>

namespace cairn {

struct TreeIoctl {
  uint16_t method = 0;
  uint16_t error = 0;   // of the answer: an ErrorCode, with its context in `bytes`; 0: success
  uint32_t length = 0;  // of the message in `bytes` (common/proto/codec.h), in both directions
  std::array<char, 16'368> bytes{};
};
inline constexpr unsigned kTreeIoctl = _IOWR('C', 0xa1, TreeIoctl);

}  // namespace cairn
