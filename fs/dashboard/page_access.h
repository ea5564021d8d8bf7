// PageAccess checks the tokens of requests to the dashboard (docs/decisions/032-dashboard.md).
#pragma once

#include <cstdint>
#include <string>

#include "common/base/result.h"
#include "common/http/http_request.h"
#include "common/runtime/world.h"

namespace cairn {

// Whether the page of another site has made the request. It must then be refused, whatever its token.
bool is_from_other_site(const HttpRequest& request);

class PageAccess {
 public:
  enum class Right : uint8_t { kNone, kView, kChange };

  // Creates the file of the tokens if it does not exist. Without a `path`, the tokens are new. `read_only`: only the
  // token for viewing is valid. Blocking.
  static Result<PageAccess> load(World& world, const std::string& path, bool read_only);

  Right right_of(const HttpRequest& request) const;
  const std::string& view_token() const { return view_token_; }
  // Empty if the dashboard is read-only.
  const std::string& change_token() const { return change_token_; }

 private:
  std::string view_token_;
  std::string change_token_;
};

}  // namespace cairn
