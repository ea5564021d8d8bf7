#include "common/rpc/frame.h"

#include <algorithm>
#include <fmt/format.h>
#include <optional>

#include "common/base/bytes.h"
#include "common/base/crc32c.h"
#include "common/base/error_detail.h"
#include "common/base/units.h"

namespace cairn {

namespace {

constexpr uint32_t kMaxErrorBytes = kMaxErrorContextBytes + 64;
constexpr size_t kErrorFieldsBytes = 4;       // the code, and the length of the context
constexpr size_t kMaxHintAddressBytes = 512;  // more than any valid address has

// The first byte of an error's detail. Numbers are never reused.
enum class DetailKind : uint8_t {
  kOtherLeader = 1,
  kEscrowInTheWay = 2,
  kQuotaHeld = 3,
  kSpaceIsBeingFreed = 4,
  kUnknownMethod = 5,
  kNotExported = 6,
};

template <class T>
void put(char*& out, T value) {
  for (size_t i = 0; i < sizeof(T); ++i)
    *out++ = static_cast<char>(static_cast<uint64_t>(value) >> (8 * i));
}

template <class T>
T get(const std::byte*& in) {
  uint64_t value = 0;
  for (size_t i = 0; i < sizeof(T); ++i)
    value |= static_cast<uint64_t>(*in++) << (8 * i);
  return static_cast<T>(value);
}

bool known(uint8_t kind) {
  return kind >= static_cast<uint8_t>(FrameKind::kHello) && kind <= static_cast<uint8_t>(FrameKind::kGoodbye);
}

uint32_t max_message_bytes(FrameKind kind) {
  switch (kind) {
    case FrameKind::kHello:
      return kMaxHelloBytes;
    case FrameKind::kError:
    case FrameKind::kGoodbye:
      return kMaxErrorBytes;
    case FrameKind::kRequest:
    case FrameKind::kAnswer:
      return kMaxMessageBytes;
  }
  return 0;
}

uint32_t max_payload_bytes(FrameKind kind) {
  return kind == FrameKind::kRequest || kind == FrameKind::kAnswer ? kMaxPayloadBytes : 0;
}

// Empty if the error has no detail, or one that is only used within a program.
std::string encode_detail(const Error& error) {
  ByteWriter out;
  const auto begin = [&out](DetailKind kind) { out.u8(static_cast<uint8_t>(kind)); };
  if (const OtherLeader* leader = detail_of<OtherLeader>(error)) {
    if (leader->address.size() > kMaxHintAddressBytes) return {};
    begin(DetailKind::kOtherLeader);
    out.u64(leader->master.value);
    out.u64(leader->term);
    out.string(leader->address);
  } else if (const EscrowInTheWay* escrow = detail_of<EscrowInTheWay>(error)) {
    begin(DetailKind::kEscrowInTheWay);
    out.u16(escrow->account_kind);
    out.u64(escrow->account_number);
  } else if (detail_of<QuotaHeld>(error)) {
    begin(DetailKind::kQuotaHeld);
  } else if (detail_of<SpaceIsBeingFreed>(error)) {
    begin(DetailKind::kSpaceIsBeingFreed);
  } else if (detail_of<UnknownMethod>(error)) {
    begin(DetailKind::kUnknownMethod);
  } else if (detail_of<NotExported>(error)) {
    begin(DetailKind::kNotExported);
  }
  return out.take();
}

// None for an unknown kind. The result is valid only if `in` is still ok.
std::optional<ErrorDetail> decode_detail(ByteReader& in) {
  switch (static_cast<DetailKind>(in.u8())) {
    case DetailKind::kOtherLeader: {
      OtherLeader leader;
      leader.master = MasterId(in.u64());
      leader.term = in.u64();
      leader.address = in.string();
      return ErrorDetail{std::move(leader)};
    }
    case DetailKind::kEscrowInTheWay: {
      EscrowInTheWay escrow;
      escrow.account_kind = in.u16();
      escrow.account_number = in.u64();
      return ErrorDetail{escrow};
    }
    case DetailKind::kQuotaHeld:
      return ErrorDetail{QuotaHeld{}};
    case DetailKind::kSpaceIsBeingFreed:
      return ErrorDetail{SpaceIsBeingFreed{}};
    case DetailKind::kUnknownMethod:
      return ErrorDetail{UnknownMethod{}};
    case DetailKind::kNotExported:
      return ErrorDetail{NotExported{}};
  }
  return std::nullopt;
}

}  // namespace

std::array<char, kFrameHeaderBytes> encode_header(const FrameHeader& header) {
  std::array<char, kFrameHeaderBytes> bytes;
  char* out = bytes.data();
  put<uint32_t>(out, kFrameMagic);
  put<uint8_t>(out, kFrameVersion);
  put<uint8_t>(out, static_cast<uint8_t>(header.kind));
  put<uint16_t>(out, header.method);
  put<uint64_t>(out, header.request_id);
  put<uint64_t>(out, header.trace_id);
  put<uint32_t>(out, header.deadline_ms);
  put<uint32_t>(out, header.message_bytes);
  put<uint32_t>(out, header.payload_bytes);
  put<uint32_t>(out, header.answer_bytes);
  put<uint32_t>(out, header.flags);
  put<uint32_t>(out, header.message_crc);
  put<uint32_t>(out, crc32c(std::string_view(bytes.data(), kFrameHeaderBytes - 4)));
  return bytes;
}

Result<FrameHeader> decode_header(std::span<const std::byte, kFrameHeaderBytes> bytes) {
  auto bad = [](std::string what) { return Error(ErrorCode::kBadMessage, std::move(what)); };
  const std::byte* in = bytes.data();
  uint32_t magic = get<uint32_t>(in);
  // A common mistake: only one side uses TLS. These are the first bytes of TLS records (type, major version).
  uint32_t tls_record = magic & 0xFFFF;
  if (tls_record == 0x0316) return bad("the other side uses TLS, but this side has no certificate");
  if (tls_record == 0x0315) {
    return Error(ErrorCode::kUnauthorized,
                 "it accepts only TLS, but this side has no certificate: create one with `cairn cluster issue` and put "
                 "it into /etc/cairn/tls");
  }
  if (magic == 0x50545448) {  // "HTTP"
    return bad(
        "not a frame but HTTP: that port is for /metrics and /health; use the port of master.listen (9400 by default)");
  }
  if (magic == 0x20544547) {  // "GET "
    return bad("not a frame but HTTP: /metrics and /health have a port of their own (master.http, chunkserver.http)");
  }
  // Check this before the checksum, so that other protocols are reported as such.
  if (magic != kFrameMagic) return bad(fmt::format("not a frame: starts with {:#010x}", magic));
  uint8_t version = get<uint8_t>(in);
  if (version != kFrameVersion)
    return bad(fmt::format("frame version {}; this program supports only {}", version, kFrameVersion));
  const std::byte* crc_at = bytes.data() + kFrameHeaderBytes - 4;
  uint32_t crc = get<uint32_t>(crc_at);
  if (crc != crc32c(bytes.first(kFrameHeaderBytes - 4))) return bad("the frame header's checksum does not match");

  FrameHeader header;
  uint8_t kind = get<uint8_t>(in);
  if (!known(kind)) return bad(fmt::format("unknown kind of frame {}", kind));
  header.kind = static_cast<FrameKind>(kind);
  header.method = get<uint16_t>(in);
  header.request_id = get<uint64_t>(in);
  header.trace_id = get<uint64_t>(in);
  header.deadline_ms = get<uint32_t>(in);
  header.message_bytes = get<uint32_t>(in);
  header.payload_bytes = get<uint32_t>(in);
  header.answer_bytes = get<uint32_t>(in);
  header.flags = get<uint32_t>(in);
  header.message_crc = get<uint32_t>(in);
  if (header.message_bytes > max_message_bytes(header.kind))
    return bad(fmt::format("a message of {} bytes in a frame of kind {}", header.message_bytes, kind));
  if (header.payload_bytes > max_payload_bytes(header.kind))
    return bad(fmt::format("a payload of {} bytes in a frame of kind {}", header.payload_bytes, kind));
  uint32_t known_flags = header.kind == FrameKind::kRequest ? kFlagNoAnswer : 0;
  if ((header.flags & ~known_flags) != 0) return bad(fmt::format("unknown flags {:#x}", header.flags));
  return header;
}

Result<void> check_message(const FrameHeader& header, std::string_view message) {
  if (crc32c(message) != header.message_crc)
    return Error(ErrorCode::kBadMessage, "the message's checksum does not match");
  return {};
}

std::string encode_hello(const Hello& hello) {
  ByteWriter out;
  out.u64(hello.cluster.value);
  out.u16(hello.protocol_min);
  out.u16(hello.protocol_max);
  out.string(std::string_view(hello.program).substr(0, kMaxProgramBytes));
  if (hello.bulk || hello.waits) out.u8(hello.bulk ? 1 : 0);
  if (hello.waits) out.u8(1);
  return out.take();
}

Result<Hello> decode_hello(std::string_view message) {
  ByteReader in(message);
  Hello hello;
  hello.cluster = ClusterId(in.u64());
  hello.protocol_min = in.u16();
  hello.protocol_max = in.u16();
  hello.program = in.string();
  hello.bulk = in.ok() && !in.at_end() && in.u8() == 1;
  hello.waits = in.ok() && !in.at_end() && in.u8() == 1;
  // Later versions may append fields, which are ignored here.
  if (!in.ok() || hello.program.size() > kMaxProgramBytes || hello.protocol_min > hello.protocol_max)
    return Error(ErrorCode::kBadMessage, "malformed hello");
  return hello;
}

std::string encode_error(const Error& error) {
  const std::string detail = encode_detail(error);
  const size_t context_bytes =
      std::min<size_t>(kMaxErrorContextBytes, kMaxErrorBytes - kErrorFieldsBytes - detail.size());
  ByteWriter out;
  out.u16(static_cast<uint16_t>(error.code));
  out.string(std::string_view(error.context).substr(0, context_bytes));
  out.bytes(detail);
  return out.take();
}

Error decode_error(std::string_view message) {
  ByteReader in(message);
  uint16_t code = in.u16();
  std::string_view context = in.string();
  if (!in.ok()) return Error(ErrorCode::kBadMessage, "malformed error");
  std::optional<ErrorDetail> detail = decode_detail(in);
  Error error(error_code_from_wire(code), std::string(context));
  if (detail && in.ok()) error.detail = OwnedDetail(std::move(*detail));
  return error;
}

void append_waits(FrameHeader& answer, std::string& message, uint64_t server_us, std::string_view waits) {
  answer.deadline_ms = static_cast<uint32_t>(std::min<uint64_t>(server_us, UINT32_MAX));
  if (message.size() + waits.size() > max_message_bytes(answer.kind)) return;
  answer.answer_bytes = static_cast<uint32_t>(waits.size());
  message += waits;
}

ServerWaits take_waits(Frame& answer) {
  const size_t bytes = std::min<size_t>(answer.header.answer_bytes, answer.message.size());
  const size_t begin = answer.message.size() - bytes;
  ServerWaits taken{.time_us = answer.header.deadline_ms, .encoded = answer.message.substr(begin, kMaxWaitsBytes)};
  answer.message.resize(begin);
  return taken;
}

// The hellos of 0.6.0 and 0.7.0 differ only in the version that ends the program's name.
static bool is_before_previous_release(std::string_view program) {
  const std::string_view version = program.substr(program.rfind(' ') + 1);
  return version.size() > 3 && version.starts_with("0.") && version[2] < '7' && version[3] == '.';
}

Result<uint16_t> agree(const Hello& ours, const Hello& theirs) {
  if (is_before_previous_release(theirs.program)) {
    return Error(ErrorCode::kProtocol, theirs.program +
                                           " cannot run beside 0.8.0: upgrade through 0.7.0, or stop all programs and "
                                           "upgrade them together (older-releases.md)");
  }
  if (ours.protocol_min > theirs.protocol_max || theirs.protocol_min > ours.protocol_max) {
    return Error(ErrorCode::kProtocol,
                 fmt::format("{} speaks protocol {} to {}, {} speaks {} to {}", ours.program, ours.protocol_min,
                             ours.protocol_max, theirs.program, theirs.protocol_min, theirs.protocol_max));
  }
  if (ours.cluster && theirs.cluster && ours.cluster != theirs.cluster) {
    return Error(ErrorCode::kWrongCluster,
                 fmt::format("{} belongs to cluster {}, {} to cluster {}", ours.program, to_string(ours.cluster),
                             theirs.program, to_string(theirs.cluster)));
  }
  return std::min(ours.protocol_max, theirs.protocol_max);
}

}  // namespace cairn
