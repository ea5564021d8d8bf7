#include "fs/fuse/caches/notifier.h"

#include <algorithm>
#include <cerrno>
#include <utility>

#include "common/runtime/backoff.h"

namespace cairn {

namespace {

// The kernel answers "unknown" for an inode if it has not yet processed the first reply about it. So the notification
// is repeated until the timeout in that reply has expired.
constexpr Backoff kDropPauses(2ms, 100ms);
constexpr size_t kForgetAtOnce = 8;  // inodes in parallel, when everything is invalidated

}  // namespace

// Counts the operations that stop() waits for.
class Notifier::UnderWay {
 public:
  explicit UnderWay(Notifier& notifier) : notifier_(notifier) { change(1); }
  UnderWay(const UnderWay&) = delete;
  UnderWay& operator=(const UnderWay&) = delete;
  ~UnderWay() { change(-1); }

 private:
  void change(int by) {
    notifier_.under_way_ += static_cast<size_t>(by);
    notifier_.waiting_.set(static_cast<double>(notifier_.under_way_));
    if (notifier_.under_way_ == 0) notifier_.idle_.notify_all();
  }
  Notifier& notifier_;
};

Notifier::Notifier(World& world, KernelNotifications& kernel, KernelInodes& inodes, std::function<void()> give_up,
                   NotifierOptions options)
    : world_(world),
      inodes_(inodes),
      waiting_(world.metrics().gauge("cairn_fuse_notifications_waiting", "recalls that are waiting for the kernel")),
      idle_(world.executor()),
      pages_(world, notifications_),
      sizes_(world, notifications_, pages_),
      names_(world, kernel, notifications_, inodes),
      notifications_(world, kernel, std::move(give_up), options) {}

void Notifier::begin() {
  // The kernel creates its root before it learns that the mount has ACLs. It then asks for the root's ACL in each path
  // walk by a user other than the root's owner. After this notification, it caches that ACL if its forget_cached_acl()
  // does not respect ACL_DONT_CACHE.
  notifications_.send({.kind = Notification::Kind::kAttributes, .inode = inodes_.root().id()});
}

// A lease ends in the client's tables before the kernel has dropped what it covered.
void Notifier::forget_inherited(const std::function<bool(InodeId)>& has_lease) {
  auto outdated = std::make_shared<std::vector<InodeId>>();  // shared by the workers
  const TimePoint now = world_.clock().now();
  for (InodeId id : inodes_.all()) {
    const KernelInode& inode = *inodes_.find(id);
    if (has_lease(id) && !inode.dropping()) continue;
    if (inode.may_have_pages() || now < inode.attributes_until()) outdated->push_back(id);
    if (now < inode.names().until()) notifications_.tasks().spawn(forget_names(id));
  }
  for (size_t i = 0; i < kForgetAtOnce; ++i)
    notifications_.tasks().spawn(drop_known(outdated));
}

// ---------------------------------------------------------------- recalls

Task<void> Notifier::forget_pages(InodeId id) {
  UnderWay counted(*this);
  InodeRef inode = inodes_.get(id);
  InodeRecall recall(inode, InodeRecall::kAttributes);
  inode->content_contended();
  co_await drop_pages_and_attributes(inode);
}

Task<void> Notifier::forget_attributes(InodeId id) {
  UnderWay counted(*this);
  InodeRef inode = inodes_.get(id);
  InodeRecall recall(inode, InodeRecall::kAttributes);
  co_await drop_attributes(inode);
}

// The kernel itself checks permissions to change an inode. It uses the last owner that it received, even if that was
// invalidated since. Only a lookup updates it.
Task<void> Notifier::forget_owner(InodeId id) {
  UnderWay counted(*this);
  InodeRef inode = inodes_.get(id);
  InodeRecall recall(inode, InodeRecall::kAttributes);
  inode->owner_changes();
  co_await drop_attributes(inode);
  co_await names_.expire_names_of(inode);
}

Task<void> Notifier::forget_name(InodeId id, std::string name) {
  UnderWay counted(*this);
  InodeRef directory = inodes_.get(id);
  directory->name_recalled(name);
  InodeRecall names(directory, InodeRecall::kNames);
  InodeRecall attributes(directory, InodeRecall::kAttributes);
  co_await drop_attributes(directory);
  co_await names_.expire(directory, std::move(name));
}

Task<void> Notifier::forget_names(InodeId id) {
  UnderWay counted(*this);
  InodeRef directory = inodes_.get(id);
  InodeRecall names(directory, InodeRecall::kNames);
  co_await names_.expire_all_in(directory);
}

Task<void> Notifier::forget_moved_names(InodeId id) {
  KernelInode* inode = inodes_.find(id);
  if (inode == nullptr || !inode->covers_a_name()) co_return;
  const UnderWay counted(*this);
  co_await names_.expire_names_of(InodeRef(*inode), inode->covers_name_until());
}

Task<void> Notifier::forget_everything() {
  UnderWay counted(*this);
  KernelInodes::RecallOfAll recall(inodes_);
  auto inodes = std::make_shared<std::vector<InodeId>>(inodes_.all());  // shared by the workers
  for (const InodeId id : *inodes)
    inodes_.find(id)->may_be_lost();
  TaskGroup workers(world_.executor(), world_.clock());
  for (size_t i = 0; i < kForgetAtOnce; ++i)
    workers.spawn(drop_known(inodes));
  co_await workers.stop();
  co_await names_.expire_everything();
}

void Notifier::creation_refused(InodeId id) {
  if (KernelInode* inode = inodes_.find(id)) inode->may_be_lost();
}

Task<void> Notifier::drop_known(std::shared_ptr<std::vector<InodeId>> inodes) {
  while (!inodes->empty() && !notifications_.tasks().stop_requested()) {
    InodeRef inode = inodes_.get(inodes->back());
    inodes->pop_back();
    co_await drop_pages_and_attributes(std::move(inode));
  }
}

Task<void> Notifier::drop_pages_and_attributes(InodeRef inode) {
  if (inode->size().extending()) {  // the recall may be for a truncation
    const KernelInode::Dropping dropping(*inode);
    co_await sizes_.wait(inode);
  }
  for (;;) {
    bool known = co_await pages_.drop_all(inode);
    if (known) inode->attributes_forgotten();
    if (known) co_return;
    Moment given = inode->pages_given_last();
    co_await drop_attributes(inode);
    // Repeat for a READ that came meanwhile: its data is outdated by the time this returns.
    if (inode->lookups() == 0 || inode->pages_given_last() == given) co_return;
  }
}

bool Notifier::knows(InodeId inode) const {
  const KernelInode* known = inodes_.find(inode);
  return known && known->lookups() > 0;
}

Task<void> Notifier::drop_removed(std::vector<InodeId> inodes) {
  UnderWay counted(*this);
  bool dropped = co_await let_go(inodes);
  for (size_t i = 0; !dropped && i < inodes.size(); ++i)
    co_await names_.drop_names_of(inodes_.get(inodes[i]));
}

// ---------------------------------------------------------------- other notifications

Task<void> Notifier::drop_attributes(InodeRef inode) {
  for (Backoff pauses = kDropPauses;;) {
    // The kernel has no attributes, or their timeout has expired.
    if (world_.clock().now() >= inode->attributes_until()) co_return;
    int answer = co_await notifications_.answer(
        notifications_.send({.kind = Notification::Kind::kAttributes, .inode = inode->id()}));
    if (answer != -ENOENT) {
      inode->attributes_forgotten();
      co_return;
    }
    Result<void> slept = co_await notifications_.tasks().sleep_for(pauses.next());
    if (!slept) co_return;
  }
}

Task<void> Notifier::drop_pages(InodeRef inode) {
  UnderWay counted(*this);
  (void)co_await pages_.drop_all(std::move(inode));
}

Task<void> Notifier::drop_range(InodeRef inode, ByteRange range) {
  UnderWay counted(*this);
  co_await pages_.drop_range(std::move(inode), range);
}

Task<void> Notifier::drop_moved(InodeId directory) {
  UnderWay counted(*this);
  co_await names_.drop_old_name(inodes_.get(directory));
}

Task<void> Notifier::wait_until_applied(InodeRef inode, LateAnswer late) {
  UnderWay counted(*this);
  bool applied = false;
  if (late.directory && inode->parent() == late.directory)
    applied = co_await names_.wait_for_lock(inodes_.get(late.directory), inode->name());
  if (!applied) (void)co_await notifications_.tasks().sleep_until(late.until);
  inode->report(&KernelSize::applied, late);
}

Task<bool> Notifier::let_go(std::vector<InodeId> inodes) {
  UnderWay counted(*this);
  int answer = co_await notifications_.answer(
      notifications_.send({.kind = Notification::Kind::kInodes, .inodes = std::move(inodes)}));
  co_return answer != -EINVAL;
}

Task<void> Notifier::stop() {
  co_await notifications_.tasks().stop();
  while (under_way_ > 0)
    co_await idle_.wait();
}

}  // namespace cairn
