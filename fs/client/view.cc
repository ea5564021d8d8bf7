#include "fs/client/view.h"

#include "fs/client/read/file_reader.h"
#include "fs/client/write/file_writer.h"

namespace cairn {

namespace {
// The kernel holds back dirty pages during a truncation, which may be the call that waits for the drop.
constexpr Duration kOldPagesWait = std::chrono::seconds(1);
}  // namespace

void View::forget_pages(InodeId inode) {
  if (kernel_) tasks_.spawn(kernel_->forget_pages(inode));
}

void View::drop_old_pages(Inode& inode) {
  ++inode.dropping_pages;
  tasks_.spawn(drop_pages(inode));
}

Task<void> View::drop_pages(Inode& inode) {
  if (kernel_ != nullptr) co_await kernel_->forget_pages(inode.id());
  --inode.dropping_pages;
  inode.pages_void = false;
  inodes_.let_go(inode);
  pages_dropped_.notify_all();
}

Task<void> View::wait_for_old_pages(InodeId id) {
  Inode* inode = inodes_.find(id);
  if (inode == nullptr || !inode->has_old_pages() || tasks_.stop_requested()) co_return;
  const Using use(*inode);
  if (inode->dropping_pages == 0) drop_old_pages(*inode);
  const TimePoint until = tasks_.clock().now() + kOldPagesWait;
  for (Result<void> in_time; in_time && inode->has_old_pages();)
    in_time = co_await pages_dropped_.wait_until(tasks_.clock(), until);
}

// ---------------------------------------------------------------- processing the masters' answers

bool View::hear(const Attributes& attributes, const Lease& lease) {
  if (!attributes.inode) return false;
  bool leased = leases_.granted(attributes.inode, lease);
  Inode* inode = inodes_.find(attributes.inode);
  if (!inode) return false;
  if (leased) {
    inodes_.heard(*inode, attributes);
  } else {
    inodes_.heard_of(*inode, attributes);
  }
  if (leased && attributes.nlink == 0) names_.forget(attributes.inode);
  return leased;
}

bool View::learn(const Attributes& attributes, bool ours, bool committed) {
  Inode* inode = inodes_.find(attributes.inode);
  if (!inode || !inode->file || attributes.change < inode->attributes.change) return false;
  inodes_.heard_of(*inode, attributes);
  LocalFile& file = *inode->file;
  if (!ours && file.writer) file.writer->moved_elsewhere();
  if (attributes.data_change == file.pages_of) return false;
  file.pages_of = attributes.data_change;
  if (file.reader && !committed) file.reader->forget_layout();
  if (ours) return false;
  if (kernel_ == nullptr || !leases_.may_be_void(*inode)) return file.pages_given;
  drop_old_pages(*inode);  // also if the file was never read: the kernel keeps the pages that programs have written
  return false;
}

Task<void> View::learn_and_forget_pages(Attributes attributes) {
  bool moved = learn(attributes, false);
  if (kernel_ == nullptr) co_return;
  if (moved) co_await kernel_->forget_pages(attributes.inode);
  const Inode* inode = inodes_.find(attributes.inode);
  if (inode != nullptr && inode->has_old_pages()) co_await wait_for_old_pages(attributes.inode);
}

void View::writer_heard(const Attributes& attributes, const Lease& lease, bool ours) {
  Inode* inode = inodes_.find(attributes.inode);
  // A commit under the exclusive lease has the newest attributes.
  if (ours && inode && leases_.exclusive(*inode)) {
    inodes_.changed_here(attributes);
    inodes_.heard(*inode, attributes);
  } else {
    hear(attributes, lease);
  }
  if (learn(attributes, ours, ours)) forget_pages(attributes.inode);
}

void View::writer_gave_up(InodeId id) {
  const Inode* inode = inodes_.find(id);
  if (inode && inode->reader()) inode->reader()->forget_layout();
  forget_pages(id);
}

void View::forget_name(InodeId directory, const std::string& name) {
  names_.forget(directory, name);
  forget_attributes(directory);
}

void View::forget_attributes(InodeId id) {
  if (Inode* inode = inodes_.find(id)) inodes_.forget(*inode);
}

void View::forget(InodeId inode) {
  forget_attributes(inode);
  names_.forget(inode);
}

// ---------------------------------------------------------------- answers from the cache

const Attributes* View::known(InodeId id) {
  Inode* inode = inodes_.find(id);
  if (!inode || inode->edition == 0 || inode->changing > 0 || !leases_.usable(*inode)) return nullptr;
  if (inode->has_old_pages()) return nullptr;
  leases_.used(*inode);
  return &inode->attributes;
}

Attributes View::seen(Attributes attributes) const {
  const Inode* inode = inodes_.find(attributes.inode);
  // This answer may arrive after that to a later commit. It then lacks data that is no longer dirty.
  const bool late = inode && attributes.change < inode->attributes.change;
  // The masters lack the changes in the journal. Their counter may still be as high, because it includes a commit.
  const bool lacks_changes = inode && inode->in_journal && inode->edition != 0;
  if (late || lacks_changes) attributes = inode->attributes;
  access_times_.overlay(attributes);
  if (inode && inode->writer()) inode->writer()->overlay(attributes);
  return attributes;
}

// Zero if an own change or a commit will still change the attributes.
Duration View::left(const Inode& inode) const {
  FileWriter* writer = inode.writer();
  bool moves = inode.changing > 0 || (writer && writer->uncommitted());
  return moves ? Duration::zero() : leases_.left(inode);
}

Duration View::left(InodeId id) const {
  const Inode* inode = inodes_.find(id);
  return inode ? left(*inode) : Duration::zero();
}

Duration View::left_of(const Attributes& attributes) {
  const Attributes* now = known(attributes.inode);
  return now && now->change == attributes.change ? left(attributes.inode) : Duration::zero();
}

Entry View::entry(InodeId parent, const std::string& name, const Attributes& attributes) {
  Attributes seen_now = seen(attributes);
  std::optional<InodeId> there = names_.find(parent, name);
  const Inode* directory = inodes_.find(parent);
  bool named = directory && there && *there == attributes.inode && attributes.inode;
  return Entry{.attributes = seen_now,
               .valid_for = left_of(seen_now),
               .name_valid_for = named ? leases_.left(*directory) : Duration::zero()};
}

void View::note_read(const Attributes& seen, bool from_kernel) {
  const Inode* inode = inodes_.find(seen.inode);
  if (!inode || !leases_.usable(*inode) || !access_times_.read(seen)) return;
  // After a READ request, the kernel asks for the new atime anyway.
  if (from_kernel && kernel_) tasks_.spawn(kernel_->forget_attributes(seen.inode));
}

}  // namespace cairn
