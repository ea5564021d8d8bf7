#include "fs/mirror/send/tree_sender.h"

#include <sstream>
#include <utility>

#include "common/namespace/snapshot_inodes.h"
#include "fs/mirror/file_attributes.h"
#include "fs/mirror/send/file_sender.h"

namespace cairn::mirror {
namespace {

// A new file is sent as a difference from the one that had its path, if both have such a size. Many programs save by
// renaming, and a rollback replaces all inodes.
constexpr uint64_t kTwinBytesMin = kMiB;

bool is_worth_a_twin(const Attributes& inode) {
  if (inode.type == FileType::kDirectory) return true;
  return inode.type == FileType::kRegular && inode.size >= kTwinBytesMin && inode.size <= kCopiedBytesMax;
}

struct EntryChanges {
  std::map<std::string, DirectoryEntry> left;
  std::vector<uint64_t> added;  // cookies
};

// An entry that was removed and made again, for the same inode, has not changed.
Task<Result<EntryChanges>> compare_entries(FileSystem& fs, InodeId older, InodeId newer) {
  Listing older_entries(fs, older, Listing::With::kNames);
  Listing newer_entries(fs, newer, Listing::With::kNames);
  EntryChanges changes;
  std::vector<std::tuple<uint64_t, std::string, uint64_t>> added;
  Result<std::optional<DirectoryEntry>> a = co_await older_entries.next();
  Result<std::optional<DirectoryEntry>> b = co_await newer_entries.next();
  while (a && b && (*a || *b)) {
    const bool takes_a = *a && (!*b || (*a)->cookie <= (*b)->cookie);
    const bool takes_b = *b && (!*a || (*b)->cookie <= (*a)->cookie);
    const bool same =
        takes_a && takes_b && (*a)->name == (*b)->name && snapshot_file((*a)->inode) == snapshot_file((*b)->inode);
    if (takes_a && !same) changes.left.emplace((*a)->name, **a);
    if (takes_b && !same) added.emplace_back((*b)->cookie, (*b)->name, snapshot_file((*b)->inode));
    if (takes_a) a = co_await older_entries.next();
    if (takes_b) b = co_await newer_entries.next();
  }
  if (!a || !b) co_return a ? b.error() : a.error();
  for (const auto& [cookie, name, file] : added) {
    const auto before = changes.left.find(name);
    if (before != changes.left.end() && snapshot_file(before->second.inode) == file) {
      changes.left.erase(before);
    } else {
      changes.added.push_back(cookie);
    }
  }
  co_return changes;
}

}  // namespace

TreeSender::TreeSender(Site& site, RecordSink& sink, std::optional<MirrorState> base, MirrorState target, Begin begin)
    : site_(site),
      base_(std::move(base)),
      target_(std::move(target)),
      begin_(std::move(begin)),
      changes_(base_ ? base_->epoch : 0, target_.epoch),
      places_(site.fs(), base_ ? base_->top : InodeId()),
      output_(site, sink, places_, begin_, {base_ ? base_->epoch : 0, target_.epoch}) {
  begin_.base = base_ ? base_->id : StateId();
  begin_.base_name = base_ ? base_->name : "";
  begin_.target = target_.id;
  begin_.name = target_.name;
  begin_.position = output_.first_position();
}

InodeId TreeSender::in_target(uint64_t file) const {
  return snapshot_inode(snapshot_slot(target_.top), file);
}

Task<Result<void>> TreeSender::run() {
  Result<void> done = co_await output_.put(begin_);
  if (done) done = co_await find_changes();
  for (const auto& [file, place] : changed_) {
    if (done && base_ && places_.at(place).type == FileType::kDirectory) done = co_await send_leaves(file, place);
  }
  for (const auto& [file, place] : changed_) {
    if (done) done = co_await send_old(file, place);
  }
  if (!done) co_return done;
  const Result<Attributes> top = co_await attributes_of(site_.fs(), target_.top);
  if (!top) co_return top.error();
  Result<FileAttributes> attributes = co_await read_attributes(site_.fs(), *top);
  if (!attributes) co_return attributes.error();
  done = co_await output_.put(End{.position = output_.last_position(), .top = std::move(*attributes)});
  co_return done;
}

// The masters also list files with very many names that lie outside the tree. Those have no place.
Task<Result<void>> TreeSender::find_changes() {
  if (!base_) {
    changed_.emplace(snapshot_file(target_.top), kTopPlace);
    co_return Result<void>();
  }
  while (std::optional<SnapshotChangesRequest> request = changes_.next_request()) {
    const Result<SnapshotChangesReply> reply = co_await site_.changes(std::move(*request));
    if (!reply) co_return reply.error();
    changes_.add(*reply);
  }
  Result<void> done = co_await places_.find_changed(&changes_);
  for (const uint64_t file : changes_.changed()) {
    if (const std::optional<PlaceId> place = places_.of_changed(file)) changed_.emplace(file, *place);
  }
  std::istringstream paths(begin_.resent);
  for (std::string path; done && std::getline(paths, path, '\0');)
    done = co_await find_resent(std::move(path));
  co_return done;
}

// An inode that has left its path is sent only if it has changed. Otherwise a later comparison finds it again.
Task<Result<void>> TreeSender::find_resent(std::string path) {
  PlaceId place = kTopPlace;
  InodeId newer = target_.top;  // 0: the target has something else there
  std::istringstream names(path);
  for (std::string name; std::getline(names, name, '/');) {
    if (name == ".") continue;
    if (name == ".." || places_.at(place).type != FileType::kDirectory) co_return Result<void>();
    const Result<Attributes> before = co_await look_up(site_.fs(), places_.at(place).inode, name);
    if (!before || !before->inode) co_return before ? Result<void>() : before.error();
    Result<Attributes> after = Attributes();
    if (newer) after = co_await look_up(site_.fs(), newer, name);
    if (!after) co_return after.error();
    place = places_.add(place, name, before->inode, before->type);
    newer = snapshot_file(before->inode) == snapshot_file(after->inode) ? after->inode : InodeId();
  }
  resent_.insert(snapshot_file(places_.at(place).inode));
  if (newer) changed_.emplace(snapshot_file(newer), place);
  co_return Result<void>();
}

Task<Result<bool>> TreeSender::begin_step() {
  if (!output_.next_step()) co_return false;
  Result<void> done = co_await output_.reached(output_.first_offset());
  auto level = levels_.end();
  while (level != levels_.begin() && !std::prev(level)->is_open)
    --level;
  for (; done && level != levels_.end(); ++level) {
    level->is_open = true;
    if (level->name.empty()) {
      done = co_await output_.put_at(level->twin.value_or(kTopPlace), Select{});
    } else {
      done = co_await output_.put(Create{.name = level->name, .type = FileType::kDirectory});
    }
  }
  if (!done) co_return done.error();
  co_return true;
}

Task<Result<void>> TreeSender::send_leaves(uint64_t directory, PlaceId place) {
  Result<EntryChanges> changes = co_await compare_entries(site_.fs(), places_.at(place).inode, in_target(directory));
  if (!changes) co_return error_at(places_.path_of(place), changes.error());
  added_[directory] = std::move(changes->added);
  for (const auto& [name, entry] : changes->left) {
    const Result<bool> is_due = co_await begin_step();
    if (!is_due) co_return is_due.error();
    if (!*is_due) continue;
    const Leave leave{.stays = changed_.contains(snapshot_file(entry.inode))};
    const Result<void> sent = co_await output_.put_at(places_.add(place, name, entry.inode, entry.type), leave);
    if (!sent) co_return sent;
  }
  co_return Result<void>();
}

Task<Result<void>> TreeSender::send_old(uint64_t file, PlaceId place) {
  const Result<Attributes> newer = co_await attributes_of(site_.fs(), in_target(file));
  if (!newer) co_return error_at(places_.path_of(place), newer.error());
  Result<void> done;
  if (newer->type != FileType::kDirectory) {
    done = co_await send_old_file(*newer, place);
    co_return done ? done : error_at(places_.path_of(place), done.error());
  }
  Level level{.attributes = *newer, .entries = Listing(site_.fs(), newer->inode, Listing::With::kAttributes)};
  if (base_) {
    level.twin = place;
    level.entries.only(std::move(added_[file]));
  }
  levels_.push_back(std::move(level));
  done = co_await send_levels();
  co_return done;
}

Task<Result<void>> TreeSender::send_old_file(Attributes newer, PlaceId place) {
  const Result<bool> is_due = co_await begin_step();
  if (!is_due || !*is_due) co_return is_due ? Result<void>() : is_due.error();
  const uint64_t file = snapshot_file(newer.inode);
  const bool in_full = resent_.contains(file) && newer.type == FileType::kRegular;
  const bool is_written = changes_.written().contains(file);
  std::optional<Attributes> older;
  if (is_written && !in_full) {
    const Result<Attributes> before = co_await attributes_of(site_.fs(), places_.at(place).inode);
    if (!before) co_return before.error();
    older = *before;
  }
  Result<void> done =
      co_await output_.put_at(place, Select{.type = newer.type, .empties = in_full && output_.first_offset() == 0});
  if (done) done = co_await send_data_and_close(older, newer, is_written || in_full);
  co_return done;
}

Task<Result<void>> TreeSender::send_levels() {
  while (!levels_.empty()) {
    Result<std::optional<DirectoryEntry>> next = co_await levels_.back().entries.next();
    if (!next) co_return error_at(path_of_levels(""), next.error());
    if (*next) {
      const std::string name = (*next)->name;
      const Result<void> sent = co_await send_entry(std::move(**next));
      if (!sent) co_return error_at(path_of_levels(name), sent.error());
      continue;
    }
    const Result<bool> is_due = co_await begin_step();
    Result<void> done = is_due ? Result<void>() : is_due.error();
    if (done && *is_due) done = co_await send_data_and_close(std::nullopt, levels_.back().attributes, false);
    if (!done) co_return error_at(path_of_levels(""), done.error());
    levels_.pop_back();
  }
  co_return Result<void>();
}

Task<Result<void>> TreeSender::send_entry(DirectoryEntry entry) {
  const Attributes inode = entry.attributes.value_or(Attributes());
  const uint64_t file = snapshot_file(inode.inode);
  const Result<std::optional<PlaceId>> old = co_await places_.find_old(inode);
  if (!old) co_return old.error();
  if (!*old && inode.type == FileType::kDirectory) {
    const auto twin = co_await find_twin(&entry);
    if (!twin) co_return twin.error();
    levels_.push_back({.attributes = inode,
                       .name = std::move(entry.name),
                       .twin = *twin ? std::optional((*twin)->first) : std::nullopt,
                       .entries = Listing(site_.fs(), inode.inode, Listing::With::kAttributes)});
    co_return Result<void>();
  }
  const bool is_sent = !*old && inode.nlink > 1 && !linked_.insert(file).second;
  const Result<bool> is_due = co_await begin_step();
  if (!is_due || !*is_due) co_return is_due ? Result<void>() : is_due.error();
  Result<void> done;
  if (*old) {
    done = co_await output_.put_at(**old, Attach{std::move(entry.name)});
  } else if (is_sent) {
    done = co_await output_.put(Link{.name = std::move(entry.name), .link_key = file});
  } else {
    done = co_await send_new_file(std::move(entry));
  }
  co_return done;
}

Task<Result<void>> TreeSender::send_new_file(DirectoryEntry entry) {
  const Attributes inode = entry.attributes.value_or(Attributes());
  const auto twin = co_await find_twin(&entry);
  if (!twin) co_return twin.error();
  Create create{.name = std::move(entry.name),
                .type = inode.type,
                .rdev = inode.rdev,
                .link_key = inode.nlink > 1 ? snapshot_file(inode.inode) : 0,
                .copies = *twin && output_.first_offset() == 0};
  if (inode.type == FileType::kSymlink) {
    Result<std::string> target = co_await site_.fs().read_link(inode.inode);
    if (!target) co_return target.error();
    create.target = std::move(*target);
  }
  Result<void> done;
  if (*twin) {
    done = co_await output_.put_at((*twin)->first, std::move(create));
  } else {
    done = co_await output_.put(std::move(create));
  }
  const std::optional<Attributes> older = *twin ? std::optional((*twin)->second) : std::nullopt;
  if (done) done = co_await send_data_and_close(older, inode, inode.type == FileType::kRegular);
  co_return done;
}

Task<Result<std::optional<std::pair<PlaceId, Attributes>>>> TreeSender::find_twin(const DirectoryEntry* entry) {
  const std::optional<PlaceId> directory = levels_.back().twin;
  if (clone_ || !directory || !is_worth_a_twin(entry->attributes.value_or(Attributes()))) co_return std::nullopt;
  const Result<Attributes> twin = co_await look_up(site_.fs(), places_.at(*directory).inode, entry->name);
  if (!twin) co_return twin.error();
  if (!twin->inode || twin->type != entry->type || !is_worth_a_twin(*twin)) co_return std::nullopt;
  if (twin->type == FileType::kRegular && resent_.contains(snapshot_file(twin->inode))) co_return std::nullopt;
  co_return std::pair(places_.add(*directory, entry->name, twin->inode, twin->type), *twin);
}

Task<Result<void>> TreeSender::send_data_and_close(std::optional<Attributes> older, Attributes newer,
                                                   bool has_new_data) {
  if (has_new_data && clone_ && newer.size <= kCopiedBytesMax) {
    const Result<void> cloned = co_await clone_(newer.inode);
    if (!cloned) co_return cloned;
  } else if (has_new_data) {
    FileSender file(site_, output_, older, newer);
    const Result<void> sent = co_await file.run();
    if (!sent) co_return sent;
    rewritten_chunks_ += file.rewritten_chunks();
  }
  Result<FileAttributes> attributes = co_await read_attributes(site_.fs(), newer);
  if (!attributes) co_return attributes.error();
  Result<void> closed = co_await output_.put(Close{std::move(*attributes)});
  co_return closed;
}

std::string TreeSender::path_of_levels(const std::string& name) const {
  std::string path = places_.path_of(levels_.front().twin.value_or(kTopPlace));
  const auto add = [&path](const std::string& part) { path += path.empty() || part.empty() ? part : '/' + part; };
  for (const Level& level : levels_)
    add(level.name);
  add(name);
  return path;
}

}  // namespace cairn::mirror
