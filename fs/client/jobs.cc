#include "fs/client/jobs.h"

#include <optional>
#include <utility>

namespace cairn {

Jobs::Jobs(StateMemory& memory) : memory_(memory) {
  for (auto& found : memory.take<KeptFence>()) {
    const auto group = static_cast<uint32_t>(found.value.group);
    (void)of_group(group);
    by_group_[group].is_fenced = true;
    by_group_[group].record = std::move(found.record);
  }
}

JobId Jobs::of_request(RequestId request) {
  const std::shared_ptr<JobSource> source = request != 0 ? source_.lock() : nullptr;
  if (!source) return kNoJob;
  const std::optional<uint32_t> group = source->group_of(request);
  return group ? of_group(*group) : kHiddenJob;
}

JobId Jobs::of_group(uint32_t group) {
  if (!is_group(group)) return group;
  Job& job = by_group_[group];
  if (job.id == kNoJob) job.id = memory_.next_serial() << 32 | group;
  return job.id;
}

bool Jobs::is_fenced(JobId job) const {
  const auto found = by_group_.find(group_of(job));
  return found != by_group_.end() && found->second.id == job && found->second.is_fenced;
}

bool Jobs::fence(JobId job) {
  const auto found = by_group_.find(group_of(job));
  if (found == by_group_.end() || found->second.id != job || std::exchange(found->second.is_fenced, true)) return false;
  memory_.require_reader(kStateFormatOfLosses);
  memory_.put(found->second.record, KeptFence{.group = group_of(job)});
  return true;
}

void Jobs::expire() {
  if (const std::shared_ptr<JobSource> source = source_.lock())
    erase_if(by_group_, [&](const auto& job) { return !source->has_processes(job.first); });
}

}  // namespace cairn
