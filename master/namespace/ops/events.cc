// The last events of the cluster. The state machine only stores them; master/events/ writes and reads them.
#include "master/namespace/ops/ops.h"

namespace cairn {

Reply apply_command(Transaction& tx, const NoteEvents& note) {
  uint64_t number = note.first;
  for (const std::string& record : note.records)
    tx.put(keys::event(tx.context().term, number++), record);
  const std::string prefix = keys::prefix(keys::Kind::kEvent);
  const std::vector<std::string> oldest_first = tx.keys_from(prefix, prefix);
  for (size_t i = 0; i + kEventsMax < oldest_first.size(); ++i)
    tx.erase(oldest_first[i]);
  tx.counters().needs_level_11 = true;
  return ReplyBody{EmptyReply{}};
}

}  // namespace cairn
