// HttpServer serves the monitoring pages of all programs (/metrics, /health), a mount's control socket and the
// dashboard. Requests have no bodies. Requests, connections and times are limited, so that slow clients and invalid
// input cost little.
//
//   HttpServer server(world.executor(), world.clock(), world.transport());
//   server.handle("/metrics", metrics_page(world.metrics()));
//   Result<void> listening = server.listen(*parse_address("127.0.0.1:9301"));
//   ...
//   co_await server.stop();
//
// Event-loop thread only. Await stop() before destroying it.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>

#include "common/base/metrics.h"
#include "common/base/result.h"
#include "common/http/http_request.h"
#include "common/runtime/task_group.h"
#include "common/runtime/transport.h"

namespace cairn {

inline constexpr size_t kHttpHeadBytesMax = 8 * 1024;  // like most servers
inline constexpr size_t kHttpConnectionsMax = 64;      // scrapers and a few browsers; each takes 8 KiB

struct HttpResponse {
  int status = 200;
  std::string content_type = "text/plain; charset=utf-8";
  std::string body;
  std::string headers = {};  // further ones; each ends with "\r\n"
};
using HttpHandler = std::function<HttpResponse(const HttpRequest&)>;
using HttpSite = std::function<Task<HttpResponse>(HttpRequest)>;
using HttpAction = std::function<Task<HttpResponse>()>;

struct HttpServerOptions {
  Duration request_time = 10s;  // for the client to send a request, and again to read the answer
  bool keep_alive = true;       // false: one request per connection
  const char* accept_failed_event = "http.accept_failed";  // for the log
};

class HttpServer {
 public:
  HttpServer(Executor& executor, Clock& clock, Transport& transport, HttpServerOptions options = {});

  // Adds a page for GET and HEAD. The handler runs on the event loop and must be quick.
  void handle(std::string path, HttpHandler handler) { handlers_[std::move(path)] = std::move(handler); }
  // Adds an action for any method. It may take long: it has no time limit, and stop() waits for its answer.
  void handle_action(std::string path, HttpAction action) { actions_[std::move(path)] = std::move(action); }
  // Answers all other requests, with any method. It may take long, like an action.
  void handle_rest(HttpSite site) { rest_ = std::move(site); }
  // Starts serving at this address, and stops listening at the previous one. kBusy if the address is in use.
  Result<void> listen(const Address& address);
  // The address that it listens on, with the actual port.
  Address address() const { return listener_->address(); }
  Task<void> stop() { return tasks_.stop(); }
  size_t connections() const { return streams_.size(); }

 private:
  Task<void> accept_connections(std::shared_ptr<Listener> listener);
  Task<void> serve(std::unique_ptr<Stream> stream);
  // Serves one request. True if the connection may be used again. `input` keeps the data after the request.
  Task<bool> serve_one(Stream* stream, std::string* input);
  Task<HttpResponse> answer(Stream* stream, HttpRequest request);

  Transport& transport_;
  const HttpServerOptions options_;
  std::map<std::string, HttpHandler> handlers_;
  std::map<std::string, HttpAction> actions_;
  HttpSite rest_;
  std::shared_ptr<Listener> listener_;  // shared with accept_connections()
  std::map<Stream*, bool> streams_;     // open connections, owned by their serve(); true while an action runs
  TaskGroup tasks_;
};

// The handler for /metrics. It calls `update` first, which sets the gauges.
HttpHandler metrics_page(Metrics& metrics, std::function<void()> update);
// The handler for /health: 200 "ok", or 503 with the error.
HttpHandler health_page(std::function<Result<void>()> check);

}  // namespace cairn
