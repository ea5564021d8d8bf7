// Journals: applies changes that sessions have made without asking and report later (docs/decisions/009-journals.md). A
// session has exclusive leases on everything that its journal changes, or has created it, so nothing is recalled.
// Accepts a journal also while one of these leases is being recalled, because the answer to the recall waits for the
// journal.
//
// Loop thread only.
#pragma once

#include <memory>
#include <vector>

#include "common/base/metrics.h"
#include "common/namespace/operations.h"
#include "common/proto/messages.h"
#include "master/chunks/chunks.h"
#include "master/core/core.h"
#include "master/sessions/removals.h"
#include "master/sessions/sessions.h"

namespace cairn {

class Journals {
 public:
  Journals(MasterCore& core, Sessions::Kept& kept, Sessions& sessions, Chunks& chunks, Removals& removals);

  // `request.op` must be a JournalOp. Waits until the session has reported its leases to this leader. kOverload: the
  // session has too many exclusive leases. kTooBig: nothing was applied; send fewer entries.
  Task<Result<MutationReply>> take(MutateRequest request, TimePoint deadline);

 private:
  using Objects = std::vector<Affected>;  // one per entry

  Task<Result<Objects>> find_objects(std::shared_ptr<const JournalOp> journal);
  // If the journal truncates a file, waits until its data is recovered. If it removes a name of a file, waits until the
  // leader knows which sessions have the file open.
  Task<Result<void>> wait_known(const Objects& objects, TimePoint deadline);
  // Gives the session the exclusive leases of what the journal creates, before others can see it.
  Result<void> claim(SessionId session, const Objects& objects);
  // Replaces entries that change something without the exclusive lease by operations that the machine refuses.
  void refuse(SessionId session, Objects& objects, JournalOp& journal);
  std::vector<Removals::Hold> open_and_remove(SessionId session, const Objects& objects, JournalOp& journal);
  // Removes leases on inodes that are gone for good, or were not created.
  void forget_gone(SessionId session, const Objects& objects, const MutationReply& reply);

  MasterCore& core_;
  LeaseTable& leases_;
  OpenFiles& open_files_;
  Footprints& footprints_;
  Unreported& unreported_;
  Recalls& recalls_;
  NameTurns& turns_;
  Writers& writers_;
  Sessions& sessions_;
  Chunks& chunks_;
  Removals& removals_;
  Counter& entries_;
  Counter& refused_;
};

}  // namespace cairn
