// Finds the list of changes for a request, and the position in it. Blocks, but holds the machine's lock only for single
// records, so that apply() never waits long.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "master/namespace/changes/change_record.h"
#include "master/namespace/machine.h"

namespace cairn {

inline constexpr char kExpiredReason[] = "the list no longer has these changes: 'cairn changes get' shows its limits";

struct ReadStart {
  std::vector<InodeId> above;  // the request's directory, and then its ancestors, unless it was removed
  InodeId top;                 // the list's directory
  ChangeList list;
  ChangePosition position;
  std::string gap;           // not empty: changes before `position` are missing, for this reason
  std::optional<Error> end;  // the list will get no further changes of the directory
};
Result<ReadStart> find_start(const Machine& machine, const ReadChangesRequest& request);

// kNotFound: it has expired. kCorrupt: it cannot be decoded. `bytes` grows by its size.
Result<ChangeRecord> read_change_record(const Machine& machine, InodeId top, uint64_t number, size_t& bytes);

}  // namespace cairn
