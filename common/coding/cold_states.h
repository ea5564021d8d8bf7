// The states of cold data, with the names that metrics and JSON use.
#pragma once

#include <array>
#include <string_view>
#include <utility>

#include "common/proto/messages.h"

namespace cairn {

inline auto cold_bytes_by_state(const ColdStatus& cold) {
  return std::to_array<std::pair<std::string_view, uint64_t>>({{"warm", cold.warm_bytes},
                                                               {"copies", cold.copies_bytes},
                                                               {"waiting", cold.waiting_bytes},
                                                               {"small", cold.small_bytes},
                                                               {"postponed", cold.postponed_bytes},
                                                               {"coded", cold.coded_bytes},
                                                               {"decoding", cold.decoding_bytes}});
}

}  // namespace cairn
