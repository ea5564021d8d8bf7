// ExportControl changes the rules for what clients may do where (`cairn export`). Sessions that lose rights can first
// write back, and later forget what they have cached.
//
// Loop thread only.
#pragma once

#include <memory>
#include <optional>
#include <vector>

#include "common/proto/messages.h"
#include "common/runtime/sync.h"
#include "master/core/core.h"
#include "master/leases/lease_table.h"
#include "master/sessions/recalls.h"
#include "master/sessions/sessions.h"

namespace cairn {

class ExportControl {
 public:
  ExportControl(MasterCore& core, Sessions::Kept& kept, Sessions& sessions)
      : core_(core), leases_(kept.leases), open_files_(kept.open_files), recalls_(kept.recalls), sessions_(sessions) {}

  // Without a client in the rule, only returns the rules.
  Task<Result<SetExportReply>> set_export(SetExportRequest request);
  // A directory returns from the trash as a new inode. Moves its rules there, if it has its last path or theirs.
  // Repeatable.
  Task<Result<void>> follow_restored(InodeId removed, InodeId restored);

 private:
  // Finds the directory at ExportRule::path, and changes the path to the form "/a/b". Follows no symlinks, because they
  // may lead anywhere. `reports_until`: waits for mounts to report the names that they have just changed on the path.
  // follow_restored() must not, because its mount may be waiting for the reply.
  Task<Result<void>> find_directory(ExportRule& rule, std::optional<TimePoint> reports_until);
  // The sessions that a change of the export rules affects.
  struct Concerned {
    std::vector<Recalls::Holding> less, more;  // sessions that lose rights, and others
    std::vector<SessionId> other_name;         // sessions that then act as another user
  };
  enum class Listed : uint8_t { kLeased, kExclusive, kOpen };  // which of their inodes
  Task<Concerned> concerned(std::shared_ptr<const ExportRules> before, std::shared_ptr<const ExportRules> after,
                            Listed listed);
  // Lets the sessions that lose rights write back. They begin no further writes while the result exists.
  Task<std::vector<LeaseTable::Withholding>> write_back(std::shared_ptr<const ExportRules> before,
                                                        std::shared_ptr<const ExportRules> after);

  MasterCore& core_;
  LeaseTable& leases_;
  const OpenFiles& open_files_;
  Recalls& recalls_;
  Sessions& sessions_;
  // One change at a time: two can together take rights that neither takes alone.
  Semaphore turns_{core_.world().executor(), 1};
};

}  // namespace cairn
