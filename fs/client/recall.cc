#include "fs/client/recall.h"

#include <algorithm>
#include <utility>

#include "common/base/units.h"

namespace cairn {

namespace {
constexpr uint64_t kSentPerRenewalMin = 512 * kKiB;  // a seventh of the slowest link

bool has_unwritten(const Inode& inode) {
  return inode.writer() && (inode.writer()->dirty() || inode.writer()->writing_pages());
}

Task<void> forget_in_kernel(KernelCaches& kernel, const Recall& recall, bool goes) {
  if (recall.kind == RecallKind::kName) co_await kernel.forget_name(recall.inode, recall.name);
  if (recall.kind == RecallKind::kAttributes && recall.owner_changes) {
    co_await kernel.forget_owner(recall.inode);
  } else if (recall.kind == RecallKind::kAttributes) {
    co_await kernel.forget_attributes(recall.inode);
  }
  if (goes) co_await kernel.forget_pages(recall.inode);
  if (goes) co_await kernel.forget_names(recall.inode);  // if it is a directory
  if (goes || recall.kind == RecallKind::kAttributes) co_await kernel.forget_moved_names(recall.inode);
}
}  // namespace

void RecallHandler::forget_known(const Recall& recall) {
  switch (recall.kind) {
    case RecallKind::kName:
      return parts_.view.forget_name(recall.inode, recall.name);
    case RecallKind::kAttributes:
      parts_.names.forget_listing(recall.inode);  // if a directory was moved, ".." has changed
      return parts_.view.forget_attributes(recall.inode);
    case RecallKind::kContent:
    case RecallKind::kExclusive: {
      parts_.view.forget_attributes(recall.inode);
      parts_.names.lent(recall.inode);
      parts_.ranges.lease_ended(recall.inode, parts_.world.clock().now());
      const Inode* inode = parts_.inodes.find(recall.inode);
      if (inode && inode->reader()) inode->reader()->forget_layout();
      return;
    }
    case RecallKind::kReader:
    case RecallKind::kGiveBack:
    case RecallKind::kLocksBroken:
      return;
  }
}

// Call after the kernel has dropped the inode's pages, and with this written the dirty ones of mappings. Makes these
// durable, and holds READ requests until the recall is answered: they would bring back outdated pages.
Task<void> RecallHandler::write_stored(Inode& inode) {
  if (!inode.writer()) co_return;
  inode.file->hold_reads = true;
  while (has_unwritten(inode)) {
    if (inode.writer()->writing_pages()) (void)co_await parts_.leases.wait_news(kNever);
    co_await inode.writer()->give_up_lease(true);
  }
}

// A write-back can add a commit to the journal until the recall is answered. The masters would refuse that commit after
// the answer, so nothing may wait between this function and the answer.
Task<void> RecallHandler::report_commits(InodeId inode) {
  Result<void> told;
  while (told && parts_.journal.untold(inode))
    told = co_await parts_.journal.wait_told(inode, kNever);
}

Task<void> RecallHandler::handle(Recall recall) {
  const bool is_early = co_await parts_.takeover.wait_to_answer(recall);
  if (recall.kind == RecallKind::kLocksBroken) {
    co_await parts_.locks.broken(recall.inode);
    co_return;
  }
  // First report this mount's changes: the session that causes the recall must see them.
  (void)co_await parts_.journal.wait_told(recall.inode, kNever);
  // The other session may be about to remove the file's last name, so the masters must know that it is open here.
  if (Inode* open = parts_.inodes.find(recall.inode); open && parts_.files.untold(*open)) co_await tell_open_(*open);
  forget_known(recall);
  const bool goes = recall.kind == RecallKind::kContent || recall.kind == RecallKind::kExclusive;
  if (goes || recall.kind == RecallKind::kAttributes) co_await parts_.access_times.hand_over(recall.inode, goes);
  bool lowers = recall.kind == RecallKind::kReader || recall.kind == RecallKind::kExclusive;
  if (recall.kind == RecallKind::kReader) parts_.idle_leases.lower_near(recall.inode);
  if (lowers) co_await parts_.locks.hand_over(recall.inode);
  Inode& inode = parts_.inodes.get(recall.inode);
  Using use(inode);
  if (inode.file && recall.kind != RecallKind::kName) {
    parts_.files.not_here_only(inode);
    if (recall.kind != RecallKind::kReader) parts_.files.unpark(inode);
    // Release READ requests that the previous recall has held: the kernel has locked their pages, and could not drop
    // them for this recall.
    if (std::exchange(inode.file->hold_reads, false)) parts_.leases.tell_news();
    if (inode.writer() && (goes || lowers)) co_await inode.writer()->finish_batch();
    if (inode.writer()) co_await inode.writer()->give_up_lease(goes);
    if (goes) inode.file->pages_given = false;  // set again by the next read
  }
  if (parts_.view.kernel() && !is_early) co_await forget_in_kernel(*parts_.view.kernel(), recall, goes);
  do {
    if (goes) co_await write_stored(inode);
    co_await report_commits(inode.id());
  } while (goes && has_unwritten(inode));
  if (inode.writer()) inode.writer()->handed_over();
  if (!goes) co_return;
  forget_known(recall);  // again: commits have updated the cache meanwhile
  if (inode.writer()) parts_.leases.released(inode, inode.writer()->release_chunks());
}

bool RecallHandler::needs_time(uint64_t sent_bytes, bool queued) {
  const bool is_sending = sent_bytes - std::exchange(sent_bytes_, sent_bytes) >= kSentPerRenewalMin || queued;
  return std::ranges::any_of(parts_.inodes.working(), [&](const Inode* inode) {
    // The kernel keeps a page locked during its READ, so the recall cannot drop that page.
    const bool is_reading = inode->reader() && inode->reader()->waits_for_servers();
    const bool lacks_space = inode->writer() && inode->writer()->lacks_space();
    return (is_reading || lacks_space || (is_sending && has_unwritten(*inode))) && parts_.leases.recalling(*inode);
  });
}

Task<void> RecallHandler::forget_lease(InodeId id) {
  co_await parts_.takeover.wait_for_kernel();
  (void)co_await parts_.journal.wait_told(id, kNever);
  if (Inode* open = parts_.inodes.find(id); open && parts_.files.untold(*open)) co_await tell_open_(*open);
  co_await parts_.access_times.hand_over(id, false);
  co_await parts_.locks.hand_over(id);
  parts_.view.forget(id);
  parts_.ranges.lease_ended(id, parts_.world.clock().now());  // other mounts can write from now on, without a recall
  Inode* inode = parts_.inodes.find(id);
  if (!inode) co_return;
  parts_.files.unpark(*inode);
  parts_.files.not_here_only(*inode);
  if (inode->reader()) inode->reader()->forget_layout();
  if (inode->file) inode->file->pages_given = false;
  KernelCaches* kernel = parts_.view.kernel();
  if (!kernel) co_return;
  const bool directory = inode->attributes.type == FileType::kDirectory;
  // Also if the file was never read: the kernel keeps the pages that programs have written.
  co_await (directory ? kernel->forget_attributes(id) : kernel->forget_pages(id));
  if (directory) co_await kernel->forget_names(id);
  co_await kernel->forget_moved_names(id);
}

}  // namespace cairn
