// FrameThread runs one connection on an I/O thread: its system calls, its encryption, and the checksums of the payloads
// that it receives. The event loop exchanges whole frames with it.
//
// Loop thread only. Closing the connection's original Stream ends all calls.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>

#include "common/base/buffer.h"
#include "common/rpc/frame_reader.h"
#include "common/rpc/frame_writer.h"
#include "common/runtime/thread_queue.h"
#include "common/runtime/transport.h"

namespace cairn {

class FrameThread {
 public:
  // Takes over from `in`, which must not be used again, and sends what `out` writes from now on. No task may be waiting
  // in `in`. Null: the connection stays on the loop, as in the simulator.
  static std::unique_ptr<FrameThread> take_over(Executor& loop, Stream& stream, FrameReader& in, FrameWriter& out);
  FrameThread(Executor& loop, MovedStream moved, FrameReader& in);
  ~FrameThread();
  FrameThread(const FrameThread&) = delete;
  FrameThread& operator=(const FrameThread&) = delete;

  // As in FrameReader, but the callback runs at most every 50 ms.
  Task<Result<Frame>> receive_frame();
  uint64_t received_bytes() const { return progress_->received_bytes; }
  void on_received(std::function<void()> callback) { progress_->on_received = std::move(callback); }

 private:
  struct Progress {
    std::atomic<uint64_t> received_bytes = 0;
    std::function<void()> on_received;  // only for the loop
  };
  class OnThread;

  // A FrameWriter::Sink.
  Task<Result<void>> send(Payload bytes);

  Executor& thread_;
  // Shared with the thread:
  std::shared_ptr<ThreadQueue<Result<Frame>>> received_;
  std::shared_ptr<ThreadQueue<Payload>> sent_;
  std::shared_ptr<Progress> progress_ = std::make_shared<Progress>();
  std::unique_ptr<OnThread> on_thread_;  // only the thread uses and destroys it
};

}  // namespace cairn
