// FrameWriter: the sending side of a connection. Frames that are pushed during a write, or in one pass of the event
// loop, are sent with one write. Payloads are not copied.
//
// Loop thread only. The Stream must outlive it. run() must be called once, and must end before this is destroyed.
#pragma once

#include <coroutine>
#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "common/base/buffer.h"
#include "common/rpc/frame.h"
#include "common/runtime/executor.h"
#include "common/runtime/task.h"
#include "common/runtime/transport.h"

namespace cairn {

class FrameWriter {
 public:
  FrameWriter(Executor& executor, Stream& stream);
  FrameWriter(const FrameWriter&) = delete;
  FrameWriter& operator=(const FrameWriter&) = delete;

  // Sets the lengths and the checksum in the header. Does nothing after close() or finish().
  void push(FrameHeader header, std::string message, Payload payload = {});

  // Writes until close() is called, or all frames that were pushed before finish() are written, or the stream fails.
  // Returns the stream's error.
  Task<Result<void>> run();
  void finish();
  void close();

  // The total number of bytes pushed, and written to the stream. A frame is written when written_bytes() reaches the
  // value that pushed_bytes() had after its push(). The difference is the queued memory.
  uint64_t pushed_bytes() const { return pushed_bytes_; }
  uint64_t written_bytes() const { return written_bytes_; }
  uint64_t queued_bytes() const { return pushed_bytes_ - written_bytes_; }
  // Passes all further bytes to `sink` instead of the stream. For an empty payload, it must wait until the earlier ones
  // are sent. Call this only while is_writing() is false.
  using Sink = std::function<Task<Result<void>>(Payload)>;
  void redirect(Sink sink) { sink_ = std::move(sink); }
  bool is_writing() const { return !writing_.pieces.empty(); }

  // Called after each write.
  void on_written(std::function<void()> callback) { on_written_ = std::move(callback); }

 private:
  struct Piece {
    size_t staged_begin = 0;  // in Batch::staged, if `payload` and `message` are empty
    size_t size = 0;
    Buffer payload;
    std::string message;
  };
  struct Batch {
    std::string staged;  // headers and small messages
    std::vector<Piece> pieces;
    void add_staged(std::string_view bytes);
    void clear();
  };
  // The coroutine that waits for something to write. Shared with the posted function that wakes it, which may run after
  // the writer is destroyed.
  struct Sleeper {
    std::coroutine_handle<> waiter;
  };
  struct Sleep;
  void wake();
  Task<Result<void>> write_batch();
  Task<Result<void>> write_spans(size_t first_piece);

  Executor& executor_;
  Stream& stream_;
  Sink sink_;
  Batch gathering_;
  Batch writing_;
  std::vector<std::span<const std::byte>> spans_;  // of the current write
  uint64_t pushed_bytes_ = 0;
  uint64_t written_bytes_ = 0;
  std::function<void()> on_written_;
  std::shared_ptr<Sleeper> sleeper_;
  bool woken_ = false;  // a wake-up was posted
  bool finishing_ = false;
  bool closed_ = false;
};

}  // namespace cairn
