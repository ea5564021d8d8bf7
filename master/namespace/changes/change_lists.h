// The life of a list of changes: it begins, grows, loses its oldest records, and ends. No reader is known here, so no
// reader can keep a record (docs/decisions/062-change-lists.md).
#pragma once

#include <cstdint>
#include <string>

#include "master/namespace/changes/change_record.h"
#include "master/namespace/transaction.h"

namespace cairn {

// Begins a list, or changes its rule. A list that was off gets a gap.
void turn_list_on(Transaction& tx, InodeId directory, ChangeList::Rule rule);
// The records stay until they expire. Does nothing unless the directory has a list that is on.
void turn_list_off(Transaction& tx, InodeId directory);

// Sets the record's times, and deletes the oldest records that it displaces. The list must exist.
void append_record(Transaction& tx, InodeId directory, ChangeRecord record);
void append_gap(Transaction& tx, InodeId directory, std::string reason);
// For changes that no operation describes: adds a gap to each list that is on.
void append_gaps(Transaction& tx, const std::string& reason);
// After a recovery, the lists have no records, and all earlier positions are void. `unique` differs for each recovery.
void restart_lists(Transaction& tx, uint64_t unique);

bool has_expired_records(const RecordReader& records, uint64_t log_time_ms);
// Deletes up to `budget` records that are too old, or exceed a lowered size.
void expire_records(Transaction& tx, uint32_t budget);

}  // namespace cairn
