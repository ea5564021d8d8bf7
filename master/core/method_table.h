// MethodTable: the handlers of the requests that only the leader answers. An RpcServer keeps its handlers for good, but
// each term has new ones (master/service/leadership.h).
//
// Loop thread only.
#pragma once

#include <string_view>
#include <unordered_map>
#include <utility>

#include "common/base/check.h"
#include "common/rpc/rpc_typed.h"

namespace cairn {

class MethodTable {
 public:
  // The arguments of RpcServer::handle().
  struct Entry {
    std::string_view name;
    RpcHandler handler;
    Callers callers = Callers::kAnybody;
    RpcServer::DescribeRequest describe = nullptr;
  };

  // Like add_raw_handler().
  template <class Request>
  void add_raw(RpcHandler handler) {
    Entry entry{Method<Request>::kName, std::move(handler), Method<Request>::kCallers, describe_for_audit<Request>()};
    const bool added = entries_.emplace(Method<Request>::kId, std::move(entry)).second;
    CHECK(added);
  }
  // Like add_handler().
  template <class Request, class Function>
  void add(Function function) {
    add_raw<Request>([function](RpcRequest raw) {
      Result<Request> request = take_request<Request>(raw);
      return run_handler<Request>(function, std::move(request), std::move(raw));
    });
  }
  template <class Request, class Object, class Returned>
  void add(Object* object, Returned (Object::*function)(Request, RpcRequest)) {
    add<Request>([object, function](Request&& request, RpcRequest&& raw) {
      return (object->*function)(std::move(request), std::move(raw));
    });
  }

  const std::unordered_map<MethodId, Entry>& entries() const { return entries_; }

 private:
  std::unordered_map<MethodId, Entry> entries_;
};

}  // namespace cairn
