#include "common/rpc/frame_reader.h"

#include <algorithm>

#include "common/base/crc32c.h"
#include "common/base/units.h"
#include "common/runtime/future.h"
#include "common/runtime/scoped_timer.h"

namespace cairn {

namespace {
std::span<std::byte> bytes_of(std::string& text) {
  return std::as_writable_bytes(std::span(text));
}

// Adds the checksums of the blocks that have arrived, while these are still in the processor's cache.
void sum_arrived_blocks(Frame& frame, size_t missing_bytes) {
  const std::span<const std::byte> payload = frame.payload.span();
  frame.checksums.reserve((payload.size() + kBlockSizeBytes - 1) / kBlockSizeBytes);
  for (size_t begin = frame.checksums.size() * kBlockSizeBytes; begin < payload.size(); begin += kBlockSizeBytes) {
    const size_t size = std::min<size_t>(kBlockSizeBytes, payload.size() - begin);
    if (begin + size + missing_bytes > payload.size()) return;
    frame.checksums.push_back(crc32c(payload.subspan(begin, size)));
  }
}
}  // namespace

Result<FrameHeader> FrameReader::take_header() {
  Result<FrameHeader> header = buffer_.take_header();
  ++frames_this_pass_;
  if (header) bytes_this_pass_ += header->frame_bytes();
  return header;
}

Task<void> FrameReader::wait_for_next_pass() {
  frames_this_pass_ = 0;
  bytes_this_pass_ = 0;
  // A timer instead of post(): the loop runs many posted functions before it polls its descriptors again.
  Promise<void> next_pass(executor_);
  ScopedTimer timer(clock_, clock_.now(), [&next_pass] { next_pass.set({}); });
  (void)co_await next_pass.future();
}

void FrameReader::count_received(size_t bytes) {
  received_bytes_ += bytes;
  if (on_received_) on_received_();
}

Task<Result<void>> FrameReader::receive_more() {
  Result<size_t> count = co_await stream_.read_some(buffer_.space());
  if (!count) {
    if (buffer_.size() != 0 && count.failed_with(ErrorCode::kUnavailable))
      co_return count.error().in("the stream ended inside a frame");
    co_return count.error();
  }
  buffer_.filled(*count);
  count_received(*count);
  co_return Result<void>();
}

Task<Result<FrameHeader>> FrameReader::receive_header() {
  while (!buffer_.has_header()) {
    Result<void> more = co_await receive_more();
    if (!more) co_return more.error();
  }
  co_return take_header();
}

Task<Result<std::string>> FrameReader::receive_message(FrameHeader header) {
  std::string message(header.message_bytes, '\0');
  std::span<std::byte> rest = bytes_of(message).subspan(buffer_.take(bytes_of(message)));
  if (!rest.empty()) {
    Result<void> read = co_await receive_all(rest);
    if (!read) co_return read.error();
  }
  Result<void> sound = check_message(header, message);
  if (!sound) co_return sound.error();
  co_return message;
}

// Most frames are in the buffer already, and need no further coroutine.
Task<Result<Frame>> FrameReader::receive_frame() {
  if (frames_this_pass_ >= kFramesPerPass || bytes_this_pass_ >= kBytesPerPass) co_await wait_for_next_pass();
  while (!buffer_.has_header()) {
    Result<void> more = co_await receive_more();
    if (!more) co_return more.error();
  }
  Result<FrameHeader> header = take_header();
  if (!header) co_return header.error();
  Frame frame{.header = *header,
              .message = std::string(header->message_bytes, '\0'),
              .payload = Buffer::allocate(header->payload_bytes)};
  Result<void> read;
  std::span<std::byte> rest = bytes_of(frame.message).subspan(buffer_.take(bytes_of(frame.message)));
  if (!rest.empty()) read = co_await receive_all(rest);
  if (!read) co_return read.error();
  rest = frame.payload.mutable_span().subspan(buffer_.take(frame.payload.mutable_span()));
  if (!rest.empty()) read = co_await receive_all(rest, sums_payloads_ ? &frame : nullptr);
  if (!read) co_return read.error();
  if (sums_payloads_) sum_arrived_blocks(frame, 0);
  Result<void> sound = check_message(*header, frame.message);
  if (!sound) co_return sound.error();
  co_return frame;
}

Task<Result<void>> FrameReader::receive_all(std::span<std::byte> out, Frame* frame) {
  while (!out.empty()) {
    Result<size_t> count = co_await stream_.read_some(out);
    if (!count) co_return count.error();
    count_received(*count);
    out = out.subspan(*count);
    if (frame != nullptr) sum_arrived_blocks(*frame, out.size());
  }
  co_return Result<void>();
}

}  // namespace cairn
