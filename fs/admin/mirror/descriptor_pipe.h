// DescriptorPipe reads and writes a mirror's streams on file descriptors of any kind, in threads.
//
// Event-loop thread only. The descriptors and `stopper` must outlive it.
#pragma once

#include <memory>
#include <span>
#include <string>
#include <sys/types.h>

#include "common/runtime/blocking_pool.h"
#include "common/runtime/task_group.h"
#include "common/runtime/world.h"
#include "fs/mirror/stream/pipe.h"

namespace cairn {

class DescriptorPipe final : public mirror::Pipe {
 public:
  struct Descriptors {
    int input = -1;
    int output = -1;  // if it blocks, a write ignores `patience` and the stopper
    int errors = -1;  // reads also empty it, for last_errors()
  };
  // A call fails with kTimeout if no byte has moved for `patience`; zero: never. With kCancelled if `stopper` stops.
  DescriptorPipe(World& world, Descriptors descriptors, Duration patience, TaskGroup& stopper);

  Task<Result<Buffer>> read(size_t size) override;
  Task<Result<void>> write(Buffer bytes) override;
  // The end of what `errors` has delivered. Call it while no read runs.
  std::string last_errors();

 private:
  // `step` moves bytes from `done` on, and returns the new number.
  template <class Step>
  Task<Result<size_t>> repeat(BlockingPool& pool, size_t size, Step step);
  Result<size_t> read_some(Buffer bytes, size_t done);
  ssize_t read_input(std::span<std::byte> into);
  Result<size_t> write_some(const Buffer& bytes, size_t done) const;
  void read_errors();

  Descriptors descriptors_;  // `errors` belongs to the reading thread
  const Duration patience_;
  TaskGroup& stopper_;
  std::string errors_;
  Buffer block_;   // empty unless the input may deliver only whole blocks
  Buffer unread_;  // the rest of the last block
  bool input_ended_ = false;
  std::unique_ptr<BlockingPool> reader_;
  std::unique_ptr<BlockingPool> writer_;
};

}  // namespace cairn
