// Jobs knows the process groups that change something on this mount, and which of them are *fenced*: they have lost a
// lock, data or a change, and may change nothing more (docs/decisions/076-jobs.md). A fence ends with the group's last
// process.
//
// Event-loop thread only.
#pragma once

#include <cstdint>
#include <memory>

#include <boost/unordered/unordered_flat_map.hpp>

#include "fs/client/author.h"
#include "fs/client/file_system.h"
#include "fs/client/state/state_memory.h"

namespace cairn {

class Jobs {
 public:
  // Takes over the fences of the mount's previous process.
  explicit Jobs(StateMemory& memory);
  // Without a source, no call has a job.
  void set_source(const std::weak_ptr<JobSource>& source) { source_ = source; }

  // The job that waits for this request.
  JobId of_request(RequestId request);
  // The job that has this number now.
  JobId of_group(uint32_t group);

  bool is_fenced(JobId job) const;
  // Returns false if the job was fenced before, has ended, or is not a process group.
  bool fence(JobId job);
  // Forgets the jobs that have ended. Call it regularly, because Linux reuses their numbers.
  void expire();

 private:
  struct Job {
    JobId id = kNoJob;
    bool is_fenced = false;
    Record record = {};  // KeptFence
  };

  StateMemory& memory_;
  std::weak_ptr<JobSource> source_;
  boost::unordered_flat_map<uint32_t, Job> by_group_;
};

}  // namespace cairn
