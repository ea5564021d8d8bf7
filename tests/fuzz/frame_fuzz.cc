// Fuzzes the decoder of frames with the bytes of a connection: any number of frames, complete or not.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string>
#include <string_view>

#include "common/base/check.h"
#include "common/base/units.h"
#include "common/rpc/frame_buffer.h"
#include "common/rpc/leader_hint.h"

namespace cairn {
namespace {

// An accepted message respects all limits, and can be encoded and decoded again without changes.
void check_small_messages(std::string_view message) {
  Result<Hello> hello = decode_hello(message);
  if (hello) {
    CHECK(hello->program.size() <= kMaxProgramBytes);
    Result<Hello> again = decode_hello(encode_hello(*hello));
    CHECK(again && again->program == hello->program && again->cluster == hello->cluster);
  } else {
    CHECK(hello.code() == ErrorCode::kBadMessage);
  }
  const std::vector<Wait> waits = decode_waits(message);
  CHECK(waits.size() <= kWaitsMax && decode_waits(encode_waits(waits)) == waits);
  Error error = decode_error(message);
  const std::string encoded = encode_error(error);
  CHECK(encoded.size() <= kMaxErrorContextBytes + 64);
  CHECK(decode_error(encoded).code == error.code);
  (void)leader_hint(error);
}

void run(std::string_view bytes) {
  check_small_messages(bytes);
  FrameBuffer buffer;
  for (;;) {
    std::span<std::byte> space = buffer.space();
    size_t count = std::min(space.size(), bytes.size());
    if (count != 0) std::memcpy(space.data(), bytes.data(), count);
    buffer.filled(count);
    bytes.remove_prefix(count);
    if (!buffer.has_header()) {
      if (bytes.empty()) return;
      continue;
    }
    Result<FrameHeader> header = buffer.take_header();
    if (!header) {
      // kUnauthorized: it looks like TLS.
      CHECK(header.code() == ErrorCode::kBadMessage || header.code() == ErrorCode::kUnauthorized);
      return;
    }
    CHECK(header->message_bytes <= kMaxMessageBytes && header->payload_bytes <= kMaxPayloadBytes);
    std::string message(std::min<size_t>(header->message_bytes, buffer.size()), '\0');
    buffer.take(std::as_writable_bytes(std::span(message)));
    Result<void> sound = check_message(*header, message);
    if (sound) check_small_messages(message);
    buffer.skip(header->payload_bytes);
  }
}

}  // namespace
}  // namespace cairn

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  // Fuzzers do not guess checksums, so headers get a correct one.
  std::string bytes(reinterpret_cast<const char*>(data), size);
  if (size > cairn::kFrameHeaderBytes && (data[size - 1] & 1) != 0) {
    cairn::FrameHeader header;
    std::memcpy(&header.message_bytes, data + 24, sizeof(header.message_bytes));
    std::memcpy(&header.payload_bytes, data + 28, sizeof(header.payload_bytes));
    header.kind = static_cast<cairn::FrameKind>(data[5]);
    auto encoded = cairn::encode_header(header);
    std::memcpy(bytes.data(), encoded.data(), encoded.size());
  }
  cairn::run(bytes);
  return 0;
}
