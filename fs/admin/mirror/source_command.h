// SourceCommand runs the command of `cairn mirror pull --from`, and talks to it through its standard input and output.
//
// Event-loop thread only. Await close() before destroying it.
#pragma once

#include <memory>
#include <string>
#include <sys/types.h>

#include "common/runtime/owned_file.h"
#include "fs/admin/mirror/descriptor_pipe.h"
#include "fs/mirror/service/pull.h"

namespace cairn {

class SourceCommand final : public mirror::SourceLink {
 public:
  // `command` is for /bin/sh.
  static Result<std::unique_ptr<mirror::SourceLink>> start(World& world, const std::string& command,
                                                           TaskGroup& stopper);
  struct Process {
    std::string command;
    pid_t pid = 0;
    OwnedFile to_input, from_output, from_errors;
  };
  SourceCommand(World& world, Process process, TaskGroup& stopper);

  Task<Result<Buffer>> read(size_t size) override { return pipe_.read(size); }
  Task<Result<void>> write(Buffer bytes) override { return pipe_.write(std::move(bytes)); }
  // Returns the command, and the last line of its standard error, or else its exit status.
  Task<std::string> close() override;

 private:
  Process process_;
  DescriptorPipe pipe_;
  TaskGroup waits_;
};

}  // namespace cairn
