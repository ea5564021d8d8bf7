#include "fs/fuse/caches/answers.h"

#include <algorithm>
#include <cerrno>

namespace cairn {

bool Answers::grows_by_notices(const KernelInode& inode, const Attributes& attributes) const {
  return attributes.type == FileType::kRegular && inode.has_permissions_of(attributes) &&
         file_system_.is_open(inode.id());
}

Answers::Told Answers::to_tell(const KernelInode& directory, const KernelInode& inode, const Attributes& attributes,
                               EntryTimes allowed) {
  Told told{.attributes = attributes, .times = {.attributes = inode.attribute_time(allowed.attributes)}};
  if (inode.late_before(attributes.size) || inode.size().cleared_end() != 0 ||
      (inode.size().may_end_before(attributes.size) && grows_by_notices(inode, attributes)))
    told.times.attributes = Duration::zero();
  // The names of a file with many links are not all stored, so a recall must wait for their timeouts.
  const bool has_many = attributes.type != FileType::kDirectory && attributes.nlink > KernelInode::kEarlierNamesMax + 1;
  if (has_many) allowed.name = std::min(allowed.name, KernelInode::kNameTime);
  if (!inode.owner_changed()) told.times.name = directory.name_time(allowed.name);
  // Attributes that come with a name are read without waiting for writers. Without a lease, their size may be older
  // than data that a READ has brought or is bringing. The kernel would clear its pages past the older end, and keep the
  // zeros when the file grows again. So it is sent the size that it already has. This does no harm: with a timeout of 0
  // it asks for the attributes before it uses them.
  bool keeps_size = told.times.attributes <= Duration::zero() && attributes.type == FileType::kRegular;
  if (keeps_size) told.attributes.size = inode.size().last().value_or(attributes.size);
  return told;
}

void Answers::tells(KernelInode& directory, KernelInode& inode, std::string_view name, const Told& told, bool renews) {
  // Count before answering: a notification that starts now must know that the kernel will refer to the inode.
  inodes_.looked_up(inode, told.attributes.type);
  if (!name.empty()) inode.named(told.attributes, directory.id(), name);
  if (!name.empty()) directory.name_timed(name, told.times.name, renews);
  inode.told(told.attributes, told.times.attributes);
}

void Answers::entry(Reply& reply, KernelInode& directory, std::string_view name, const Result<Entry>& entry) {
  if (!entry) {
    reply.error(error_in_directory(directory, entry.error()));
    return;
  }
  if (!entry->attributes.inode) {
    // Absent names are never cached, so a new name needs no notification.
    reply.error(ENOENT);
    return;
  }
  InodeRef inode = inodes_.get(entry->attributes.inode);
  Told told =
      to_tell(directory, *inode, entry->attributes, {.name = entry->name_valid_for, .attributes = entry->valid_for});
  tells(directory, *inode, name, told, inode->lookups() > 0);
  bool wanted = reply.entry(told.attributes, told.times, &*inode == &inodes_.root());
  if (!wanted) take_back(inode->id(), 1);
  limit_.check();
}

void Answers::looked_up(Reply& reply, KernelInode& directory, std::string_view name, Result<Entry> entry) {
  // A rename that is under way would move the name with a timeout that its target does not know of.
  if (entry && directory.changing()) entry->name_valid_for = {};
  // After an error, the kernel drops the name that it has, and unmounts all filesystems below it. So if the masters do
  // not answer, the kernel gets the directory that it knows, without timeouts. It then asks for the attributes before
  // it uses the directory, and that request fails.
  const bool unknown = !entry && entry.code() != ErrorCode::kStale && entry.code() != ErrorCode::kNotFound;
  KernelInode* known = unknown ? inodes_.find(directory.names().inode_of(name)) : nullptr;
  if (known && known->told_directory()) {
    known->lookup_failed(entry.code());
    entry = Entry{.attributes = *known->told_directory()};
  }
  this->entry(reply, directory, name, entry);
}

bool Answers::created(Reply& reply, KernelInode& directory, std::string_view name, const Entry& entry,
                      const fuse_file_info& file) {
  InodeRef inode = inodes_.get(entry.attributes.inode);
  Told told =
      to_tell(directory, *inode, entry.attributes, {.name = entry.name_valid_for, .attributes = entry.valid_for});
  tells(directory, *inode, name, told);
  bool wanted = reply.created(told.attributes, told.times, file);
  if (!wanted) take_back(inode->id(), 1);
  limit_.check();
  return wanted;
}

bool Answers::attributes(Reply& reply, const AttributesView& view) {
  InodeRef inode = inodes_.get(view.attributes.inode);
  Duration time = inode->attribute_time(view.valid_for);
  inode->told(view.attributes, time);
  return reply.attributes({.attributes = view.attributes, .valid_for = time});
}

void Answers::take_back(InodeId inode, uint64_t count) {
  if (inodes_.forget(inode, count)) file_system_.forget(inode);
}

}  // namespace cairn
