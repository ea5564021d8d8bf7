#include "fs/fuse/replay/list_readers.h"

#include <algorithm>
#include <set>
#include <utility>

#include "common/base/log.h"
#include "fs/fuse/replay/list_request.h"

namespace cairn {
namespace {

constexpr Duration kFindListsPause = std::chrono::seconds(1);  // also after each further page of lists
constexpr Duration kReadAgainPause = std::chrono::milliseconds(200);
constexpr Duration kPagePause =
    std::chrono::milliseconds(20);         // so that a busy writer does not cause a page per change
constexpr size_t kPagesMax = 4096;         // without further ones, the next process only repeats more events
constexpr size_t kAlwaysFollowedMax = 16;  // a node of Kubernetes sees the lists of all volumes
constexpr uint32_t kListWaitMs = 5000;
// A list that appears with fewer records has just begun. A longer one was moved here, and its history is not news.
constexpr uint64_t kNewListRecordsMax = 1000;

ForeignChange::Place place_of(InodeId directory, const std::string& path, bool has_name) {
  if (!directory || !has_name) return {.directory = directory, .name = {}};
  return {.directory = directory, .name = path.substr(path.rfind('/') + 1)};
}

// kReadOnly: the directory only leads to an export.
bool is_refusal(ErrorCode code) {
  return code == ErrorCode::kPermission || code == ErrorCode::kAccess || code == ErrorCode::kReadOnly;
}

bool is_below_any(std::string path, const std::set<std::string>& tops) {
  for (size_t slash = path.rfind('/'); slash != std::string::npos; slash = path.rfind('/')) {
    path.resize(slash);
    if (tops.contains(path)) return true;
  }
  return false;
}

}  // namespace

ListReaders::ListReaders(fuse_ops::Mount& mount, ReplayQueue& queue, Condition& changed, TaskGroup& tasks,
                         StateMemory& memory, std::string root_path)
    : mount_(mount),
      queue_(queue),
      changed_(changed),
      tasks_(tasks),
      memory_(memory),
      root_path_(std::move(root_path)) {
  for (StateMemory::Found<KeptListPosition>& kept : memory.take<KeptListPosition>()) {
    List& list = lists_[InodeId(kept.value.directory)];
    list.position = {kept.value.list, kept.value.record, static_cast<uint32_t>(kept.value.item)};
    list.is_followed = true;
    list.record = std::move(kept.record);
  }
}

void ListReaders::complain(const std::string& reason) {
  if (std::exchange(complaint_, reason) != reason && !reason.empty() && !tasks_.stop_requested())
    log_warning("mount.no_inotify", "reason={}", quoted(reason));
}

// ---------------------------------------------------------------- finding lists

Task<Result<std::vector<ChangeListInfo>>> ListReaders::lists_in_mount() {
  const InodeId root = mount_.inodes.root().id();
  Result<ChangeListsReply> page = co_await ask_as_mount(&mount_, root, ChangeListsRequest{});
  if (!page && !is_refusal(page.code())) co_return page.error();
  std::vector<ChangeListInfo> found;
  if (page && !page->lists.empty()) {
    // A list that is off counts, too. Otherwise it would look new when it is turned on again.
    const auto on = std::ranges::find_if(page->lists, &ChangeListInfo::on);
    const ChangeListInfo& above = on != page->lists.end() ? *on : page->lists.front();
    found.push_back({.path = ".", .on = above.on, .directory = root, .end = above.end});
    if (above.on) co_return found;
  }
  uint64_t after = 0;
  for (int pages = 0; pages == 0 || after != 0; ++pages) {
    if (pages > 1) (void)co_await tasks_.sleep_for(kFindListsPause);
    page = co_await ask_as_mount(&mount_, root, ChangeListsRequest{.below = true, .after = after});
    if (!page) co_return page.error();
    after = page->next;
    for (ChangeListInfo& list : page->lists) {
      list.path = '.' + list.path.substr(list.path.starts_with(root_path_) ? root_path_.size() : 0);
      found.push_back(std::move(list));
    }
  }
  co_return found;
}

// A list that is not followed yet begins at its end of the previous round, when no program can have watched it.
void ListReaders::take_lists(const std::vector<ChangeListInfo>& found) {
  std::set<std::string> tops;
  std::set<InodeId> existing;
  for (const ChangeListInfo& info : found) {
    if (info.on) tops.insert(info.path);
    existing.insert(info.directory);
  }
  complain(tops.empty() ? "no directory of this mount has a list of changes: run 'cairn changes on DIRECTORY'" : "");
  std::erase_if(lists_, [&](const auto& one) { return !one.second.has_reader && !existing.contains(one.first); });
  for (auto& [top, list] : lists_)
    list.is_wanted = false;
  for (const ChangeListInfo& info : found) {
    const auto [at, is_new] = lists_.try_emplace(info.directory);
    List& list = at->second;
    list.path = info.path;
    list.is_wanted = info.on && !is_below_any(info.path, tops);
    const bool has_begun = has_looked_ && info.end.record < kNewListRecordsMax;
    if (is_new) list.position = has_begun ? ChangePosition{info.end.list} : info.end;
    if (is_new && has_looked_ && !has_begun) queue_.add_gap();
    list.is_followed = list.is_wanted &&
                       (list.is_followed || tops.size() <= kAlwaysFollowedMax || mount_.notifier.knows(info.directory));
    if (!list.is_followed && !list.has_reader) list.position = info.end;
    if (list.is_followed && !std::exchange(list.has_reader, true)) tasks_.spawn(read(info.directory));
  }
  has_looked_ = !tops.contains(".");
  changed_.notify_all();
}

Task<void> ListReaders::find_lists() {
  while (!tasks_.stop_requested()) {
    const Result<std::vector<ChangeListInfo>> found = co_await lists_in_mount();
    if (found) take_lists(*found);
    if (!found && is_refusal(found.code()))
      complain("this client's exports hide the lists of changes below its root: mount the directory of a list");
    (void)co_await tasks_.sleep_for(kFindListsPause);
  }
}

// ---------------------------------------------------------------- reading

Task<void> ListReaders::read(InodeId top) {
  List& list = lists_.at(top);
  pages_.push_back({.end_serial = 0, .top = top, .next = list.position});
  keep_positions();
  for (bool was_refused = false; list.is_wanted && !tasks_.stop_requested();) {
    if (queue_.is_full()) {
      co_await changed_.wait();
      continue;
    }
    const Result<ReadChangesReply> page = co_await ask_as_mount(
        &mount_, top, ReadChangesRequest{.after = list.position, .wait_ms = kListWaitMs, .for_all_users = true});
    if (page) take_page(top, *page);
    if (!page && is_refusal(page.code()) && !was_refused)
      log_warning("mount.no_inotify", "reason={}", quoted(list.path + ": " + page.error().context));
    was_refused = !page && (was_refused || is_refusal(page.code()));
    if (!page || page->next.record >= page->end) (void)co_await tasks_.sleep_for(page ? kPagePause : kReadAgainPause);
  }
  list.has_reader = false;
  if (!list.is_wanted) list.record.erase();
}

void ListReaders::take_page(InodeId top, const ReadChangesReply& page) {
  List& list = lists_.at(top);
  for (const ListedChange& change : page.changes) {
    if (change.kind == ChangeKind::kGap) {
      log_warning("mount.inotify_gap", "path={} reason={}", quoted(list.path), quoted(change.text));
      queue_.add_gap();
    }
    if (change.kind > ChangeKind::kAttributes || change.author >= page.authors.size() ||
        page.authors[change.author].session == mount_.file_system.session())
      continue;
    queue_.add({.kind = change.kind,
                .type = change.type,
                .with_content = change.with_content,
                .inode = change.inode,
                .replaced = change.replaced,
                .place = place_of(change.directory, change.path, !change.name_unknown),
                .from = place_of(change.from_directory, change.from, true),
                .arrived = mount_.clock.now()});
  }
  list.position = page.next;
  if (pages_.size() < kPagesMax) pages_.push_back({.end_serial = queue_.next_serial(), .top = top, .next = page.next});
  keep_positions();
  changed_.notify_all();
}

void ListReaders::keep_positions() {
  for (; !pages_.empty() && pages_.front().end_serial <= queue_.oldest_serial(); pages_.pop_front()) {
    const Page& page = pages_.front();
    const auto list = lists_.find(page.top);
    if (list == lists_.end() || !list->second.is_wanted) continue;
    memory_.put(list->second.record,
                KeptListPosition{page.top.value, page.next.list, page.next.record, page.next.item});
  }
}

}  // namespace cairn
