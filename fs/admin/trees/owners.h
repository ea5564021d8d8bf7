// Names of users and groups, from this machine's databases. Not thread-safe.
#pragma once

#include <cstdint>
#include <string>

#include "common/base/result.h"

namespace cairn {

// The number, if it has no name.
std::string user_name(uint32_t uid);
std::string group_name(uint32_t gid);
// `text` is a name or a number. Errors are kInvalid, with a message for the user.
Result<uint32_t> parse_user(const std::string& text);
Result<uint32_t> parse_group(const std::string& text);

}  // namespace cairn
