// CallTrace receives the calls below a directory of a mount, for `cairn trace`. Blocking.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "fs/admin/trees/mounted_directory.h"

namespace cairn {

class CallTrace {
 public:
  // The mount queues calls from now on. `filter.reader` is ignored.
  static Result<std::unique_ptr<CallTrace>> start(const std::string& path, TraceRequest filter);
  CallTrace(MountedDirectory directory, std::string path, TraceRequest request);
  ~CallTrace();
  CallTrace(const CallTrace&) = delete;
  CallTrace& operator=(const CallTrace&) = delete;

  // The next calls. `began`: the mount has forgotten this trace, so an unknown number of calls is lost.
  Result<TraceReply> next();

 private:
  Result<TraceReply> ask();

  MountedDirectory directory_;
  std::string path_;
  TraceRequest request_;
  std::optional<TraceReply> first_;
};

}  // namespace cairn
