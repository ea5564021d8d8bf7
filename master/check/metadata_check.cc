#include "master/check/metadata_check.h"

#include <algorithm>
#include <fmt/core.h>
#include <utility>

#include "master/check/account_check.h"
#include "master/check/census_check.h"
#include "master/check/chunk_check.h"
#include "master/check/counted_objects.h"
#include "master/check/findings.h"
#include "master/check/holder_check.h"
#include "master/check/placement_audit.h"
#include "master/check/snapshot_check.h"
#include "master/check/trash_index_check.h"
#include "master/check/tree_check.h"
#include "master/namespace/keys.h"

namespace cairn {
namespace {

constexpr size_t kId = 8;
constexpr size_t kEpoch = 8;

// Whether a key has the format of its kind, so that its parts can be read. False for kinds that this version does not
// know.
bool well_formed(std::string_view key) {
  switch (static_cast<keys::Kind>(key.front())) {
    case keys::Kind::kCluster:
    case keys::Kind::kCounters:
      return key.size() == 1;
    case keys::Kind::kChunk:
    case keys::Kind::kAttention:
    case keys::Kind::kSession:
    case keys::Kind::kFootprint:
    case keys::Kind::kOrphan:
    case keys::Kind::kServer:
    case keys::Kind::kWork:
    case keys::Kind::kLocks:
    case keys::Kind::kTree:
    case keys::Kind::kSnapshot:
    case keys::Kind::kBlock:
    case keys::Kind::kFill:
    case keys::Kind::kPlace:
    case keys::Kind::kAmount:
    case keys::Kind::kChangeList:
      return key.size() == 1 + kId;
    case keys::Kind::kInode:
    case keys::Kind::kServerChunk:
    case keys::Kind::kOpenChunk:
    case keys::Kind::kReply:
    case keys::Kind::kSessionOrphan:
    case keys::Kind::kGarbage:
    case keys::Kind::kSessionLocks:
    case keys::Kind::kCloneLink:
    case keys::Kind::kEvent:
    case keys::Kind::kChange:
    case keys::Kind::kTrash:
    case keys::Kind::kTrashPlace:
    case keys::Kind::kAccount:
      return key.size() == 1 + 2 * kId;
    case keys::Kind::kCookie:
    case keys::Kind::kGarbageDue:
    case keys::Kind::kTrashAge:
      return key.size() == 1 + 3 * kId;
    case keys::Kind::kRef:
      return key.size() ==
             1 + kId + 4 + (key.substr(std::min(key.size(), 1 + kId), 4) == "\xFF\xFF\xFF\xFF" ? kId : 0) + kEpoch;
    case keys::Kind::kVersion:
      return key.size() >= 2 + kId + kEpoch &&
             (keys::version_kind(key) != keys::Kind::kRef || well_formed(key.substr(1)));
    case keys::Kind::kVersionList:
      return key.size() > 1 + kId;
    case keys::Kind::kDentry:
    case keys::Kind::kXattr:
      return key.size() > 1 + kId + 1 + kEpoch && key[key.size() - kEpoch - 1] == '\0';
  }
  return false;
}

// False for keys of live records that do not end in kHeadEpoch. Nothing reads them.
bool is_of_now(std::string_view key) {
  switch (static_cast<keys::Kind>(key.front())) {
    case keys::Kind::kInode:
    case keys::Kind::kDentry:
    case keys::Kind::kCookie:
    case keys::Kind::kRef:
    case keys::Kind::kXattr:
      return std::ranges::all_of(key.substr(key.size() - kEpoch), [](char c) { return c == '\xFF'; });
    default:
      return true;
  }
}

// The checksum of the places that an inode's record has for its names.
uint64_t recorded_places(const InodeRecord& inode) {
  const FileType type = inode.attributes.type;
  const bool listed = std::ranges::count(inode.names, inode.parent, &NamePlace::directory) > 0;
  uint64_t sum = listed || inode.attributes.nlink == 0 ? 0 : mixed({inode.parent, 0}, type);
  for (const NamePlace& place : inode.names)
    sum += mixed(place, type);
  // Of the other inodes, only those with one name have no list.
  return sum + (inode.names.size() == 1 && type != FileType::kDirectory ? 1 : 0);
}

// Makes `recorded` agree with `counted`, and appends the differences to `text`.
void correct_tree_totals(const TreeCounters& counted, TreeCounters& recorded, std::string& text) {
  auto correct = [&](const char* what, uint64_t& total, uint64_t wanted) {
    compare(text, what, std::exchange(total, wanted), wanted);
  };
  correct("snapshots to delete", recorded.deleting, counted.deleting);
  correct("accounts to count", recorded.counting, counted.counting);
  correct("directories with a trash", recorded.trash_trees, counted.trash_trees);
  correct("directories with a rate limit", recorded.rated_trees, counted.rated_trees);
  correct("lists of changes", recorded.change_lists, counted.change_lists);
  correct("trees with quotas", recorded.limited_trees, counted.limited_trees);
  correct("users and groups with quotas", recorded.limited_owners, counted.limited_owners);
  correct("entries of the trash", recorded.trash_entries, counted.trash_entries);
  correct("bytes in the trash", recorded.trash_stored_bytes, counted.trash_stored_bytes);
  correct("unfilled directories", recorded.unfilled, counted.unfilled);
  correct("hard links of clones", recorded.clone_links, counted.clone_links);
  correct("last snapshot", recorded.last_epoch, std::max(recorded.last_epoch, counted.last_epoch));
  if (counted.trash_entries > 0)
    correct("first time in the trash", recorded.trash_from_ms, std::min(recorded.trash_from_ms, counted.trash_from_ms));
  if (counted.unfilled > 0)
    correct("first unfilled directory", recorded.fill_from.value,
            std::min(recorded.fill_from, counted.fill_from).value);
}

class Checker {
 public:
  Checker(const RecordSource& records, size_t findings_max, std::pmr::memory_resource* tables)
      : records_(records), findings_(report_, findings_max), objects_(tables) {}
  Result<CheckReport> run(const std::optional<AnsweringServers>& answering);

