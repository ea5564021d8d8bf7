// SHA-256, computed by OpenSSL. Thread-safe.
#pragma once

#include <array>
#include <cstdint>
#include <initializer_list>
#include <string_view>

namespace cairn {

using Sha256 = std::array<uint8_t, 32>;
// Of all pieces, one after the other.
Sha256 sha256(std::initializer_list<std::string_view> pieces);

}  // namespace cairn
