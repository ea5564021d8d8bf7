#include "master/changes/read_start.h"

#include <algorithm>
#include <utility>

#include "common/namespace/snapshot_inodes.h"
#include "master/namespace/trees/snapshot_view.h"

namespace cairn {
namespace {

constexpr char kOtherListReason[] =
    "the position belongs to another list: the list was replaced, the directory was moved, or the metadata recovered";
// A clock that was set back can put so many records between a snapshot's time and its record.
constexpr uint64_t kSnapshotSearchMax = 100'000;

struct WantedSnapshot {
  InodeId directory;
  int64_t created = 0;
};

// The start, as far as the records in memory determine it.
struct Located {
  ReadStart start;
  std::optional<WantedSnapshot> snapshot;
  std::optional<int64_t> off_since;  // the reader has finished a list that was turned off then
};

Error no_list(bool directory_exists) {
  if (!directory_exists) return {ErrorCode::kStale, "the directory was removed"};
  return {ErrorCode::kNotFound, "no list records the changes here: root can begin one with 'cairn changes on DIR'"};
}

// The innermost list that is on and goes back far enough, or else the best other one. 0: none.
InodeId best_list(const RecordReader& records, const std::vector<InodeId>& above, int64_t since) {
  InodeId best;
  std::pair<bool, int64_t> best_rank;
  for (const InodeId directory : above) {
    const ChangeList* list = records.change_lists.find(directory);
    if (list == nullptr) continue;
    const std::pair rank(!list->on, std::max(list->complete_since, since));
    if (best && rank >= best_rank) continue;
    best = directory;
    best_rank = rank;
  }
  return best;
}

// A reader finishes its list, even if its directory has left the list's tree.
InodeId list_with_id(const RecordReader& records, const std::vector<InodeId>& above, uint64_t id) {
  for (const InodeId directory : above) {
    if (const ChangeList* list = records.change_lists.find(directory); list != nullptr && list->id == id)
      return directory;
  }
  InodeId found;
  records.change_lists.each([&](InodeId directory, const ChangeList& list) {
    if (list.id == id) found = directory;
  });
  return found;
}

bool is_recording(const RecordReader& records, const std::vector<InodeId>& above, InodeId top) {
  return top && records.change_lists.find(top)->on && std::ranges::count(above, top) > 0;
}

Result<WantedSnapshot> snapshot_above(const RecordReader& records, const std::vector<InodeId>& above,
                                      const std::string& name) {
  for (const InodeId directory : above) {
    if (const SnapshotRecord* snapshot = find_snapshot(records, directory, name))
      return WantedSnapshot{directory, snapshot->created};
  }
  return Error(ErrorCode::kInvalid, "neither this directory nor one above it has a snapshot with this name");
}

Result<Located> locate(const RecordReader& records, const ReadChangesRequest& request) {
  if (in_snapshot(request.directory)) return Error(ErrorCode::kInvalid, "a snapshot never changes");
  Located found;
  ReadStart& start = found.start;
  const std::optional<InodeRecord> directory = records.inode(request.directory);
  const bool exists = directory && directory->attributes.nlink > 0;
  if (exists && directory->attributes.type != FileType::kDirectory) return ErrorCode::kNotDirectory;
  records.each_above(request.directory, [&](InodeId above) {
    start.above.push_back(above);
    return exists;
  });
  const bool continues = request.after.list != 0;
  if (!continues && !request.snapshot.empty()) {
    const Result<WantedSnapshot> snapshot = snapshot_above(records, start.above, request.snapshot);
    if (!snapshot) return snapshot.error();
    found.snapshot = *snapshot;
  }
  const int64_t since = found.snapshot ? found.snapshot->created : request.since.value_or(INT64_MAX);
  const InodeId best = best_list(records, start.above, since);
  const InodeId own = continues ? list_with_id(records, start.above, request.after.list) : InodeId();
  const bool has_rest = own && !request.has_read_rest && request.after.record < records.change_lists.find(own)->next;
  start.top = has_rest || is_recording(records, start.above, own) ? own : best;
  if (!start.top) return no_list(exists);
  if (own && own != start.top && !records.change_lists.find(own)->on)
    found.off_since = records.change_lists.find(own)->last_time;
  start.list = *records.change_lists.find(start.top);
  if (!is_recording(records, start.above, start.top)) start.end = no_list(exists);
  if (start.end && continues && !has_rest) return *start.end;
  return found;
}

Result<std::string> raw_record(const Machine& machine, InodeId top, uint64_t number) {
  return machine.read(ReadMode::kMayBlock, [&](const RecordReader& records) -> Result<std::string> {
    std::optional<std::string> value = records.raw(keys::change(top, number));
    if (!value) return ErrorCode::kNotFound;
    return std::move(*value);
  });
}

// A record that has just expired counts as a later one, so that the reader meets the gap.
Result<uint64_t> first_record_since(const Machine& machine, const ReadStart& start, int64_t since) {
  uint64_t low = start.list.first;
  uint64_t high = start.list.next;
  while (low < high) {
    const uint64_t middle = low + (high - low) / 2;
    const Result<std::string> value = raw_record(machine, start.top, middle);
    if (!value && !value.failed_with(ErrorCode::kNotFound)) return value.error();
    if (value && times_of_record(*value).wall_ns < since) {
      low = middle + 1;
    } else {
      high = middle;
    }
  }
  return low;
}

// Moves the position past the snapshot's record, or sets a gap.
Result<void> skip_to_snapshot(const Machine& machine, ReadStart& start, InodeId directory, const std::string& name) {
  const uint64_t end = std::min(start.list.next, start.position.record + kSnapshotSearchMax);
  size_t bytes = 0;
  for (uint64_t number = start.position.record; number < end; ++number) {
    const Result<ChangeRecord> record = read_change_record(machine, start.top, number, bytes);
    if (record.failed_with(ErrorCode::kNotFound) || record.failed_with(ErrorCode::kCorrupt)) break;
    if (!record) return record.error();
    const auto item = std::ranges::find_if(record->items, [&](const ChangeRecord::Item& one) {
      return one.kind == ChangeKind::kSnapshot && one.inode == directory && one.place.name == name;
    });
    if (item == record->items.end()) continue;
    start.position = {start.list.id, number, static_cast<uint32_t>(item - record->items.begin() + 1)};
    return {};
  }
  start.gap = "the list has no record of this snapshot";
  return {};
}

void continue_after(ReadStart& start, const ChangePosition& after) {
  const ChangeList& list = start.list;
  const bool is_own =
      after.list == list.id && after.record <= list.next && (after.record < list.next || after.item == 0);
  if (is_own && after.record >= list.first) {
    start.position = after;
    return;
  }
  start.position = {list.id, list.first, 0};
  start.gap = is_own ? kExpiredReason : kOtherListReason;
}

}  // namespace

Result<ChangeRecord> read_change_record(const Machine& machine, InodeId top, uint64_t number, size_t& bytes) {
  const Result<std::string> value = raw_record(machine, top, number);
  if (!value) return value.error();
  bytes += value->size();
  ChangeRecord record;
  if (const Result<void> decoded = decode(*value, record); !decoded) return decoded.error();
  return record;
}

Result<ReadStart> find_start(const Machine& machine, const ReadChangesRequest& request) {
  Result<Located> found =
      machine.read(ReadMode::kMayBlock, [&request](const RecordReader& records) { return locate(records, request); });
  if (!found) return found.error();
  ReadStart start = std::move(found->start);
  start.position = {start.list.id, start.list.next, 0};
  const std::optional<int64_t> since = found->snapshot ? found->snapshot->created : request.since;
  if (request.after.list != 0) {
    continue_after(start, request.after);
    const Result<uint64_t> first =
        found->off_since ? first_record_since(machine, start, *found->off_since) : start.position.record;
    if (!first) return first.error();
    start.position.record = *first;
  } else if (since && *since < start.list.complete_since) {
    start.position.record = start.list.first;
    start.gap = "the list begins later than requested: see 'cairn changes get'";
  } else if (since) {
    const Result<uint64_t> first = first_record_since(machine, start, *since);
    if (!first) return first.error();
    start.position.record = *first;
    const Result<void> skipped = found->snapshot
                                     ? skip_to_snapshot(machine, start, found->snapshot->directory, request.snapshot)
                                     : Result<void>();
    if (!skipped) return skipped.error();
  }
  return start;
}

}  // namespace cairn
