// WriterShared: the parts of the mount that the writers of all files use.
#pragma once

#include <functional>

#include "common/proto/messages.h"
#include "common/runtime/sync.h"
#include "common/runtime/world.h"
#include "fs/client/cache/range_cache.h"
#include "fs/client/data/server_pool.h"
#include "fs/client/master/grant_pool.h"
#include "fs/client/master/journal.h"
#include "fs/client/master/lease_keeper.h"
#include "fs/client/master/master_link.h"
#include "fs/client/master/space_shares.h"
#include "fs/client/state/effects.h"
#include "fs/client/write/write_brake.h"
#include "fs/client/write/write_threads.h"

namespace cairn {

struct WriterShared {
  World& world;
  MasterLink& master;
  ServerPool& servers;
  GrantPool& grants;
  SpaceShares& shares;
  LeaseKeeper& leases;
  Journal& journal;
  Semaphore& memory;  // bytes that are not yet durable
  Semaphore& kept_memory;  // bytes that no commit has reported yet (KeptWrites)
  uint64_t kept_bytes_max;
  bool keeps_writes;  // for the mount's next process, or to save them
  Effects& effects;
  RangeCache& ranges;
  Patience& patience;
  // Called with attributes from a commit or a lease, which update the Inode if they are the newest. `ours`: only this
  // mount's writes have changed the content.
  std::function<void(const Attributes&, const Lease&, bool ours)> learned;
  // Called after a write error: written data may be lost, but still be in the kernel's pages.
  std::function<void(InodeId)> gave_up;
  // Called if the data is not kept for another attempt.
  enum class Lost : uint8_t { kWrites, kPages };  // kPages: only dirty pages that the writer has not accepted
  std::function<void(InodeId, Lost)> lost;
  // Called before uncommitted data is dropped, if it may still be saved elsewhere.
  std::function<void(InodeId)> withhold;
  WriteBrake brake{world};
  TimePoint write_back_due{};  // for WriteBack
  // Until then, recalls do not wait for space, because one has just done so in vain. So `rm -r` waits only once.
  TimePoint recalls_give_up_until{};
  uint64_t syncs_without_space = 0;  // since the Client has last looked
  WriteThreads threads{world};

  Deadline deadline(RequestId request = 0) const { return patience.deadline(request); }
};

}  // namespace cairn