 private:
  Result<void> read_all(const RecordStep& step) const;
  // First pass: which objects exist.
  void gather(keys::Kind kind, std::string_view key, std::string_view value);
  void judge_totals(const TrashIndexCheck& trash_index);

  const RecordSource& records_;
  CheckReport report_;
  Findings findings_;
  CountedObjects objects_;
  ListSums list_sums_;
  CensusCheck census_;
  CounterRecord counters_;  // as recorded
  std::string counters_seen_;
  bool has_cluster_ = false;
};

Result<void> Checker::read_all(const RecordStep& step) const {
  return records_([&](std::string_view key, std::string_view value) -> Result<void> {
    if (!key.empty() && well_formed(key) && is_of_now(key)) step(static_cast<keys::Kind>(key.front()), key, value);
    return {};
  });
}

void Checker::gather(keys::Kind kind, std::string_view key, std::string_view value) {
  ++report_.records;
  CounterRecord& counted = report_.counted;
  const uint64_t id = key.size() > 1 ? keys::first_id(key) : 0;
  switch (kind) {
    case keys::Kind::kCluster:
      has_cluster_ = findings_.read(key, value, report_.cluster);
      return;
    case keys::Kind::kCounters:
      if (findings_.read(key, value, counters_)) counters_seen_ = value;
      list_sums_ = ListSums(counters_.chunks);
      return;
    case keys::Kind::kInode: {
      InodeRecord record;
      if (!findings_.read(key, value, record)) return;
      CountedInode& state = objects_.inodes.add(id);
      state.type = record.attributes.type;
      if (state.type == FileType::kDirectory) state.parent = record.parent.value;
      if (id != kRootInode.value) state.places -= recorded_places(record);
      if (record.trash_due_ms != 0) objects_.trashed.add(id) = {id, record.trash_due_ms, record.parent.value};
      return;
    }
    case keys::Kind::kAccount: {
      AccountRecord record;
      if (findings_.read(key, value, record)) objects_.tables.accounts[keys::account_of(key)] = std::move(record);
      return;
    }
    case keys::Kind::kChunk: {
      ChunkRecord record;
      if (!findings_.read(key, value, record)) return;
      objects_.chunks.add(id).length = record.length;
      list_sums_.add_record(ChunkId{id}, record);
      return;
    }
    case keys::Kind::kSession: {
      SessionRecord record;
      if (!findings_.read(key, value, record)) return;
      objects_.sessions.insert(SessionId{id});
      counted.next_session = std::max(counted.next_session, id + 1);
      if (!record.ended) ++counted.sessions;
      for (const InodeNumbers::Range& range : record.numbers.ranges()) {
        counted.next_inode = std::max(counted.next_inode, range.first + range.count);
        if (!record.ended) objects_.promised[range.first] = {range.first + range.count, SessionId{id}};
      }
      return;
    }
    case keys::Kind::kServer: {
      ServerRecord record;
      if (!findings_.read(key, value, record)) return;
      objects_.servers.insert(ServerId{id});
      report_.servers.emplace_back(ServerId{id}, std::move(record));
      ++counted.servers;
      return;
    }
    case keys::Kind::kWork: {
      WorkRecord work;
      if (!findings_.read(key, value, work)) return;
      ++counted.work;
      counted.next_work = std::max(counted.next_work, id + 1);
      if (work.kind == WorkRecord::Kind::kRemoveInode) objects_.removing.insert(work.inode);
      if (work.kind == WorkRecord::Kind::kCut) objects_.cutting.insert(work.inode);
      if (work.kind == WorkRecord::Kind::kForgetServer) objects_.forgetting.insert(work.server);
      return;
    }
    case keys::Kind::kOrphan:
      ++counted.orphans;
      if (CountedInode* inode = objects_.inodes.find(id)) inode->set(CountedInode::kOrphan);
      return;
    case keys::Kind::kGarbage:
      ++counted.garbage;
      return;
    default:
      return;
  }
}

void Checker::judge_totals(const TrashIndexCheck& trash_index) {
  struct Total {
    const char* name;
    uint64_t CounterRecord::* at;
  };
  static constexpr Total kTotals[] = {
      {"files and directories", &CounterRecord::inodes},
      {"unlinked files", &CounterRecord::orphans},
      {"sessions", &CounterRecord::sessions},
      {"chunkservers", &CounterRecord::servers},
      {"work items", &CounterRecord::work},
      {"allocated bytes", &CounterRecord::allocated_bytes},
      {"reserved bytes", &CounterRecord::reserved_bytes},
      {"chunks", &CounterRecord::chunks},
      {"healthy chunks", &CounterRecord::healthy},
      {"chunks below their goal", &CounterRecord::under_goal},
      {"chunks with one copy", &CounterRecord::one_copy},
      {"lost chunks", &CounterRecord::lost},
      {"chunks above their goal", &CounterRecord::over_goal},
      {"open chunks", &CounterRecord::open},
      {"granted chunks", &CounterRecord::granted},
      {"chunks to delete", &CounterRecord::garbage},
  };
  static constexpr Total kNext[] = {{"inode", &CounterRecord::next_inode},
                                    {"chunk", &CounterRecord::next_chunk},
                                    {"session", &CounterRecord::next_session},
                                    {"work item", &CounterRecord::next_work}};
  CounterRecord wanted = counters_;
  std::string text;
  for (const Total& total : kTotals) {
    const uint64_t there = report_.counted.*total.at;
    if (there != counters_.*total.at)
      add_difference(text, fmt::format("{}: {}, expected {}", total.name, counters_.*total.at, there));
    wanted.*total.at = there;
  }
  for (const Total& next : kNext) {
    const uint64_t least = report_.counted.*next.at;
    if (least > counters_.*next.at)
      add_difference(text, fmt::format("the next {} would get the number of an existing one", next.name));
    wanted.*next.at = std::max(counters_.*next.at, least);
  }
  if (counters_.cold != report_.counted.cold) add_difference(text, "the sums of cold data differ from its chunks");
  if (!census_.matches(counters_)) add_difference(text, "the census of what the data survives differs from the chunks");
  wanted.cold = report_.counted.cold;
  correct_tree_totals(report_.counted.trees, wanted.trees, text);
  if (counters_.trees.trash_index == TrashIndex::kComplete && !trash_index.matches()) {
    add_difference(text, "the index of the trash differs from its entries");
    wanted.trees.trash_index = TrashIndex::kClearing;
  }
  if (text.empty()) return;
  findings_.add(
      {.what = "totals",
       .text = "totals of the cluster: " + text,
       .repair =
           RepairMetadata{.kind = RepairMetadata::Kind::kTotals, .seen = counters_seen_, .wanted = encode(wanted)},
       .remedy = "corrects them"});
}

Result<CheckReport> Checker::run(const std::optional<AnsweringServers>& answering) {
  SnapshotCheck snapshots(objects_, findings_, report_.counted.trees);
  Result<void> read = read_all([&](keys::Kind kind, std::string_view key, std::string_view value) {
    gather(kind, key, value);
    census_.read(kind, key, value, counters_);
    snapshots.gather(kind, key, value);
  });
  if (!read) return read.error();
  if (!has_cluster_ || counters_seen_.empty()) return Error(ErrorCode::kNotFound, "these records contain no cluster");
  objects_.has_name_index = counters_.trees.name_index == NameIndex::kComplete;

  const PlacementAudit audit(report_.servers, report_.cluster.labels, answering);
  ChunkCheck chunks(objects_, list_sums_, findings_, report_.counted, audit);
  TreeCheck tree(objects_, chunks, findings_, report_);
  HolderCheck holders(objects_, findings_);
  TrashIndexCheck trash_index(objects_);
  AccountCheck accounts(objects_, findings_, report_.counted.trees);
  read = read_all([&](keys::Kind kind, std::string_view key, std::string_view value) {
    if (kind == keys::Kind::kDentry) tree.count_name(key, value);
    if (kind == keys::Kind::kCookie) tree.count_listing(key, value);
    if (kind == keys::Kind::kXattr) tree.count_xattr(key, value);
    if (kind == keys::Kind::kRef) chunks.count_ref(key, value);
    if (kind == keys::Kind::kVersion) chunks.count_version(key, value);
    if (kind == keys::Kind::kTrash) accounts.count_trash(key, value);
    if (kind == keys::Kind::kAttention) chunks.count_attention(key);
    if (kind == keys::Kind::kServerChunk || kind == keys::Kind::kOpenChunk) chunks.count_listed(kind, key);
    if (key.size() > 1) holders.read(kind, key, value);
    snapshots.read(kind, key, value);
    trash_index.read(kind, key, value);
  });
  if (!read) return read.error();
  findings_.all_read();
  holders.conclude();
  snapshots.conclude();
  tree.conclude();

  read = read_all([&](keys::Kind kind, std::string_view key, std::string_view value) {
    if (kind == keys::Kind::kInode) tree.judge_inode(key, value);
    if (kind == keys::Kind::kInode) accounts.count_inode(key, value);
    if (kind == keys::Kind::kDentry) tree.judge_name(key, value);
    if (kind == keys::Kind::kCookie) tree.judge_listing(key, value);
    if (kind == keys::Kind::kChunk) chunks.judge_chunk(key, value);
    if (kind == keys::Kind::kRef) chunks.judge_ref(key, value);
    if (kind == keys::Kind::kServerChunk || kind == keys::Kind::kOpenChunk) chunks.judge_listed(kind, key);
    if (key.size() > 1) holders.read(kind, key, value);
    snapshots.read(kind, key, value);
  });
  if (!read) return read.error();
  chunks.finish();
  tree.finish();
  holders.finish();
  snapshots.finish();
  accounts.finish();
  judge_totals(trash_index);
  read = findings_.find_paths([this](const RecordStep& step) { return read_all(step); }, objects_.inodes);
  if (!read) return read.error();
  return std::move(report_);
}

}  // namespace

Result<CheckReport> check_metadata(const RecordSource& records, size_t findings_max,
                                   const std::optional<AnsweringServers>& answering,
                                   std::pmr::memory_resource* tables) {
  return Checker(records, findings_max, tables).run(answering);
}

}  // namespace cairn
