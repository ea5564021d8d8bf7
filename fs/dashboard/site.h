// Site answers the dashboard's HTTP requests: the files of the page without a token, and /api/ only with a token.
//
// Loop thread only.
#pragma once

#include <map>
#include <string>
#include <utility>

#include "common/http/http_server.h"
#include "common/runtime/sync.h"
#include "fs/dashboard/page_access.h"
#include "fs/dashboard/pages.h"

namespace cairn {

class Site {
 public:
  Site(World& world, PageAccess access, ApiPages pages)
      : world_(world), access_(std::move(access)), pages_(std::move(pages)) {}
  Task<HttpResponse> answer(HttpRequest request);

 private:
  struct Shared {
    explicit Shared(Executor& executor) : mutex(executor) {}
    Mutex mutex;
    HttpResponse response;
    TimePoint until{};
    uint64_t actions = 0;  // that had ended when it was requested
  };
  Task<HttpResponse> answer_api(HttpRequest request, std::string name);
  Task<HttpResponse> answer_shared(std::string name);

  World& world_;
  const PageAccess access_;
  const ApiPages pages_;
  std::map<std::string, Shared> shared_;
  uint64_t actions_ = 0;
};

}  // namespace cairn
