#include "fs/fuse/callers/command_proofs.h"

#include <algorithm>
#include <utility>

#include "fs/fuse/leading_number.h"

namespace cairn {

bool CommandProofs::accept_writable(std::string_view name, const Caller& caller, InodeId directory) {
  if (!name.starts_with(kWritableProof)) return false;
  add(name.substr(kWritableProof.size()), caller).writable.push_back(directory);
  return true;
}

bool CommandProofs::accept_admin(std::string_view name, const Caller& caller) {
  if (!name.starts_with(kAdminProof)) return false;
  add(name.substr(kAdminProof.size()), caller).admin = true;
  return true;
}

bool CommandProofs::accept_user(std::string_view name, const Caller& caller) {
  if (!is_user_proof(name)) return false;
  add(name.substr(kUserProof.size()), caller).user = Ownership{.uid = caller.uid, .gid = caller.gid};
  return true;
}

std::optional<CommandProofs::Proven> CommandProofs::take(const ProofTicket& ticket, const Caller& caller) {
  if (ticket.proofs == 0) return Proven();
  const auto found = find(ticket.number, caller);
  if (found == kept_.end()) return std::nullopt;
  Kept kept = std::move(*found);
  kept_.erase(found);
  if (kept.ticket.proofs != ticket.proofs) return std::nullopt;
  return std::move(kept.proven);
}

std::deque<CommandProofs::Kept>::iterator CommandProofs::find(uint64_t number, const Caller& caller) {
  return std::ranges::find_if(kept_,
                              [&](const Kept& one) { return one.ticket.number == number && one.thread == caller.pid; });
}

CommandProofs::Proven& CommandProofs::add(std::string_view number, const Caller& caller) {
  const ProofTicket ticket{.number = leading_number<uint64_t>(number)};
  auto found = find(ticket.number, caller);
  if (found == kept_.end() || found->ticket.proofs == kProofsMax) {
    if (kept_.size() == kTicketsMax) kept_.pop_back();
    kept_.push_front({.ticket = ticket, .thread = caller.pid});
    found = kept_.begin();
  }
  ++found->ticket.proofs;
  return found->proven;
}

}  // namespace cairn
