// The ioctl(2) with which commands reach the masters through a mount. It is made on an open directory. The kernel
// reports who calls, so users need no certificate, and the mount's exports apply.
//
// `method` is that of a request about a directory, such as TreeInfoRequest (fs/client/ops/command.cc), with such a
// request as the message. Or it is that of MutateRequest, with a MetaOp that has the members `directory` and `user`,
// and a MutationReply as the answer. The mount fills in `session`, `directory` and `user`. It answers ActivityRequest
// and TraceRequest itself.
//
// For an ioctl, the kernel neither refuses a read-only bind mount nor always reports the user. So the command's thread
// first makes calls that the kernel does check: proofs (docs/decisions/026-proofs-of-commands.md). Their names end with
// the number of a ticket, which follows the message of the ioctl.
#pragma once

#include <array>
#include <cerrno>
#include <cstdint>
#include <string_view>
#include <sys/ioctl.h>

#include "common/base/units.h"

namespace cairn {

struct TreeIoctl {
  uint16_t method = 0;
  uint16_t error = 0;   // of the answer: an ErrorCode, with its context in `bytes`; 0: success
  uint32_t length = 0;  // of the message in `bytes` (common/proto/codec.h), in both directions
  std::array<char, 16'368> bytes{};
};
inline constexpr unsigned kTreeIoctl = _IOWR('C', 0xa1, TreeIoctl);

// Makes what this mount has written below the directory durable.
inline constexpr unsigned kSyncTreeIoctl = _IO('C', 0xa3);
// On a file. Succeeds only if the latest copy_file_range(2) into it shared all data, and so was atomic.
inline constexpr unsigned kWasSharedIoctl = _IO('C', 0xa4);

struct ProofTicket {
  uint64_t number = 0;  // random
  uint64_t proofs = 0;  // how many the mount has accepted
};

// setxattr(2): the directory is on a writable mount.
inline constexpr std::string_view kWritableProof = "system.cairn.writable.";
// getxattr(2): the caller has CAP_SYS_ADMIN.
inline constexpr std::string_view kAdminProof = "trusted.cairn.admin.";
// mknod(2) of a socket: reports the caller's user and group. Dots pad the name to a length that no file's name has.
inline constexpr std::string_view kUserProof = ".cairn.user.";
inline constexpr size_t kUserProofBytes = kMaxNameBytes + 1;

// A proof changes nothing, so it fails even if it is accepted.
inline constexpr int kProofAccepted = ECANCELED;
// The errno of an ioctl whose proofs the mount no longer has. Repeat them and the ioctl.
inline constexpr int kProofsLost = ENOKEY;

// getxattr(2) of this name succeeds if the mount can identify the caller only by proofs.
inline constexpr char kUnknownCallerXattr[] = "system.cairn.unknown_caller";
// getxattr(2) of this name succeeds on a hard mount, without a request to the masters.
inline constexpr char kHardXattr[] = "system.cairn.hard";

}  // namespace cairn
