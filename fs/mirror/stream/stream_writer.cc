#include "fs/mirror/stream/stream_writer.h"

#include <algorithm>
#include <cstring>
#include <utility>
#include <zstd.h>

#include "common/base/bytes.h"
#include "common/base/crc32c.h"
#include "fs/mirror/stream/frames.h"

namespace cairn::mirror {

namespace {
constexpr size_t kFullFrameBytes = kMiB;  // with one more record, it stays below kFrameBytesMax
constexpr int kCompressionLevel = 1;
constexpr uint32_t kFramesWithoutCompression = 7;
constexpr Duration kSignOfLife = std::chrono::seconds(5);
constexpr uint64_t kSlicesPerSecond = 20;
constexpr Duration kRateCredit = 250ms;  // a sender that was late may catch up for so long
}  // namespace

StreamWriter::StreamWriter(World& world, Pipe& pipe, uint64_t bytes_per_second)
    : pipe_(pipe),
      bytes_per_second_(bytes_per_second),
      compressor_(ZSTD_createCCtx(), ZSTD_freeCCtx),
      sending_(world.executor()),
      tasks_(world.executor(), world.clock()) {}

Task<Result<void>> StreamWriter::put(Record record) {
  if (!state_) co_return state_;
  append_record(records_, record);
  ended_ = ends_stream(record);
  if (records_.size() < kFullFrameBytes && !ended_ && !std::holds_alternative<Checkpoint>(record)) co_return state_;
  Result<void> sent = co_await flush();
  co_return sent;
}

Task<Result<void>> StreamWriter::flush() {
  const Semaphore::Permit turn = co_await sending_.lock();
  if (ended_ && records_.empty()) co_return state_;
  if (state_ && sent_bytes_ == 0) state_ = co_await send(Buffer::copy_of(kStreamSignature));
  if (state_) state_ = co_await send(next_frame());
  co_return state_;
}

Buffer StreamWriter::next_frame() {
  Buffer frame = Buffer::allocate(kFrameHeadBytes + records_.size());
  std::byte* const body = frame.mutable_span().data() + kFrameHeadBytes;
  size_t stored = records_.size();
  if (uncompressed_frames_ > 0) {
    --uncompressed_frames_;
  } else if (compressor_) {
    const size_t worthwhile = records_.size() - (records_.size() + 31) / 32;
    const size_t size =
        ZSTD_compressCCtx(compressor_.get(), body, worthwhile, records_.data(), records_.size(), kCompressionLevel);
    if (ZSTD_isError(size) == 0) stored = size;
    if (ZSTD_isError(size) != 0 && records_.size() >= kFullFrameBytes) uncompressed_frames_ = kFramesWithoutCompression;
  }
  if (stored == records_.size()) std::memcpy(body, records_.data(), stored);
  ByteWriter head;
  head.u32(static_cast<uint32_t>(stored));
  head.u32(static_cast<uint32_t>(records_.size()));
  checksum_ = crc32c(std::span(body, stored), crc32c(head.str(), checksum_));
  head.u32(checksum_);
  std::memcpy(frame.mutable_span().data(), head.str().data(), kFrameHeadBytes);
  records_.clear();
  return frame.slice(0, kFrameHeadBytes + stored);
}

Task<Result<void>> StreamWriter::send(Buffer bytes) {
  const uint64_t slice = bytes_per_second_ == 0 ? bytes.size() : bytes_per_second_ / kSlicesPerSecond + 1;
  Result<void> done;
  for (size_t at = 0; done && at < bytes.size(); at += slice) {
    const size_t size = std::min<size_t>(slice, bytes.size() - at);
    if (bytes_per_second_ != 0) {
      const TimePoint now = tasks_.clock().now();
      next_send_ = (sent_bytes_ == 0 ? now : std::max(next_send_, now - kRateCredit));
      if (next_send_ > now) done = co_await tasks_.sleep_until(next_send_);
      next_send_ += Duration(size * 1'000'000'000 / bytes_per_second_);
    }
    if (done) done = co_await pipe_.write(bytes.slice(at, size));
    sent_bytes_ += size;
  }
  co_return done;
}

Task<void> StreamWriter::send_regularly() {
  for (;;) {
    const Result<void> slept = co_await tasks_.sleep_for(kSignOfLife);
    if (!slept) co_return;
    if (sending_.free() > 0) (void)co_await flush();  // put() reports the error
  }
}

}  // namespace cairn::mirror
