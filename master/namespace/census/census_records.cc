#include "master/namespace/census/census_records.h"

#include "master/namespace/record_codec.h"

namespace cairn {

static void visit(auto& io, ServerPlace& v, uint8_t /*format*/) {
  io(v.machine, v.domain);
}
std::string encode(const ServerPlace& r) {
  return record_codec::encode_record(r, record_codec::kFormat);
}
Result<void> decode(std::string_view bytes, ServerPlace& r) {
  return record_codec::decode_record(bytes, r, "place record", record_codec::kFormat);
}

static void visit(auto& io, ChunkAmount& v, uint8_t /*format*/) {
  io(v.chunks, v.bytes);
}
std::string encode(const ChunkAmount& r) {
  return record_codec::encode_record(r, record_codec::kFormat);
}
Result<void> decode(std::string_view bytes, ChunkAmount& r) {
  return record_codec::decode_record(bytes, r, "census record", record_codec::kFormat);
}

}  // namespace cairn
