#include "fs/admin/activity/call_trace.h"

#include <utility>

#include "common/base/random.h"
#include "fs/admin/activity/activity.h"

namespace cairn {

Result<std::unique_ptr<CallTrace>> CallTrace::start(const std::string& path, TraceRequest filter) {
  Result<MountedDirectory> directory = MountedDirectory::open(path, nullptr);
  if (!directory) return directory.error();
  filter.reader = make_system_random()->next_id();
  auto trace = std::make_unique<CallTrace>(std::move(*directory), path, filter);
  Result<TraceReply> first = trace->ask();
  if (!first) return first.error();
  first->began = false;
  trace->first_ = std::move(*first);
  return trace;
}

CallTrace::CallTrace(MountedDirectory directory, std::string path, TraceRequest request)
    : directory_(std::move(directory)), path_(std::move(path)), request_(request) {}

CallTrace::~CallTrace() {
  request_.end = true;
  (void)directory_.trace(request_);  // otherwise the trace expires
}

Result<TraceReply> CallTrace::ask() {
  Result<TraceReply> reply = directory_.trace(request_);
  if (!reply) return reply;
  for (CallRecord& call : reply->calls)
    call.path = below_path(path_, call.path);
  return reply;
}

Result<TraceReply> CallTrace::next() {
  if (!first_) return ask();
  TraceReply first = std::move(*first_);
  first_.reset();
  return first;
}

}  // namespace cairn
