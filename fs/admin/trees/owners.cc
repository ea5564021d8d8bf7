#include "fs/admin/trees/owners.h"

#include <fmt/core.h>
#include <grp.h>
#include <pwd.h>

#include "common/base/quantity.h"

namespace cairn {

namespace {

Result<uint32_t> parse_owner_number(const std::string& text, std::string_view kind) {
  const uint32_t number = parse_decimal<uint32_t>(text).value_or(UINT32_MAX);
  if (number != UINT32_MAX) return number;
  return Error(ErrorCode::kInvalid, fmt::format("this machine has no {} '{}': use a name or a number", kind, text));
}

}  // namespace

std::string user_name(uint32_t uid) {
  const passwd* found = ::getpwuid(uid);
  return found ? found->pw_name : std::to_string(uid);
}

std::string group_name(uint32_t gid) {
  const group* found = ::getgrgid(gid);
  return found ? found->gr_name : std::to_string(gid);
}

Result<uint32_t> parse_user(const std::string& text) {
  if (const passwd* found = ::getpwnam(text.c_str())) return found->pw_uid;
  return parse_owner_number(text, "user");
}

Result<uint32_t> parse_group(const std::string& text) {
  if (const group* found = ::getgrnam(text.c_str())) return found->gr_gid;
  return parse_owner_number(text, "group");
}

}  // namespace cairn
