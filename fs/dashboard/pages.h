// The functions behind /api/NAME. Each calls the functions of a command in fs/admin, and returns its JSON.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>

#include <boost/json.hpp>

#include "common/base/result.h"
#include "common/runtime/task.h"

namespace cairn {

using PageAnswer = Result<boost::json::value>;

struct ApiPage {
  enum class Kind : uint8_t {
    kShared,  // GET without a query: all viewers share one answer for a moment
    kQuery,   // GET
    kAction,  // POST
  };
  Kind kind = Kind::kShared;
  std::function<Task<PageAnswer>(std::string query)> answer;
};
using ApiPages = std::map<std::string, ApiPage>;

}  // namespace cairn
