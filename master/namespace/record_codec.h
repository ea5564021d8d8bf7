// What the codecs of all records share: a format byte, followed by the fields. Formats: docs/internals/formats.md,
// "Metadata records".
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "common/base/result.h"
#include "common/namespace/field_codec.h"
#include "common/proto/messages.h"

namespace cairn::record_codec {

inline constexpr uint8_t kFormat = 1;
// Server and cluster records with settings of administrators after the fields of version 1.
inline constexpr uint8_t kUpkeepFormat = 2;

// For inodes and stored replies. The inode's number is not included.
void visit_attributes(auto& io, Attributes& a) {
  io(a.type, a.mode, a.uid, a.gid, a.nlink, a.rdev, a.size, a.allocated_bytes);
  io.fixed(a.atime, a.mtime, a.ctime, a.btime);
  io(a.change, a.data_change);
  io.fixed(a.goal, a.min_copies);
}

// For records with a function visit(io, record, format), which lists the fields that this format has.
template <class Record>
std::string encode_record(const Record& record, uint8_t format, size_t expected_bytes = 0) {
  FieldEncoder io(expected_bytes);
  io.fixed(format);
  visit(io, const_cast<Record&>(record), format);  // an encoder only reads
  return io.take();
}

// The format must be between kFormat and `newest`. Fields that it does not have get their defaults.
template <class Record>
Result<void> decode_record(std::string_view bytes, Record& record, const char* what, uint8_t newest) {
  FieldDecoder io(bytes, FieldDecoder::Mode::kLenient);
  uint8_t format = 0;
  io.fixed(format);
  if (format < kFormat || format > newest) return Error(ErrorCode::kCorrupt, std::string(what) + ": unknown format");
  record = {};
  visit(io, record, format);
  return io.finish(what);
}

}  // namespace cairn::record_codec
