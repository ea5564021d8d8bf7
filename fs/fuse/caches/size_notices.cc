#include "fs/fuse/caches/size_notices.h"

namespace cairn {

Task<bool> SizeNotices::extend(InodeRef inode, uint64_t size) {
  if (inode->size().extending()) {
    co_await finished_.wait();
    co_return false;
  }
  inode->report(&KernelSize::set_extending, true);
  const ByteRange added{inode->size().min(), kFileEnd};
  inode->report(&KernelSize::set, size);
  // The size may include an unanswered write, in whose place the kernel's last page still has zeros.
  if (inode->traffic().written_directly() && inode->may_have_pages()) co_await pages_.drop_range(inode, added);
  co_await send(inode, size);
  inode->report(&KernelSize::set_extending, false);
  finished_.notify_all();
  // If another mount has truncated the file meanwhile, the last page may now show zeros past the end.
  if (inode->size().may_end_before(size)) (void)co_await pages_.drop_all(inode);
  co_return true;
}

Task<void> SizeNotices::wait(InodeRef inode) {
  while (inode->size().extending())
    co_await finished_.wait();
}

// The kernel sets the size, and then locks the last page. So a notice that blocks has already taken effect.
Task<void> SizeNotices::send(InodeRef inode, uint64_t size) {
  const NotifierOptions& options = notifications_.options();
  Notifications::CallPtr call =
      notifications_.send({.kind = Notification::Kind::kSize, .inode = inode->id(), .size = size});
  std::optional<int> answer = co_await notifications_.answer_within(call, options.patience);
  if (!answer && inode->traffic().partial_pages({size - 1, size}, kNever).empty())
    answer = co_await notifications_.answer_within(call, options.long_patience);
  if (!answer) notifications_.leave(call);
}

}  // namespace cairn
