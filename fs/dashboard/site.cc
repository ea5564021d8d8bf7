#include "fs/dashboard/site.h"

#include <string_view>

#include "common/base/error_words.h"
#include "common/base/log.h"
#include "fs/admin/cluster/masters.h"
#include "fs/admin/json/json_text.h"
#include "fs/dashboard/page_files.h"

namespace cairn {

namespace {

constexpr std::string_view kApiPrefix = "/api/";
constexpr Duration kSharedFor = 900ms;
// If a request hangs, as on a stopped mount, those that wait for its answer must not use up the connections.
constexpr Duration kSharedWaitMax = 15s;
constexpr std::string_view kSiteHeaders =
    "Content-Security-Policy: default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; "
    "connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; "
    "require-trusted-types-for 'script'\r\n"
    "Referrer-Policy: no-referrer\r\n"
    "Cross-Origin-Resource-Policy: same-origin\r\n";

HttpResponse json_response(int status, boost::json::value document) {
  return {.status = status, .content_type = "application/json", .body = json_text(std::move(document))};
}

HttpResponse refusal(int status, const std::string& why) {
  return json_response(status, {{"error", why}});
}

HttpResponse response_of(PageAnswer answer) {
  if (answer) return json_response(200, std::move(*answer));
  const Error& error = answer.error();
  return refusal(is_leader_missing(error) ? 503 : 422, reason_of(error));
}

HttpResponse file_response(const std::string& path) {
  const std::string name = path == "/" ? "index.html" : path.substr(1);
  const std::string_view file = page_file(name);
  if (file.empty()) return refusal(404, "no such page");
  std::string type = "text/html";
  if (name.ends_with(".js")) type = "text/javascript";
  if (name.ends_with(".css")) type = "text/css";
  if (name.ends_with(".svg")) type = "image/svg+xml";
  return {.content_type = type + "; charset=utf-8", .body = std::string(file)};
}

}  // namespace

Task<HttpResponse> Site::answer(HttpRequest request) {
  HttpResponse response;
  if (request.path.starts_with(kApiPrefix)) {
    response = co_await answer_api(request, request.path.substr(kApiPrefix.size()));
  } else {
    response = file_response(request.path);
  }
  response.headers = kSiteHeaders;
  co_return response;
}

Task<HttpResponse> Site::answer_api(HttpRequest request, std::string name) {
  const PageAccess::Right right = access_.right_of(request);
  if (right == PageAccess::Right::kNone) co_return refusal(401, "open the link that 'cairn dashboard' has printed");
  if (is_from_other_site(request))
    co_return refusal(401, "the request comes from another site; a proxy without TLS must pass on the header Host");
  if (name == "session") co_return json_response(200, {{"may_change", right == PageAccess::Right::kChange}});
  const auto page = pages_.find(name);
  if (page == pages_.end()) co_return refusal(404, "no such page");
  const bool is_action = page->second.kind == ApiPage::Kind::kAction;
  if (request.method != (is_action ? "POST" : "GET")) co_return refusal(400, is_action ? "use POST" : "use GET");
  if (is_action && right != PageAccess::Right::kChange) co_return refusal(403, "this link is read-only");
  if (page->second.kind == ApiPage::Kind::kShared) {
    HttpResponse shared = co_await answer_shared(std::move(name));
    co_return shared;
  }
  PageAnswer answer = co_await page->second.answer(request.query);
  if (is_action) {
    ++actions_;
    log_info("dashboard.action", "action={} peer={} request={} result={}", name, request.peer, quoted(request.query),
             quoted(answer ? "done" : answer.error().message()));
  }
  co_return response_of(std::move(answer));
}

Task<HttpResponse> Site::answer_shared(std::string name) {
  Shared& shared = shared_.try_emplace(name, world_.executor()).first->second;
  const Result<Semaphore::Permit> lock =
      co_await shared.mutex.acquire_until(1, world_.clock(), world_.clock().now() + kSharedWaitMax);
  if (!lock) co_return refusal(503, "an earlier request still waits for the masters or for the mount");
  if (world_.clock().now() < shared.until && shared.actions == actions_) co_return shared.response;
  shared.actions = actions_;
  PageAnswer answer = co_await pages_.at(name).answer("");
  shared.response = response_of(std::move(answer));
  shared.until = world_.clock().now() + kSharedFor;
  co_return shared.response;
}

}  // namespace cairn
