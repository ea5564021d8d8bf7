// StreamReader reads the records of one stream, and no byte beyond it. The stream is untrusted: the reader returns a
// record only if its frame is intact, and RecordOrder accepts it.
//
// Event-loop thread only.
#pragma once

#include <cstdint>
#include <optional>

#include "fs/mirror/stream/pipe.h"
#include "fs/mirror/stream/record_order.h"
#include "fs/mirror/stream/records.h"

namespace cairn::mirror {

class StreamReader {
 public:
  explicit StreamReader(Pipe& pipe) : pipe_(pipe) {}

  // Reads the signature. False: the input has ended before its first byte.
  Task<Result<bool>> open();
  // Do not call it after an error, or after the record that ends_stream(). kCorrupt: the stream is cut or damaged.
  Task<Result<Record>> next();
  uint64_t read_bytes() const { return read_bytes_; }

 private:
  Task<Result<Buffer>> read_exactly(size_t size);
  Task<Result<void>> read_frame();

  Pipe& pipe_;
  RecordOrder order_;
  Buffer records_;  // the rest of the frame
  uint32_t checksum_ = 0;
  uint64_t read_bytes_ = 0;
};

}  // namespace cairn::mirror
