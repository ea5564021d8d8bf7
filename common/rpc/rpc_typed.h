// RPC with the types of common/proto instead of bytes: typed_call() for clients, add_handler() for servers.
//
// Loop thread only.
#pragma once

#include <functional>
#include <string>
#include <type_traits>
#include <utility>

#include "common/proto/codec.h"
#include "common/proto/methods.h"
#include "common/rpc/rpc.h"

namespace cairn {

// A reply and the payload that comes with it.
template <class Reply>
struct Answer {
  Reply reply;
  Payload payload;
  std::vector<uint32_t> checksums = {};  // as in RpcMessage
};

// Returns kBadMessage if the answer cannot be decoded, and otherwise the same errors as RpcClient::call(). The client
// must outlive the call.
template <class Request>
Task<Result<Answer<typename Method<Request>::Reply>>> typed_call(RpcClient& client, Request request,
                                                                 RpcClient::CallOptions options, Payload payload = {}) {
  using Body = typename Method<Request>::Reply;
  RpcMessage message{.message = encode(request), .payload = std::move(payload)};
  Result<RpcMessage> answer = co_await client.call(Method<Request>::kId, std::move(message), options);
  if (!answer) co_return answer.error();
  Result<Body> reply = decode<Body>(answer->message);
  if (!reply) co_return reply.error().in("the answer to " + std::string(Method<Request>::kName));
  co_return Answer<Body>{std::move(*reply), std::move(answer->payload), std::move(answer->checksums)};
}

// Without a client or name, these requests only list what exists.
inline bool only_lists(const SetExportRequest& request) {
  return request.rule.client.empty();
}
inline bool only_lists(const RevokeRequest& request) {
  return request.name.empty();
}

// For RpcServer::handle(): the text of a request for the log, or nothing if it changes nothing.
template <class Request>
std::string text_of_change(std::string_view message) {
  if constexpr (requires(const Request& request) { only_lists(request); }) {
    Result<Request> request = decode<Request>(message);
    if (request && only_lists(*request)) return {};
  }
  return text_of<Request>(message);
}

// The log records what administrators change, but not what they only read.
template <class Request>
constexpr RpcServer::DescribeRequest describe_for_audit() {
  constexpr bool reads = std::is_same_v<Request, EventsRequest> || std::is_same_v<Request, ExportRequest> ||
                         std::is_same_v<Request, RestoreStatusRequest> || std::is_same_v<Request, CheckServerRequest> ||
                         std::is_same_v<Request, ActivityRequest> || std::is_same_v<Request, ExamineRequest>;
  constexpr Callers callers = Method<Request>::kCallers;
  constexpr bool by_person =
      callers == Callers::kAdmins || callers == Callers::kGroup || std::is_same_v<Request, UnlockSnapshotsRequest>;
  return !reads && by_person ? &text_of_change<Request> : nullptr;
}

// Decodes the message of `raw`, and frees it.
template <class Request>
Result<Request> take_request(RpcRequest& raw) {
  Result<Request> request = decode<Request>(raw.message);
  if (!request) return request.error().in("a request " + std::string(Method<Request>::kName));
  raw.message = {};
  return request;
}

// Calls a handler, and encodes its answer. For `function`, see add_handler().
template <class Request, class Function>
Task<Result<RpcMessage>> run_handler(Function function, Result<Request> request, RpcRequest raw) {
  using Body = typename Method<Request>::Reply;
  if (!request) co_return request.error();
  auto result = co_await function(std::move(*request), std::move(raw));
  if (!result) co_return result.error();
  if constexpr (std::is_same_v<decltype(result), Result<Body>>) {
    co_return RpcMessage{.message = encode(*result)};
  } else {
    static_assert(std::is_same_v<decltype(result), Result<Answer<Body>>>, "methods.h names another type of reply");
    co_return RpcMessage{.message = encode(result->reply), .payload = std::move(result->payload)};
  }
}

// Handles Request with a function that takes and returns encoded messages.
template <class Request>
void add_raw_handler(RpcServer& server, RpcHandler handler) {
  server.handle(Method<Request>::kId, std::string(Method<Request>::kName), std::move(handler),
                Method<Request>::kCallers, describe_for_audit<Request>());
}

// Handles Request with `function`: Task<Result<Reply>> or Task<Result<Answer<Reply>>> f(Request, RpcRequest). The
// RpcRequest contains the payload, the deadline and the connection; its message is empty. The objects that it refers to
// must outlive the server's stop().
template <class Request, class Function>
void add_handler(RpcServer& server, Function function) {
  add_raw_handler<Request>(server, [function](RpcRequest raw) {
    Result<Request> request = take_request<Request>(raw);
    return run_handler<Request>(function, std::move(request), std::move(raw));
  });
}
template <class Request, class Object, class Returned>
void add_handler(RpcServer& server, Object* object, Returned (Object::*function)(Request, RpcRequest)) {
  add_handler<Request>(server, [object, function](Request&& request, RpcRequest&& raw) {
    return (object->*function)(std::move(request), std::move(raw));
  });
}

}  // namespace cairn
