// The layout of a stream: its signature, and then frames with whole records (docs/internals/formats.md).
#pragma once

#include <cstddef>
#include <string_view>

#include "common/base/units.h"

namespace cairn::mirror {

inline constexpr std::string_view kStreamSignature = "CAIRN STREAM 1\r\n";
inline constexpr size_t kVersionInSignature = kStreamSignature.find('1');
// Three numbers of 32 bits: the stored size, the size of the records, and the checksum. The records are compressed if
// the sizes differ. The checksum continues that of the previous frame, so it also finds missing and repeated frames.
inline constexpr size_t kFrameHeadBytes = 12;
inline constexpr size_t kFrameSizesBytes = 8;
inline constexpr size_t kFrameBytesMax = 4 * kMiB;

}  // namespace cairn::mirror
