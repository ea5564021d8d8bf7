#include "master/namespace/trees/trash_walk.h"

#include <algorithm>
#include <vector>

#include "common/base/bytes.h"
#include "master/namespace/trees/trash_index.h"

namespace cairn {
namespace {

constexpr uint32_t kTrashLookedAtMax = 4096;  // for one page
constexpr size_t kPositionDepthMax = 100;     // a position must fit into a reply, beside a full page
constexpr char kWalkPosition = static_cast<char>(keys::Kind::kTrashPlace);

// A position is the key of the next entry.
std::string scan_all_trash(const RecordReader& records, std::string_view from, const VisitTrash& visit) {
  const std::string first = keys::trash(records.counters().trees.trash_from_ms, {});
  std::string next;
  uint32_t looked_at = 0;
  bool has_room = true;
  records.scan(keys::prefix(keys::Kind::kTrash), std::max<std::string_view>(first, from),
               [&](std::string_view key, std::string_view value) {
                 if (!has_room || ++looked_at > kTrashLookedAtMax) {
                   next = key;
                   return false;
                 }
                 const std::optional<TrashRecord> entry = records.decoded<TrashRecord>(value);
                 const std::optional<InodeRecord> inode = records.inode(InodeId{keys::second_id(key)});
                 if (entry && inode) has_room = visit(*inode, *entry);
                 return true;
               });
  return next;
}

// Goes depth-first through the index by place: below the top directory, and then below the lost directories.
class TrashWalk {
 public:
  TrashWalk(const RecordReader& records, InodeId top, const VisitTrash& visit)
      : records_(records), top_(top), visit_(visit), path_{top} {}

  std::string run(std::string_view from) {
    if (!from.empty()) continue_at(from);
    while (has_room_) {
      if (const InodeId child = visit_children()) {
        path_.push_back(child);
        after_ = {};
      } else if (has_room_ && !leave_directory()) {
        return {};
      }
    }
    return position();
  }

 private:
  // Stops after the first child that has children itself, and returns that child.
  InodeId visit_children() {
    const InodeId directory = path_.back();
    InodeId deeper;
    records_.scan(keys::prefix(keys::Kind::kTrashPlace, directory.value), keys::trash_place(directory, after_) + '\0',
                  [&](std::string_view key, std::string_view value) {
                    after_ = InodeId{keys::second_id(key)};
                    const TrashPlace place = records_.decoded<TrashPlace>(value).value_or(TrashPlace());
                    if (place.removed) visit_entry(after_);
                    if (++looked_at_ >= kTrashLookedAtMax) has_room_ = false;
                    // Damaged records must not lead in a circle.
                    if (place.children > 0 && after_ != top_ && above_in_trash_index(records_, after_) == directory)
                      deeper = after_;
                    return has_room_ && !deeper;
                  });
    return deeper;
  }

  void visit_entry(InodeId id) {
    const std::optional<InodeRecord> inode = records_.inode(id);
    const auto entry = inode ? records_.find<TrashRecord>(keys::trash(inode->trash_due_ms, id)) : std::nullopt;
    if (entry) has_room_ = visit_(*inode, *entry);
  }

  // Returns false at the end of the walk.
  bool leave_directory() {
    after_ = path_.back();
    path_.pop_back();
    if (!path_.empty()) return true;
    if (after_ == kLostDirectories) return false;
    path_ = {kLostDirectories};
    after_ = {};
    return true;
  }

  // Has the whole path, because directories leave the trash between two pages. Of a very long path, it has the start
  // and the last directory.
  std::string position() const {
    ByteWriter out;
    out.u8(kWalkPosition);
    out.u64(after_.value);
    for (size_t i = 0; i < path_.size(); ++i) {
      if (i < kPositionDepthMax || i + 1 == path_.size()) out.u64(path_[i].value);
    }
    return out.take();
  }

  void continue_at(std::string_view position) {
    ByteReader in(position.substr(1));
    if (in.remaining() < 2 * sizeof(uint64_t)) return;
    after_ = InodeId{in.u64()};
    path_.clear();
    while (in.remaining() >= sizeof(uint64_t) && path_.size() < kPositionDepthMax)
      path_.emplace_back(in.u64());
    if (in.remaining() < sizeof(uint64_t)) return;
    std::vector<InodeId> rest;
    records_.each_above(InodeId{in.u64()}, [&](InodeId above) {
      rest.push_back(above);
      return above != path_.back();
    });
    if (rest.back() == path_.back()) {
      path_.insert(path_.end(), rest.rbegin() + 1, rest.rend());
    } else {
      after_ = {};  // the rest of the path has changed, so repeat this directory
    }
  }

  const RecordReader& records_;
  const InodeId top_;
  const VisitTrash& visit_;
  std::vector<InodeId> path_;
  InodeId after_;  // the last child of path_.back() that was visited
  uint32_t looked_at_ = 0;
  bool has_room_ = true;
};

}  // namespace

std::string walk_trash(const RecordReader& records, InodeId top, std::string_view from, const VisitTrash& visit) {
  const bool walks = from.empty() ? top != kRootInode : from.starts_with(kWalkPosition);
  if (walks && records.counters().trees.trash_index == TrashIndex::kComplete)
    return TrashWalk(records, top, visit).run(from);
  return scan_all_trash(records, walks ? "" : from, visit);
}

}  // namespace cairn
