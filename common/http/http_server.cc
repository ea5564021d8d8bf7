#include "common/http/http_server.h"

#include <array>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <optional>
#include <ranges>

#include "common/base/bytes.h"
#include "common/base/log.h"
#include "common/runtime/scoped_timer.h"

namespace cairn {
namespace {

HttpResponse plain(int status) {
  return {.status = status, .body = fmt::format("{} {}\n", status, http_reason(status))};
}

std::string head_of(const HttpResponse& response, bool keep_alive) {
  return fmt::format(
      "HTTP/1.1 {} {}\r\nContent-Type: {}\r\nContent-Length: {}\r\nCache-Control: no-store\r\n"
      "X-Content-Type-Options: nosniff\r\n{}{}Connection: {}\r\n\r\n",
      response.status, http_reason(response.status), response.content_type, response.body.size(), response.headers,
      response.status == 405 ? "Allow: GET, HEAD\r\n" : "", keep_alive ? "keep-alive" : "close");
}

}  // namespace

HttpServer::HttpServer(Executor& executor, Clock& clock, Transport& transport, HttpServerOptions options)
    : transport_(transport), options_(options), tasks_(executor, clock) {
  tasks_.on_stop([this] {
    if (listener_) listener_->close();
    for (auto [stream, in_action] : streams_) {
      if (!in_action) stream->close();
    }
  });
}

Result<void> HttpServer::listen(const Address& address) {
  Result<std::unique_ptr<Listener>> listener = transport_.listen(address);
  if (!listener) return listener.error();
  if (listener_) listener_->close();
  listener_ = std::move(*listener);
  tasks_.spawn(accept_connections(listener_));
  return {};
}

Task<void> HttpServer::accept_connections(std::shared_ptr<Listener> listener) {
  while (!tasks_.stop_requested()) {
    Result<std::unique_ptr<Stream>> stream = co_await listener->accept();
    if (tasks_.stop_requested() || listener != listener_) co_return;
    if (!stream) {
      // Most likely, the process has no file descriptors left. Wait until some are closed.
      log_warning(options_.accept_failed_event, "error={}", quoted(stream.error().message()));
      Result<void> waited = co_await tasks_.sleep_for(100ms);
      if (!waited) co_return;
      continue;
    }
    if (streams_.size() >= kHttpConnectionsMax) continue;  // its destructor closes it
    tasks_.spawn(serve(std::move(*stream)));
  }
}

Task<void> HttpServer::serve(std::unique_ptr<Stream> stream) {
  // Removes the stream from `streams_` even if the coroutine is destroyed while it waits.
  struct Registered {
    std::map<Stream*, bool>& streams;
    Stream* stream;
    ~Registered() { streams.erase(stream); }
  };
  streams_[stream.get()] = false;
  Registered registered{streams_, stream.get()};
  std::string input;
  bool again = true;
  while (again && !tasks_.stop_requested()) {
    again = co_await serve_one(stream.get(), &input);
  }
}

Task<bool> HttpServer::serve_one(Stream* stream, std::string* input) {
  auto close = [stream] { stream->close(); };
  std::optional<ScopedTimer> deadline;
  deadline.emplace(tasks_.clock(), tasks_.clock().now() + options_.request_time, close);
  HttpResponse response;
  bool keep_alive = false;
  bool head_only = false;
  size_t end = input->find(kHttpHeadEnd);
  // A zero byte means another protocol, such as TLS or Cairn's own. Its head would never end, so answer immediately:
  // the client has the wrong port.
  auto no_text = [input] { return input->find('\0') != std::string::npos; };
  while (end == std::string::npos && input->size() < kHttpHeadBytesMax && !no_text()) {
    std::array<std::byte, 2048> part;
    Result<size_t> got = co_await stream->read_some(part);
    if (!got) co_return false;
    size_t searched = input->size() < kHttpHeadEnd.size() ? 0 : input->size() - kHttpHeadEnd.size();
    input->append(reinterpret_cast<const char*>(part.data()), *got);
    end = input->find(kHttpHeadEnd, searched);
  }
  if (end == std::string::npos || end > kHttpHeadBytesMax) {
    response = plain(no_text() ? 400 : 431);
  } else {
    auto parsed = parse_http_head(std::string_view(*input).substr(0, end + kHttpHeadEnd.size()));
    input->erase(0, end + kHttpHeadEnd.size());
    if (auto* request = std::get_if<HttpRequest>(&parsed)) {
      deadline.reset();
      response = co_await answer(stream, *request);
      deadline.emplace(tasks_.clock(), tasks_.clock().now() + options_.request_time, close);
      keep_alive = request->keep_alive && options_.keep_alive;
      head_only = request->method == "HEAD";
    } else {
      response = plain(std::get<HttpRefusal>(parsed).status);
    }
  }
  std::string head = head_of(response, keep_alive);
  if (head_only) response.body.clear();  // the head already contains its length
  std::array<std::span<const std::byte>, 2> pieces = {bytes_of(head), bytes_of(response.body)};
  Result<void> sent = co_await stream->write(pieces);
  co_return sent.has_value() && keep_alive;
}

Task<HttpResponse> HttpServer::answer(Stream* stream, HttpRequest request) {
  if (actions_.contains(request.path)) {
    streams_[stream] = true;
    HttpResponse response = co_await actions_[request.path]();
    streams_[stream] = false;
    co_return response;
  }
  auto handler = handlers_.find(request.path);
  if (handler == handlers_.end() && rest_) {
    request.peer = stream->peer();
    streams_[stream] = true;
    HttpResponse response = co_await rest_(std::move(request));
    streams_[stream] = false;
    co_return response;
  }
  if (handler == handlers_.end()) {
    co_return HttpResponse{
        .status = 404, .body = fmt::format("404 Not Found. Pages: {}\n", fmt::join(std::views::keys(handlers_), " "))};
  }
  if (request.method != "GET" && request.method != "HEAD") co_return plain(405);
  co_return handler->second(request);
}

HttpHandler metrics_page(Metrics& metrics, std::function<void()> update) {
  return [&metrics, update = std::move(update)](const HttpRequest&) {
    update();
    return HttpResponse{.content_type = "text/plain; version=0.0.4; charset=utf-8", .body = metrics.render()};
  };
}

HttpHandler health_page(std::function<Result<void>()> check) {
  return [check = std::move(check)](const HttpRequest&) {
    Result<void> healthy = check();
    if (healthy) return HttpResponse{.body = "ok\n"};
    return HttpResponse{.status = 503, .body = healthy.error().message() + "\n"};
  };
}

}  // namespace cairn
