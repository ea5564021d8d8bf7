// CommandProofs keeps the proofs of commands until their ioctl arrives (tree_ioctl.h). The mount's next process does
// not inherit them: commands repeat lost proofs.
//
// Pure; event-loop thread only.
#pragma once

#include <deque>
#include <optional>
#include <string_view>
#include <vector>

#include "fs/client/file_system.h"
#include "fs/fuse/tree_ioctl.h"

namespace cairn {

class CommandProofs {
 public:
  // Beyond this, the oldest tickets are dropped. A command uses its ticket within moments.
  static constexpr size_t kTicketsMax = 1024;
  static constexpr size_t kProofsMax = 8;  // per ticket; commands need up to four

  struct Proven {
    std::vector<InodeId> writable;  // directories
    bool admin = false;
    std::optional<Ownership> user;
  };

  static bool is_user_proof(std::string_view name) {
    return name.size() == kUserProofBytes && name.starts_with(kUserProof);
  }

  // For SETXATTR, GETXATTR and MKNOD. These return false if the request is not a proof.
  bool accept_writable(std::string_view name, const Caller& caller, InodeId directory);
  bool accept_admin(std::string_view name, const Caller& caller);
  bool accept_user(std::string_view name, const Caller& caller);

  // Removes the proofs that this thread has given for the ticket, and returns them. None if some are lost.
  std::optional<Proven> take(const ProofTicket& ticket, const Caller& caller);

 private:
  struct Kept {
    ProofTicket ticket;
    uint32_t thread = 0;
    Proven proven;
  };
  std::deque<Kept>::iterator find(uint64_t number, const Caller& caller);
  // Counts a proof for the ticket with this decimal number.
  Proven& add(std::string_view number, const Caller& caller);

  std::deque<Kept> kept_;  // newest first
};

}  // namespace cairn
