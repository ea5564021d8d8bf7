#include "master/changes/change_readers.h"

#include <algorithm>
#include <map>
#include <utility>

#include "common/base/units.h"
#include "master/changes/read_start.h"

namespace cairn {
namespace {

constexpr Duration kReaderWaitMax = std::chrono::seconds(20);
constexpr Duration kReaderMargin = std::chrono::milliseconds(500);  // before the request's own deadline
constexpr Duration kFollowPause = std::chrono::milliseconds(10);    // limits the work for busy lists
constexpr size_t kFollowedBytesMax = kMiB;                          // of one list at a time

Result<ChangeList> head_of(const Machine& machine, InodeId top, ReadMode mode) {
  return machine.read(mode, [top](const RecordReader& records) -> Result<ChangeList> {
    const ChangeList* list = records.change_lists.find(top);
    if (list == nullptr || !list->on) return ErrorCode::kNotFound;
    return *list;
  });
}

}  // namespace

Task<Result<ReadChangesReply>> ChangeReaders::read(ReadChangesRequest request, ExportedTops exports,
                                                   TimePoint deadline) {
  const Clock& clock = core_.world().clock();
  const Duration wait_time = std::min<Duration>(std::chrono::milliseconds(request.wait_ms), kReaderWaitMax);
  const TimePoint until = std::min(clock.now() + wait_time, deadline - kReaderMargin);
  const Result<void> current = co_await core_.log().read_barrier();
  if (!current) co_return current.error();
  for (;;) {
    auto ask = [machine = &core_.machine(), request, exports] { return read_change_page(*machine, request, exports); };
    Result<ListedPage> page = co_await core_.pools().changes->run(std::move(ask));
    if (!page) co_return page.error();
    const ReadChangesReply& reply = page->reply;
    if (!reply.changes.empty() || reply.next.record < reply.end || page->is_last || clock.now() >= until)
      co_return std::move(page->reply);
    request.after = co_await wait(std::move(*page), until);
  }
}

Task<ChangePosition> ChangeReaders::wait(ListedPage page, TimePoint until) {
  const auto waiter = std::make_shared<Waiter>(core_.world().executor());
  waiter->top = page.top;
  waiter->above = std::move(page.above);
  waiter->position = page.reply.next;
  waiters_.push_back(waiter);
  has_new_waiter_ = true;
  core_.applied().notify_all();
  if (!std::exchange(following_, true)) tasks_.spawn(follow_lists());
  if (!waiter->woken) (void)co_await waiter->wake.wait_until(core_.world().clock(), until);
  co_return waiter->position;
}

// Runs while readers wait.
Task<void> ChangeReaders::follow_lists() {
  for (uint64_t applied = 0; !waiters_.empty();) {
    if (!has_new_waiter_ && applied == core_.machine().applied_index()) co_await core_.applied().wait();
    has_new_waiter_ = false;
    applied = core_.machine().applied_index();
    std::map<InodeId, ChangePosition> earliest;  // by list
    std::erase_if(waiters_, [&earliest](const std::weak_ptr<Waiter>& weak) {
      const std::shared_ptr<Waiter> waiter = weak.lock();
      if (!waiter || waiter->woken) return true;
      ChangePosition& position = earliest.try_emplace(waiter->top, waiter->position).first->second;
      if (waiter->position.record < position.record) position = waiter->position;
      return false;
    });
    for (const auto& [top, position] : earliest)
      co_await follow(top, position);
    (void)co_await tasks_.sleep_for(kFollowPause);
  }
  following_ = false;
}

Task<void> ChangeReaders::follow(InodeId top, ChangePosition from) {
  const Result<ChangeList> list = head_of(core_.machine(), top, ReadMode::kMemoryOnly);
  if (list && list->id == from.list && list->next == from.record) co_return;
  auto ask = [machine = &core_.machine(), top, from] { return Result<News>(scan(*machine, top, from.record)); };
  const Result<News> news = co_await core_.pools().changes->run(std::move(ask));
  if (!news) co_return;
  for (const std::weak_ptr<Waiter>& weak : waiters_) {
    if (const std::shared_ptr<Waiter> waiter = weak.lock(); waiter && waiter->top == top) tell(*waiter, *news);
  }
}

// After any trouble all readers are woken, and find its cause themselves.
ChangeReaders::News ChangeReaders::scan(const Machine& machine, InodeId top, uint64_t from) {
  const Result<ChangeList> list = head_of(machine, top, ReadMode::kMayBlock);
  News news{
      .list = list ? list->id : 0, .from = from, .end = from, .concerns_all = !list, .directories = {}, .changed = {}};
  for (size_t bytes = 0; !news.concerns_all && news.end < list->next; ++news.end) {
    const Result<ChangeRecord> record = read_change_record(machine, top, news.end, bytes);
    news.concerns_all = !record || bytes > kFollowedBytesMax;
    if (!record) break;
    for (const ChangeRecord::Directory& directory : record->directories)
      news.directories.insert(directory.inode);
    for (const ChangeRecord::Item& item : record->items) {
      if (item.kind == ChangeKind::kGap) news.concerns_all = true;
      if (item.type == FileType::kDirectory || item.replaced) news.changed.insert({item.inode, item.replaced});
    }
  }
  return news;
}

// A reader that began to wait during the scan may be before its start. The next scan includes that reader.
void ChangeReaders::tell(Waiter& waiter, const News& news) {
  const bool is_valid = !news.concerns_all && waiter.position.list == news.list;
  if (waiter.woken || (is_valid && (waiter.position.record < news.from || waiter.position.record >= news.end))) return;
  const auto has_changed = [&news](InodeId directory) { return news.changed.contains(directory); };
  if (is_valid && !news.directories.contains(waiter.above.front()) && std::ranges::none_of(waiter.above, has_changed)) {
    waiter.position.record = news.end;
    return;
  }
  waiter.woken = true;
  waiter.wake.notify_all();
}

}  // namespace cairn
