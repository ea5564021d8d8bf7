// Answers sends attributes and directory entries to the kernel. It counts the kernel's references to inodes, and
// chooses cache timeouts and file sizes that are safe at the moment of the answer.
//
// Event-loop thread only.
#pragma once

#include <string_view>

#include "fs/client/file_system.h"
#include "fs/fuse/caches/inode_limit.h"
#include "fs/fuse/caches/kernel_inodes.h"
#include "fs/fuse/reply.h"

namespace cairn {

// The error for a call that names an entry of a directory. A removed directory may still be open, or be a working
// directory. As on a local disk, it then has no entries and accepts no new ones. A directory that is gone for another
// reason may have had content, and must not look empty.
inline Error error_in_directory(const KernelInode& directory, const Error& error) {
  return directory.was_removed(error) ? Error(ErrorCode::kNotFound) : error;
}

class Answers {
 public:
  Answers(FileSystem& file_system, KernelInodes& inodes, InodeLimit& limit)
      : file_system_(file_system), inodes_(inodes), limit_(limit) {}

  // Sends the entry that was found under `name`, or the error. An empty `name` means the directory itself.
  void entry(Reply& reply, KernelInode& directory, std::string_view name, const Result<Entry>& entry);
  // The same for a LOOKUP.
  void looked_up(Reply& reply, KernelInode& directory, std::string_view name, Result<Entry> entry);
  // Sends a file that was created and opened; `name` is empty for O_TMPFILE. Returns false if the kernel no longer
  // wants the answer.
  bool created(Reply& reply, KernelInode& directory, std::string_view name, const Entry& entry,
               const fuse_file_info& file);
  bool attributes(Reply& reply, const AttributesView& view);

  // Whether a larger size must reach the kernel through SizeNotices. For an open file, an answer is not enough: the
  // kernel may ignore its size, although fstat(2) returns it. Or the kernel applies that size late, and clears what a
  // READ has brought meanwhile. But a notice makes the kernel ignore the answer, so that must not have a new owner or
  // mode.
  bool grows_by_notices(const KernelInode& inode, const Attributes& attributes) const;

  // For an answer with several entries: to_tell() returns what to send about an inode, with at most the `allowed`
  // timeouts. Call tells() if the entry fits into the answer, and told_all() after the last one.
  struct Told {
    Attributes attributes;
    EntryTimes times;
  };
  Told to_tell(const KernelInode& directory, const KernelInode& inode, const Attributes& attributes,
               EntryTimes allowed);
  // `renews`: see NameTimeout::renewed.
  void tells(KernelInode& directory, KernelInode& inode, std::string_view name, const Told& told, bool renews = false);
  void told_all() { limit_.check(); }

  // Removes `count` references: the kernel has forgotten them, or did not accept the answers.
  void take_back(InodeId inode, uint64_t count);

 private:
  FileSystem& file_system_;
  KernelInodes& inodes_;
  InodeLimit& limit_;
};

}  // namespace cairn
