// Finds the master or chunkserver that a user has named. Pure.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/result.h"

namespace cairn {

struct ServerName {
  std::string id, address;
};

// The index of the server that has the address `typed`, or whose id begins with it. kInvalid if none or several do;
// the message lists the candidates. `kind`: such as "master".
Result<size_t> find_by_name(const std::vector<ServerName>& servers, const std::string& typed, std::string_view kind);

}  // namespace cairn
