#include "fs/fuse/open_directory.h"

#include <algorithm>

namespace cairn {

std::optional<size_t> DirectoryPage::position_after(uint64_t cookie) const {
  if (cookie == after) return 0;
  auto found = std::ranges::lower_bound(entries, cookie, {}, &DirectoryEntry::cookie);
  if (found == entries.end() || found->cookie != cookie) return std::nullopt;
  return static_cast<size_t>(found - entries.begin()) + 1;
}

const DirectoryPage* OpenDirectory::page(uint64_t cookie, bool plus, TimePoint now) {
  if (cookie == 0) return nullptr;  // a rewound directory is listed again
  auto serves = [&](const std::optional<DirectoryPage>& page) {
    if (!page || (plus && !page->plus)) return false;
    if (now - page->asked > kOldListingTime && names_changed(*page)) return false;
    std::optional<size_t> position = page->position_after(file_system_cookie(cookie));
    return position && (*position < page->entries.size() || page->end);
  };
  if (serves(page_)) return &*page_;
  if (!serves(next_)) return nullptr;
  page_ = std::exchange(next_, std::nullopt);
  return &*page_;
}

const DirectoryPage& OpenDirectory::store(DirectoryPage page, bool rewound) {
  if (rewound || !last_cookie_) last_cookie_ = page.last_cookie;
  cut_off(page);
  next_.reset();
  ahead_ = 0;
  return page_.emplace(std::move(page));
}

void OpenDirectory::cut_off(DirectoryPage& page) const {
  uint64_t last = last_cookie_.value_or(UINT64_MAX);
  auto later = std::ranges::upper_bound(page.entries, last, {}, &DirectoryEntry::cookie);
  if (later != page.entries.end()) page.end = true;
  page.entries.erase(later, page.entries.end());
  if (page.entries.empty() || page.entries.back().cookie == last) page.end = true;
}

std::optional<OpenDirectory::Ahead> OpenDirectory::begin_ahead() {
  if (!page_ || page_->end || next_ || ahead_ != 0) return std::nullopt;
  ahead_ = ++aheads_;
  return Ahead{.number = ahead_, .after = page_->entries.back().cookie};
}

void OpenDirectory::read_ahead(uint64_t number, std::optional<DirectoryPage> page) {
  if (ahead_ != number) return;
  ahead_ = 0;
  if (page) cut_off(*page);
  next_ = std::move(page);
}

void OpenDirectory::given(size_t entries) {
  given_ = entries;
  looked_up_before_ = directory_->names_looked_up();
}

bool OpenDirectory::looks_at_each() const {
  return given_ > 0 && 2 * (directory_->names_looked_up() - looked_up_before_) > given_;
}

uint64_t OpenDirectories::open(InodeRef directory) {
  handles_.emplace(next_, std::make_shared<OpenDirectory>(std::move(directory)));
  keep(next_);
  return next_++;
}

void OpenDirectories::keep(uint64_t handle) {
  std::shared_ptr<OpenDirectory> open = find(handle);
  if (!memory_ || !open) return;
  memory_->put(open->record_,
               KeptDirectoryHandle{
                   .handle = handle, .inode = open->inode().id().value, .last_cookie = open->last_cookie_.value_or(0)});
}

void OpenDirectories::release(uint64_t handle) {
  if (auto open = handles_.extract(handle)) open.mapped()->record_.erase();  // a request may still use it
}

void OpenDirectories::keep_in(StateMemory& memory, KernelInodes& inodes) {
  memory_ = &memory;
  for (auto& [record, kept, tail, data] : memory.take<KeptDirectoryHandle>()) {
    auto open = std::make_shared<OpenDirectory>(inodes.get(InodeId(kept.inode)));
    if (kept.last_cookie != 0) open->last_cookie_ = kept.last_cookie;
    open->record_ = std::move(record);
    handles_.emplace(kept.handle, std::move(open));
    next_ = std::max(next_, kept.handle + 1);
  }
}

std::shared_ptr<OpenDirectory> OpenDirectories::find(uint64_t handle) const {
  auto found = handles_.find(handle);
  return found == handles_.end() ? nullptr : found->second;
}

}  // namespace cairn
