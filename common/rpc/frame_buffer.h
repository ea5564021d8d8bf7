// FrameBuffer: received bytes that have not been used yet. One recv() reads many small frames, but only the beginning
// of a large payload. The rest is received directly into its final memory.
//
// Does no I/O: the owner reads into space(), and reports the number of bytes with filled(). Not thread-safe.
#pragma once

#include <algorithm>
#include <cstring>
#include <memory>
#include <span>
#include <utility>

#include "common/rpc/frame.h"

namespace cairn {

class FrameBuffer {
 public:
  static constexpr size_t kCapacityBytes = 64 * 1024;
  // The buffer starts small and grows when it gets full, because a master has thousands of connections, and most of
  // them receive only a few bytes at a time.
  static constexpr size_t kFirstCapacityBytes = 4 * 1024;
  // After a large payload, another one is likely. Its bytes in this buffer would have to be copied, so the next read is
  // limited to about a header and a message.
  static constexpr size_t kShortReadBytes = 4 * 1024;
  static constexpr uint32_t kLargePayloadBytes = 16 * 1024;

  FrameBuffer() : bytes_(std::make_unique_for_overwrite<std::byte[]>(kFirstCapacityBytes)) {}

  size_t size() const { return end_ - begin_; }
  bool has_header() const { return size() >= kFrameHeaderBytes; }

  // Memory for the next bytes. Empty only if the buffer is full, which is impossible while has_header() is false.
  std::span<std::byte> space() {
    if (begin_ == end_) begin_ = end_ = 0;
    if (was_full_ && capacity_ < kCapacityBytes) {
      grow();
    } else if (begin_ != 0 && capacity_ - end_ < kShortReadBytes) {
      std::memmove(bytes_.get(), bytes_.get() + begin_, size());
      end_ -= begin_;
      begin_ = 0;
    }
    size_t wanted = short_reads_ ? kShortReadBytes : capacity_;
    return {bytes_.get() + end_, std::min(wanted, capacity_ - end_)};
  }
  void filled(size_t count) {
    end_ += count;
    was_full_ = end_ == capacity_;
  }

  // Requires has_header().
  Result<FrameHeader> take_header() {
    std::span<const std::byte, kFrameHeaderBytes> header(bytes_.get() + begin_, kFrameHeaderBytes);
    begin_ += kFrameHeaderBytes;
    Result<FrameHeader> decoded = decode_header(header);
    if (!decoded) return decoded;
    short_reads_ = decoded->payload_bytes >= kLargePayloadBytes;
    if (decoded->frame_bytes() > kCapacityBytes) was_full_ = false;  // a larger buffer would not hold it either
    return decoded;
  }
  // Moves up to out.size() bytes to `out`, and returns their number.
  size_t take(std::span<std::byte> out) {
    size_t count = std::min(out.size(), size());
    if (count != 0) std::memcpy(out.data(), bytes_.get() + begin_, count);
    begin_ += count;
    return count;
  }
  size_t skip(size_t count) {
    count = std::min(count, size());
    begin_ += count;
    return count;
  }

 private:
  void grow() {
    size_t larger = std::min(4 * capacity_, kCapacityBytes);
    auto bytes = std::make_unique_for_overwrite<std::byte[]>(larger);
    std::memcpy(bytes.get(), bytes_.get() + begin_, size());
    end_ -= std::exchange(begin_, 0);
    bytes_ = std::move(bytes);
    capacity_ = larger;
    was_full_ = false;
  }

  std::unique_ptr<std::byte[]> bytes_;
  size_t capacity_ = kFirstCapacityBytes;
  bool was_full_ = false;
  size_t begin_ = 0;
  size_t end_ = 0;
  bool short_reads_ = false;
};

}  // namespace cairn
