// StreamWriter writes one stream: it collects records in frames, and compresses them. The record that ends_stream()
// also sends everything.
//
// Event-loop thread only. Await stop() before destroying it.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "common/runtime/sync.h"
#include "common/runtime/task_group.h"
#include "common/runtime/world.h"
#include "fs/mirror/stream/pipe.h"
#include "fs/mirror/stream/records.h"

struct ZSTD_CCtx_s;

namespace cairn::mirror {

class StreamWriter final : public RecordSink {
 public:
  // `bytes_per_second` 0: no limit.
  StreamWriter(World& world, Pipe& pipe, uint64_t bytes_per_second = 0);

  // From now on, sends a frame every few seconds, so that the reader can tell a slow sender from a lost one.
  void keep_alive() { tasks_.spawn(send_regularly()); }
  // After an error of the pipe, all further calls return it.
  Task<Result<void>> put(Record record) override;
  Task<Result<void>> flush();
  Task<void> stop() { return tasks_.stop(); }

  const Result<void>& state() const { return state_; }
  uint64_t sent_bytes() const { return sent_bytes_; }

 private:
  Buffer next_frame();
  Task<Result<void>> send(Buffer bytes);
  Task<void> send_regularly();

  Pipe& pipe_;
  const uint64_t bytes_per_second_;
  std::unique_ptr<ZSTD_CCtx_s, size_t (*)(ZSTD_CCtx_s*)> compressor_;
  std::string records_;
  uint32_t checksum_ = 0;
  uint32_t uncompressed_frames_ = 0;  // so many are not compressed, because the last one was in vain
  uint64_t sent_bytes_ = 0;
  TimePoint next_send_{};
  bool ended_ = false;
  Result<void> state_;
  Mutex sending_;
  TaskGroup tasks_;
};

}  // namespace cairn::mirror
