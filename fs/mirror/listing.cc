#include "fs/mirror/listing.h"

#include <algorithm>
#include <utility>

namespace cairn::mirror {

namespace {
constexpr size_t kListedAtOnce = 1000;
}  // namespace

Task<Result<void>> Listing::read_page() {
  size_t count = kListedAtOnce;
  if (wanted_) {
    const auto first = std::ranges::upper_bound(*wanted_, cookie_);
    ended_ = first == wanted_->end();
    if (ended_) co_return Result<void>();
    cookie_ = *first - 1;
    count = std::min(count, static_cast<size_t>(wanted_->end() - first));
  }
  Result<FileSystem::Listing> page =
      co_await fs_->read_directory(directory_, cookie_, static_cast<uint32_t>(count), with_ == With::kAttributes);
  if (!page) co_return page.error();
  page_ = std::move(page->entries);
  ended_ = page->end || page_.empty();
  if (!page_.empty()) cookie_ = page_.back().cookie;
  if (wanted_)
    std::erase_if(page_,
                  [this](const DirectoryEntry& entry) { return !std::ranges::binary_search(*wanted_, entry.cookie); });
  std::ranges::reverse(page_);
  co_return Result<void>();
}

Task<Result<std::optional<DirectoryEntry>>> Listing::next() {
  while (page_.empty()) {
    if (ended_) co_return std::nullopt;
    const Result<void> read = co_await read_page();
    if (!read) co_return read.error();
  }
  DirectoryEntry entry = std::move(page_.back());
  page_.pop_back();
  if (with_ == With::kAttributes && !entry.attributes) {
    const Result<Attributes> attributes = co_await attributes_of(*fs_, entry.inode);
    if (!attributes) co_return attributes.error().in(entry.name);
    entry.attributes = *attributes;
  }
  co_return entry;
}

Task<Result<std::optional<ChunkLocation>>> ChunkListing::next() {
  while (page_.empty()) {
    if (index_ >= end_index_) co_return std::nullopt;
    const auto count = static_cast<uint32_t>(std::min<uint64_t>(end_index_ - index_, UINT32_MAX));
    Result<std::vector<ChunkLocation>> page = co_await fs_.layout(file_, index_, count);
    if (!page) co_return page.error();
    page_ = std::move(*page);
    index_ = page_.size() >= kLayoutChunksMax ? page_.back().index + 1 : index_ + count;
    std::ranges::reverse(page_);
  }
  ChunkLocation chunk = std::move(page_.back());
  page_.pop_back();
  co_return chunk;
}

Task<Result<Attributes>> look_up(FileSystem& fs, InodeId directory, std::string name) {
  const Result<Entry> entry = co_await fs.lookup(directory, std::move(name));
  if (!entry) co_return entry.error();
  co_return entry->attributes;
}

Task<Result<Attributes>> attributes_of(FileSystem& fs, InodeId inode) {
  const Result<AttributesView> view = co_await fs.get_attributes(inode);
  if (!view) co_return view.error();
  co_return view->attributes;
}

}  // namespace cairn::mirror
