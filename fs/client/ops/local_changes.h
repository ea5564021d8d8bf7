// Changes of names and attributes that this mount makes without asking, because it holds everything that they touch
// exclusively (Lease::exclusive). They are answered immediately, with the result that the masters will compute
// (common/namespace), and reported in order (Journal).
#pragma once

#include <cstdint>
#include <optional>

#include "fs/client/client.h"

namespace cairn::ops {

struct LocalResult {
  MutationReply reply;  // like the masters' reply
  uint64_t place = 0;   // position in the journal; 0: nothing has changed
  bool synced = false;  // a program had synced the inode that has a new name: wait until that is on disk, too
};

// Makes the change, and adds to `op` what it needs in a journal. No value: the masters must be asked.
std::optional<LocalResult> change_locally(Client& client, MetaOp& op, RequestId request, JobId job);
// Whether the operation only sets the size of a file that this mount may write without asking the masters.
bool may_extend_locally(Client& client, const SetAttributesOp& op);

}  // namespace cairn::ops
