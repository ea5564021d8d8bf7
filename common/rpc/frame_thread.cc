#include "common/rpc/frame_thread.h"

#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "common/base/units.h"
#include "common/runtime/task_group.h"

namespace cairn {

namespace {
// In each direction: enough that the thread need not wait for the loop between two large frames.
constexpr uint64_t kQueuedBytesMax = 4 * kMiB;
constexpr uint64_t kQueuedFrameBytes = 256;  // the memory of an empty frame
constexpr Duration kProgressPeriod = std::chrono::milliseconds(50);
}  // namespace

class FrameThread::OnThread {
 public:
  OnThread(Executor& loop, MovedStream moved, FrameReader& in, const FrameThread& queues)
      : loop_(loop),
        stream_(std::move(moved.stream)),
        in_(*moved.executor, *moved.clock, *stream_, std::move(in)),
        received_(queues.received_),
        sent_(queues.sent_),
        progress_(queues.progress_),
        tasks_(*moved.executor, *moved.clock) {
    progress_->received_bytes = in_.received_bytes();
    in_.on_received([this] { note_received(); });
  }

  void start() {
    tasks_.spawn(receive_all());
    tasks_.spawn(send_all());
  }

 private:
  Task<void> receive_all() {
    for (bool more = true; more;) {
      Result<Frame> frame = co_await in_.receive_frame();
      const bool intact = frame.has_value();
      const uint64_t bytes = intact ? kQueuedFrameBytes + frame->message.size() + frame->payload.memory_bytes() : 0;
      more = co_await received_->push(std::move(frame), bytes);
      more = more && intact;
    }
    received_->close();
  }

  Task<void> send_all() {
    std::vector<std::span<const std::byte>> pieces;
    for (Result<void> written; written;) {
      const std::optional<Payload> bytes = co_await sent_->pop();
      if (!bytes) break;
      pieces.clear();
      for (const Buffer& piece : *bytes)
        pieces.push_back(piece.span());
      written = co_await stream_->write(pieces);
    }
    sent_->close();
  }

  void note_received() {
    progress_->received_bytes = in_.received_bytes();
    const TimePoint now = tasks_.clock().now();
    if (now < next_notice_) return;
    next_notice_ = now + kProgressPeriod;
    loop_.post([progress = progress_] {
      if (progress->on_received) progress->on_received();
    });
  }

  Executor& loop_;
  std::unique_ptr<Stream> stream_;
  FrameReader in_;
  std::shared_ptr<ThreadQueue<Result<Frame>>> received_;
  std::shared_ptr<ThreadQueue<Payload>> sent_;
  std::shared_ptr<Progress> progress_;
  TimePoint next_notice_{};
  TaskGroup tasks_;  // its tasks only wait for the stream and the queues, so they may be destroyed
};

std::unique_ptr<FrameThread> FrameThread::take_over(Executor& loop, Stream& stream, FrameReader& in, FrameWriter& out) {
  MovedStream moved = out.is_writing() ? MovedStream() : stream.move_to_thread();
  if (!moved.stream) return nullptr;
  auto thread = std::make_unique<FrameThread>(loop, std::move(moved), in);
  out.redirect([raw = thread.get()](Payload bytes) { return raw->send(std::move(bytes)); });
  return thread;
}

FrameThread::FrameThread(Executor& loop, MovedStream moved, FrameReader& in)
    : thread_(*moved.executor),
      received_(std::make_shared<ThreadQueue<Result<Frame>>>(thread_, loop, kQueuedBytesMax)),
      sent_(std::make_shared<ThreadQueue<Payload>>(loop, thread_, kQueuedBytesMax)),
      on_thread_(std::make_unique<OnThread>(loop, std::move(moved), in, *this)) {
  thread_.post([raw = on_thread_.get()] { raw->start(); });
}

FrameThread::~FrameThread() {
  progress_->on_received = nullptr;
  thread_.post([ended = std::move(on_thread_)]() mutable { ended.reset(); });
}

Task<Result<Frame>> FrameThread::receive_frame() {
  std::optional<Result<Frame>> frame = co_await received_->pop();
  if (!frame) co_return Error(ErrorCode::kUnavailable, "the connection has ended");
  co_return std::move(*frame);
}

// An item that fills the queue returns only when the thread has sent everything before it.
Task<Result<void>> FrameThread::send(Payload bytes) {
  const uint64_t size = bytes.empty() ? kQueuedBytesMax : payload_size(bytes) + kBlockSizeBytes;
  const bool open = co_await sent_->push(std::move(bytes), size);
  if (!open) co_return Error(ErrorCode::kUnavailable, "the connection broke while sending");
  co_return Result<void>();
}

}  // namespace cairn
