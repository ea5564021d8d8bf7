#include "master/namespace/changes/change_batch.h"

#include <algorithm>
#include <utility>

#include "common/base/units.h"
#include "common/namespace/mirror_fields.h"
#include "master/namespace/changes/change_lists.h"

namespace cairn {
namespace {

constexpr size_t kRecordBytesMax = 64 * kKiB;  // the change that exceeds it is the last one of its record
constexpr size_t kSenderNameBytesMax = 255;
constexpr size_t kProgramNameBytesMax = 64;

bool has_list(const std::vector<InodeId>& lists, InodeId list) {
  return std::ranges::find(lists, list) != lists.end();
}

}  // namespace

ChangeBatch::ChangeBatch(Transaction& tx, Sender sender) : tx_(tx), sender_(std::move(sender)) {}

void ChangeBatch::set_author(uint32_t uid, std::string_view program) {
  author_.uid = uid;
  author_.program = program.substr(0, kProgramNameBytesMax);
}

void ChangeBatch::note_permissions(InodeId inode) {
  const std::optional<InodeRecord> found = inode ? tx_.inode(inode) : std::nullopt;
  const bool is_directory = found && found->attributes.type == FileType::kDirectory;
  earlier_ = is_directory ? listed_directory(tx_, *found) : ChangeRecord::Directory();
}

bool ChangeBatch::changes_permissions(const Change& change) const {
  if (change.kind != ChangeKind::kAttributes || change.inode != earlier_.inode) return false;
  const std::optional<InodeRecord> now = tx_.inode(change.inode);
  return now && listed_directory(tx_, *now) != earlier_;
}

bool ChangeBatch::is_on(InodeId directory) const {
  const ChangeList* list = tx_.change_lists.find(directory);
  return list != nullptr && list->on;
}

// The work directory of a mirror counts as outside of all lists.
bool ChangeBatch::is_work_directory(const Place& place) const {
  if (!sender_.is_receiver || !place.name.starts_with(kWorkDirectoryPrefix)) return false;
  const TreeRecord* tree = tx_.trees.find(place.directory);
  return tree != nullptr && tree->mirror;
}

const ChangeBatch::Lists& ChangeBatch::lists_of(InodeId directory) {
  if (const auto known = lists_.find(directory); known != lists_.end()) return known->second;
  Lists lists;
  tx_.each_above(directory, [&](InodeId above) {
    if (const auto known = lists_.find(above); known != lists_.end()) {
      lists.insert(lists.end(), known->second.begin(), known->second.end());
      return false;
    }
    if (is_on(above)) lists.push_back(above);
    const std::optional<InodeRecord> inode = sender_.is_receiver ? tx_.inode(above) : std::nullopt;
    return !inode || !is_work_directory({inode->parent, listed_directory(tx_, *inode).name});
  });
  return lists_[directory] = std::move(lists);
}

ChangeBatch::Lists ChangeBatch::lists_of(const Place& place) {
  return !place.directory || is_work_directory(place) ? Lists() : lists_of(place.directory);
}

void ChangeBatch::add(const Change& change) {
  const bool is_directory = change.type == FileType::kDirectory;
  const bool has_moved = is_directory && (change.kind == ChangeKind::kMoved || change.with_content);
  if (has_moved) lists_.clear();
  if (has_moved || (is_directory && change.kind == ChangeKind::kAttributes)) {
    for (auto& [list, draft] : drafts_)
      draft.doubt_directories();
  }
  const Lists here = lists_of(change.place);
  const Lists before = lists_of(change.from);
  for (const InodeId list : here)
    add_to(list, change, change.place, has_list(before, list) ? change.from : Place());
  for (const InodeId list : before) {
    if (!has_list(here, list)) add_to(list, change, {}, change.from);
  }
  if (change.kind == ChangeKind::kAttributes && is_on(change.inode)) add_to(change.inode, change, {}, {});
}

// Each list is followed up to the root once, however many snapshots there are.
void ChangeBatch::add_snapshots(const std::vector<Snapshot>& snapshots) {
  if (snapshots.empty()) return;
  std::map<InodeId, Lists> below;  // by the directory of a snapshot
  for (const Snapshot& snapshot : snapshots)
    below[snapshot.directory];
  tx_.change_lists.each([&](InodeId top, const ChangeList& list) {
    if (!list.on) return;
    tx_.each_above(top, [&](InodeId above) {
      if (const auto found = below.find(above); found != below.end() && above != top) found->second.push_back(top);
      return true;
    });
  });
  for (const Snapshot& snapshot : snapshots) {
    const Change change{
        ChangeKind::kSnapshot, snapshot.directory, FileType::kDirectory, {snapshot.directory, snapshot.name}};
    for (const InodeId list : lists_of(snapshot.directory))
      add_to(list, change, change.place, {});
    for (const InodeId list : below[snapshot.directory])
      add_to(list, change, {{}, snapshot.name}, {});
  }
}

void ChangeBatch::add_to(InodeId list, const Change& change, Place place, Place from) {
  RecordDraft& draft = drafts_[list];
  const auto number_of = [&](const Place& one) { return one.directory ? draft.number_of(tx_, one.directory) : 0; };
  const std::optional<ChangeRecord::DirectoryNumber> here = number_of(place);
  const std::optional<ChangeRecord::DirectoryNumber> before =
      changes_permissions(change) ? draft.number_of_earlier(tx_, earlier_) : number_of(from);
  if (here && before) {
    draft.add({.kind = change.kind,
               .type = change.type,
               .with_content = change.with_content,
               .author = 0,
               .inode = change.inode,
               .replaced = place.directory ? change.replaced : InodeId(),
               .place = {*here, std::string(place.name)},
               .from = {*before, std::string(from.name)}},
              author_);
  } else if (!draft.ends_with_gap()) {
    ChangeRecord::Item gap;
    gap.place.name = "a change is too deep in the tree: its path is longer than 4,096 bytes, or has too many ACLs";
    draft.add(std::move(gap), author_);
  }
  if (draft.estimated_bytes() >= kRecordBytesMax) write(list, std::move(drafts_.extract(list).mapped()));
}

void ChangeBatch::write(InodeId list, RecordDraft draft) {
  ChangeRecord record = std::move(draft).take();
  record.session = sender_.session;
  record.host = sender_.host.substr(0, kSenderNameBytesMax);
  record.certificate = sender_.certificate.substr(0, kSenderNameBytesMax);
  append_record(tx_, list, std::move(record));
}

void ChangeBatch::write() {
  for (auto& [list, draft] : std::exchange(drafts_, {}))
    write(list, std::move(draft));
}

}  // namespace cairn
