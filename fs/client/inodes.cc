#include "fs/client/inodes.h"

#include <algorithm>
#include <fmt/format.h>
#include <utility>

namespace cairn {

namespace {
// Ignores a file's size, because its writer knows a newer one.
std::string difference_of(const Attributes& here, const Attributes& there) {
  std::string text;
  auto compare = [&text](const char* what, uint64_t ours, uint64_t theirs) {
    if (ours != theirs) text += fmt::format("{}{} {} here, {} there", text.empty() ? "" : "; ", what, ours, theirs);
  };
  compare("mode", here.mode, there.mode);
  compare("uid", here.uid, there.uid);
  compare("gid", here.gid, there.gid);
  compare("links", here.nlink, there.nlink);
  if (there.type != FileType::kRegular) compare("size", here.size, there.size);
  return text;
}
}  // namespace

Inode& Inodes::get(InodeId id) {
  if (Inode* known = find(id)) return *known;
  perhaps_unused_.push_back(id);
  return *all_.emplace(id, std::make_unique<Inode>(id)).first->second;
}

void Inodes::heard(Inode& inode, const Attributes& attributes) {
  if (inode.in_journal) return;
  if (attributes.nlink == 0) return heard_of(inode, attributes);
  if (attributes.change < inode.attributes.change) return;
  if (inode.edition == 0) ++known_;
  if (inode.edition == 0 || attributes.change > inode.attributes.change) {
    inode.details.reset();
    inode.edition = ++editions_;
  }
  inode.attributes = attributes;
  if (attributes.type == FileType::kDirectory) keep(inode);  // the lease came before its type was known
}

void Inodes::heard_of(Inode& inode, const Attributes& attributes) {
  if (inode.in_journal) return;
  if (attributes.nlink == 0 || attributes.change > inode.attributes.change) forget(inode);
  if (attributes.change >= inode.attributes.change) inode.attributes = attributes;
}

void Inodes::changed_there(const Attributes& attributes) {
  Inode* inode = find(attributes.inode);
  if (!inode || !inode->in_journal || attributes.change <= inode->attributes.change) return;
  inode->attributes = attributes;
  inode->details.reset();
  if (attributes.nlink == 0) forget(*inode);
}

void Inodes::changed_here(const Attributes& attributes) {
  Inode* inode = find(attributes.inode);
  bool only_this = inode && inode->edition != 0 && attributes.change == inode->attributes.change + 1;
  if (only_this) inode->attributes = attributes;
}

void Inodes::changed_locally(const Attributes& attributes) {
  Inode& inode = get(attributes.inode);
  if (attributes.nlink == 0) forget(inode);
  if (attributes.nlink > 0 && inode.edition == 0) {
    ++known_;
    inode.edition = ++editions_;
  }
  inode.attributes = attributes;
  if (attributes.type == FileType::kDirectory) keep(inode);
}

std::string Inodes::confirmed(const Attributes& attributes) {
  Inode* inode = find(attributes.inode);
  if (!inode) return {};
  Attributes& known = inode->attributes;
  const bool file = attributes.type == FileType::kRegular;
  if (!inode->in_journal) {
    if (attributes.change < known.change) return {};  // a later answer has already arrived
    std::string difference;
    // Other mounts may have changed an inode that is no longer cached. And while a request to change it is unanswered,
    // `attributes` may already include that change.
    const bool is_known = inode->edition != 0 || known.nlink == 0;
    if (is_known && inode->changing == 0 && blind_changes_ == 0) difference = difference_of(known, attributes);
    FileTime atime = std::max(known.atime, attributes.atime);
    known = attributes;
    known.atime = atime;
    return difference;
  }
  if (!file || attributes.data_change < known.data_change) return {};
  // Changes that the journal still contains have not affected the content: only commits do, and those are answered.
  // Without a commit, the masters' mtime may lack a time that a program has set. With one, the writer still shows such
  // a time (FileWriter::replace_time()).
  if (attributes.data_change > known.data_change) known.mtime = attributes.mtime;
  known.ctime = std::max(known.ctime, attributes.ctime);
  known.size = attributes.size;
  known.allocated_bytes = attributes.allocated_bytes;
  known.data_change = attributes.data_change;
  known.writer_ahead = attributes.writer_ahead;
  known.change = std::max(known.change, attributes.change);
  return {};
}

void Inodes::forget(Inode& inode) {
  if (inode.edition == 0) return;
  inode.edition = 0;
  inode.details.reset();
  --known_;
}

void Inodes::forget_all() {
  for (auto& [id, inode] : all_) {
    forget(*inode);
    inode->attributes.change = 0;
    perhaps_unused_.push_back(id);
  }
}

LocalFile& Inodes::file_of(Inode& inode) {
  if (!inode.file) {
    inode.file = std::make_unique<LocalFile>();
    inode.file->pages_of = inode.attributes.data_change;
    ++files_;
  }
  return *inode.file;
}

Inode& Inodes::open_file(const Attributes& attributes) {
  Inode& inode = get(attributes.inode);
  heard_of(inode, attributes);
  (void)file_of(inode);
  return inode;
}

void Inodes::drop_file(Inode& inode) {
  inode.file.reset();
  --files_;
  let_go(inode);
}

std::vector<Inode*> Inodes::working() {
  std::vector<Inode*> found;
  for (auto it = working_.begin(); it != working_.end();) {
    Inode* inode = find(*it);
    bool works = inode && inode->file && (inode->file->writer || inode->file->reader || inode->file->forgotten);
    if (works) found.push_back(inode);
    it = works ? std::next(it) : working_.erase(it);
  }
  return found;
}

void Inodes::lose_data(Inode& inode) {
  if (on_loss_) on_loss_();
  inode.losses.lose_data();
  losses_changed(inode);
}

void Inodes::lose_changes(Inode& inode, bool answered) {
  if (answered && on_loss_) on_loss_();
  inode.losses.lose_changes(answered);
  losses_changed(inode);
}

void Inodes::restore_losses(Inode& inode, const KeptInode& kept) {
  inode.losses = FileLosses(kept);
  if (inode.losses.fails_sync() && on_loss_) on_loss_();
  list_losses(inode);
}

bool Inodes::take_data_loss(Inode& inode) {
  if (!inode.losses.any()) return false;
  const bool lost = inode.losses.take_data();
  losses_changed(inode);
  return lost;
}

void Inodes::losses_changed(Inode& inode) {
  list_losses(inode);
  if (!inode.losses.any()) let_go(inode);
  keep(inode);
}

void Inodes::list_losses(const Inode& inode) {
  if (inode.losses.fails_sync() || inode.losses.has_lost_data()) {
    with_losses_.insert(inode.id());
  } else {
    with_losses_.erase(inode.id());
  }
}

void Inodes::keep(Inode& inode) {
  if (!memory_ || !memory_->enabled()) return;
  KeptInode kept{.inode = inode.id().value, .type = static_cast<uint32_t>(inode.attributes.type)};
  const HeldState& held = inode.lease;
  if (held.stage == HeldState::Stage::kHeld || held.stage == HeldState::Stage::kReturning) {
    kept.term = held.term;
    kept.flags |= KeptInode::kLeased;
    if (held.tenure != 0) kept.flags |= KeptInode::kExclusive;
    if (held.claimed) kept.flags |= KeptInode::kClaimed;
  }
  const bool maybe = inode.counted == Counted::kMaybe;
  if ((inode.counted != Counted::kNo && !maybe) || inode.close_on_its_way) kept.flags |= KeptInode::kCounted;
  if (inode.opening > 0 || maybe) kept.flags |= KeptInode::kOpening;
  if (inode.file && inode.file->removed == LocalFile::Removed::kKept) kept.flags |= KeptInode::kRemoved;
  if (inode.synced) kept.flags |= KeptInode::kSynced;
  if (inode.close_report != CloseReport::kNone) kept.flags |= KeptInode::kClosed;
  if (kept.flags == 0 && !inode.losses.any()) return inode.record.erase();
  kept.flags |= inode.losses.kept_flags();
  memory_->put(inode.record, kept);
}

void Inodes::clean() {
  std::vector<InodeId> busy;  // perhaps only for a moment
  for (InodeId id : std::exchange(perhaps_unused_, {})) {
    auto found = all_.find(id);
    if (found == all_.end()) continue;
    const Inode& inode = *found->second;
    if (inode.unused()) {
      if (inode.synced) synced_.add(id);
      all_.erase(found);
    } else if (inode.lease.stage == HeldState::Stage::kNone && !inode.file && !inode.losses.any()) {
      busy.push_back(id);
    }
  }
  perhaps_unused_.insert(perhaps_unused_.end(), busy.begin(), busy.end());
}

}  // namespace cairn
