// FrameReader: the receiving side of a connection. Takes all frames that one recv() has read without waiting again. The
// rest of large messages and payloads is received directly into its final memory.
//
// Loop thread only. The Stream must outlive it. Only one task at a time may wait here.
#pragma once

#include <functional>
#include <span>
#include <string>

#include "common/base/buffer.h"
#include "common/rpc/frame.h"
#include "common/rpc/frame_buffer.h"
#include "common/runtime/task.h"
#include "common/runtime/transport.h"
#include "common/runtime/world.h"

namespace cairn {

class FrameReader {
 public:
  FrameReader(World& world, Stream& stream) : executor_(world.executor()), clock_(world.clock()), stream_(stream) {}
  // Continues on an I/O thread where `before` has stopped. Its frames have Frame::checksums.
  FrameReader(Executor& executor, Clock& clock, Stream& stream, FrameReader&& before)
      : executor_(executor),
        clock_(clock),
        stream_(stream),
        buffer_(std::move(before.buffer_)),
        received_bytes_(before.received_bytes_),
        sums_payloads_(true) {}

  // Returns kUnavailable at the end of the stream, and says in the context if this is inside a frame.
  Task<Result<Frame>> receive_frame();
  // The two parts of a hello, whose header must be checked before more memory is used.
  Task<Result<FrameHeader>> receive_header();
  Task<Result<std::string>> receive_message(FrameHeader header);

  // A connection that always has data never waits. After this many frames or bytes, its reader lets other tasks on the
  // event loop run.
  static constexpr uint32_t kFramesPerPass = 64;
  static constexpr uint64_t kBytesPerPass = 1024 * 1024;

  // Also counts incomplete frames: as long as it grows, the other side is alive.
  uint64_t received_bytes() const { return received_bytes_; }
  // Called after each read from the stream.
  void on_received(std::function<void()> callback) { on_received_ = std::move(callback); }

 private:
  Result<FrameHeader> take_header();
  Task<void> wait_for_next_pass();
  void count_received(size_t bytes);
  Task<Result<void>> receive_more();
  // `frame`: if `out` is the end of its payload, the blocks that arrive get their checksums.
  Task<Result<void>> receive_all(std::span<std::byte> out, Frame* frame = nullptr);

  Executor& executor_;
  Clock& clock_;
  Stream& stream_;
  FrameBuffer buffer_;
  uint32_t frames_this_pass_ = 0;
  uint64_t bytes_this_pass_ = 0;
  uint64_t received_bytes_ = 0;
  bool sums_payloads_ = false;
  std::function<void()> on_received_;
};

}  // namespace cairn
