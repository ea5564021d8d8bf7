// Frames: what RPC sends over a Stream. A frame is a fixed header, a message and a payload (docs/internals/formats.md,
// "Frames").
//
// Pure functions. All lengths are checked before memory is allocated. Thread-safe.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "common/base/error.h"
#include "common/base/ids.h"
#include "common/base/result.h"
#include "common/rpc/rpc.h"

namespace cairn {

inline constexpr uint32_t kFrameMagic = 0x314E5243;  // "CRN1"
inline constexpr uint8_t kFrameVersion = 1;
inline constexpr size_t kFrameHeaderBytes = 52;
inline constexpr uint32_t kMaxHelloBytes = 512;          // small, because the sender is not known yet
inline constexpr uint32_t kMaxProgramBytes = 128;        // longer names are cut off
inline constexpr uint32_t kMaxErrorContextBytes = 1024;  // longer texts are cut off
inline constexpr uint32_t kMaxWaitsBytes = 4096;         // more are cut off
inline constexpr uint32_t kNoDeadlineMs = UINT32_MAX;    // also if the deadline is more than 49 days away

enum class FrameKind : uint8_t {
  kHello = 1,    // first frame of both sides; the message is a Hello
  kRequest = 2,  // client to server
  kAnswer = 3,   // server to client: success
  kError = 4,    // server to client: an error, or (request id 0) the hello is refused; the message is an Error
  kGoodbye = 5,  // last frame of both sides; the message is an Error with the reason
};

// Requests only: the server sends no answer.
inline constexpr uint32_t kFlagNoAnswer = 1;

struct FrameHeader {
  FrameKind kind = FrameKind::kHello;
  MethodId method = 0;
  uint64_t request_id = 0;
  uint64_t trace_id = 0;
  uint32_t deadline_ms = 0;  // requests: time left until the deadline
  uint32_t message_bytes = 0;
  uint32_t payload_bytes = 0;
  uint32_t answer_bytes = 0;  // requests: maximum size of the answer's payload, a hint for the server; 0: unknown
  uint32_t flags = 0;         // a frame with unknown flags is refused
  uint32_t message_crc = 0;   // CRC32C of the message

  bool operator==(const FrameHeader&) const = default;
  uint64_t frame_bytes() const { return kFrameHeaderBytes + message_bytes + payload_bytes; }
};

struct Frame {
  FrameHeader header;
  std::string message;
  Buffer payload;
  std::vector<uint32_t> checksums = {};  // as in RpcMessage
};

// The encoded header, with its checksum.
std::array<char, kFrameHeaderBytes> encode_header(const FrameHeader& header);
// Returns kBadMessage for an invalid magic, version, checksum, kind, length or flag, and names it in the context.
Result<FrameHeader> decode_header(std::span<const std::byte, kFrameHeaderBytes> bytes);
// Returns kBadMessage if the message does not match the checksum in the header.
Result<void> check_message(const FrameHeader& header, std::string_view message);

std::string encode_hello(const Hello& hello);
Result<Hello> decode_hello(std::string_view message);

std::string encode_error(const Error& error);
// The error in an error or goodbye frame. Returns kBadMessage if it cannot be decoded.
Error decode_error(std::string_view message);

// With Hello::waits, answers and errors use two fields of requests for other values, and their message ends with the
// server's encode_waits(). The waits are left out if they do not fit.
struct ServerWaits {
  uint32_t time_us = 0;  // from the request's arrival to the answer
  std::string encoded;
};
void append_waits(FrameHeader& answer, std::string& message, uint64_t server_us, std::string_view waits);
ServerWaits take_waits(Frame& answer);

// Returns the newest protocol version that both sides support. kProtocol if there is none, or if the other side is
// older than the previous release. kWrongCluster. The context contains the values that differ.
Result<uint16_t> agree(const Hello& ours, const Hello& theirs);

}  // namespace cairn
