// What both the masters' records and a mirror's streams contain, as lists of fields for field_codec.h. Pure.
#pragma once

#include <cstddef>
#include <string_view>

#include "common/proto/messages.h"

namespace cairn {

// The mountpoint of a session that writes a mirror begins with this.
inline constexpr std::string_view kReceiverPrefix = "mirror:";
// The name of a receiver's work directory begins with this.
inline constexpr std::string_view kWorkDirectoryPrefix = ".cairn-receiving-";
// Marks the error of a pin as a whole warning, which is not about the lag. It is stored, so it never changes.
inline constexpr std::string_view kBothWritable = "both sites are writable";
inline constexpr size_t kMirrorTextBytesMax = 4096;  // of an error or a path in a MirrorOp
// A position in a round begins with so many bytes that identify its sender's steps. Only these: it is the round's
// start.
inline constexpr size_t kRoundOrderBytes = 16;
inline constexpr size_t kCheckCursorBytesMax = 32 * kKiB;

void visit(auto& io, StateId& v) {
  io(v.cluster, v.epoch);
  io.fixed(v.created);
}
void visit(auto& io, MirrorReport& v) {
  io(v.max_lag_ms, v.pace_ms, v.host, v.error);
}

}  // namespace cairn
