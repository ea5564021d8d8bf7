// Shortens a file's name, to make space for a suffix. Pure.
#pragma once

#include <string>
#include <string_view>

#include "common/base/printable.h"

namespace cairn {

// At most the first `bytes_max` bytes. A name in UTF-8 stays valid, so that Samba and other programs can still use it.
inline std::string short_name(std::string_view name, size_t bytes_max) {
  std::string_view start = name.substr(0, bytes_max);
  while (!is_utf8(start) && is_utf8(name))
    start.remove_suffix(1);
  return std::string(start);
}

}  // namespace cairn
