// Fuzzes the reader of a mirror's streams: with a whole stream, and with the records of a frame, which no checksum
// guards.
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "common/base/check.h"
#include "tests/support/stream_bytes.h"

namespace cairn::mirror {
namespace {

// An accepted record keeps its bytes when it is decoded and encoded again.
void read_frame(std::string_view bytes) {
  RecordOrder order;
  for (Buffer frame = Buffer::copy_of(bytes); !frame.empty();) {
    const Result<Record> record = take_record(frame);
    if (!record || !order.accept(*record)) return;
    std::string encoded;
    append_record(encoded, *record);
    Buffer copy = Buffer::copy_of(encoded);
    const Result<Record> decoded = take_record(copy);
    CHECK(decoded && copy.empty());
    std::string again;
    append_record(again, *decoded);
    CHECK(again == encoded);
  }
}

void read_stream(std::string_view bytes) {
  const Result<std::vector<Record>> records = records_of(std::string(bytes));
  CHECK(records || records.code() == ErrorCode::kCorrupt || records.code() == ErrorCode::kNotSupported);
}

}  // namespace
}  // namespace cairn::mirror

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {  // NOLINT(readability-identifier-naming)
  const std::string_view bytes(reinterpret_cast<const char*>(data), size);
  cairn::mirror::read_frame(bytes);
  cairn::mirror::read_stream(bytes);
  return 0;
}
