#include "fs/dashboard/page_access.h"

#include <fmt/core.h>
#include <sstream>
#include <string_view>

namespace cairn {

namespace {

constexpr size_t kTokenDigits = 32;

std::string new_page_token(Random& random) {
  return fmt::format("{:016x}{:016x}", random.next_u64(), random.next_u64());
}

// Its time does not depend on how many digits are right.
bool has_token(const HttpRequest& request, const std::string& token) {
  const std::string wanted = "Bearer " + token;
  if (token.empty() || request.authorization.size() != wanted.size()) return false;
  unsigned difference = 0;
  for (size_t i = 0; i < wanted.size(); ++i)
    difference |= static_cast<unsigned char>(request.authorization[i] ^ wanted[i]);
  return difference == 0;
}

}  // namespace

// A proxy may replace Host, so the browser's own verdict comes first. Pages cannot set that header. Browsers send it
// only over TLS and to loopback addresses.
bool is_from_other_site(const HttpRequest& request) {
  if (!request.fetch_site.empty()) return request.fetch_site != "same-origin";
  const std::string& origin = request.origin;
  return !origin.empty() && origin != "http://" + request.host && origin != "https://" + request.host;
}

Result<PageAccess> PageAccess::load(World& world, const std::string& path, bool read_only) {
  Result<std::string> text = path.empty() ? Result<std::string>(ErrorCode::kNotFound) : read_file(world.disk(), path);
  if (text.failed_with(ErrorCode::kNotFound)) {
    text = new_page_token(world.random()) + "\n" + new_page_token(world.random()) + "\n";
    const Result<void> written = path.empty() ? Result<void>() : write_file(world.disk(), path, *text);
    if (!written) return written.error();
  }
  if (!text) return text.error();
  PageAccess access;
  std::istringstream(*text) >> access.change_token_ >> access.view_token_;
  if (access.change_token_.size() != kTokenDigits || access.view_token_.size() != kTokenDigits)
    return Error(ErrorCode::kCorrupt, path + " is damaged: delete it to get new links");
  if (read_only) access.change_token_.clear();
  return access;
}

PageAccess::Right PageAccess::right_of(const HttpRequest& request) const {
  if (has_token(request, change_token_)) return Right::kChange;
  return has_token(request, view_token_) ? Right::kView : Right::kNone;
}

}  // namespace cairn
