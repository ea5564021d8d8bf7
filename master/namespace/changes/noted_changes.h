// Which changes an operation adds to the lists of changes.
#pragma once

#include "common/proto/messages.h"
#include "master/namespace/changes/change_batch.h"

namespace cairn {

// Call this just before the operation.
void note_before_operation(ChangeBatch& batch, const MetaOp& op);
// Call this just after the operation has succeeded. A JournalOp adds nothing: its entries are noted one by one.
void note_operation(ChangeBatch& batch, const MetaOp& op, const MutationReply& reply, const Origin& origin);
// The masters have added data that a dead writer had left.
void note_recovered_data(Transaction& tx, InodeId file);

}  // namespace cairn
