// Adds to the refusal of a command the exports that have caused it. The state machine cannot do that: it sees only the
// mapped user, and all versions must store the same replies. Pure.
#pragma once

#include <string>
#include <type_traits>

#include "common/namespace/operations.h"
#include "master/access/client_access.h"

namespace cairn {

// Call this before the request's user is mapped. Empty if the request has no user, or the user keeps all rights.
template <class Request>
std::string refusal_cause(const ClientAccess& access, Request& request) {
  const User* user = nullptr;
  if constexpr (std::is_same_v<Request, MutateRequest>) user = user_in(request.op);
  if constexpr (requires { request.user; }) user = &request.user;
  if (user == nullptr) return "";
  std::string cause = access.restriction(*user);
  // The accounts are those of the whole cluster, so any restriction hides them.
  if (std::is_same_v<Request, AccountsRequest> && user->admin && cause.empty()) return access.confinement();
  return cause;
}

// Changes only errors about permissions.
inline Error with_refusal_cause(Error error, const std::string& cause) {
  if (!cause.empty() && (error.code == ErrorCode::kPermission || error.code == ErrorCode::kAccess))
    error.context += (error.context.empty() ? "" : "; ") + cause;
  return error;
}

}  // namespace cairn
