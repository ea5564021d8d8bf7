#include "fs/client/cache/range_cache.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>

namespace cairn {

namespace {
constexpr Duration kContendedFor = std::chrono::minutes(1);
constexpr size_t kContendedFilesMax = 16 * 1024;
constexpr uint64_t kPageOverheadBytes = 256;

// Buffer::allocate() would take a whole page, also for a few bytes.
Buffer compact_copy(const Payload& data, uint64_t begin, uint64_t end) {
  const auto copy = std::make_shared<std::string>();
  copy->reserve(end - begin);
  uint64_t at = 0;
  for (const Buffer& buffer : data) {
    const uint64_t from = std::max(begin, at);
    const uint64_t to = std::min(end, at + buffer.size());
    if (from < to) copy->append(buffer.view().substr(from - at, to - from));
    at += buffer.size();
  }
  return Buffer::adopt({copy, reinterpret_cast<std::byte*>(copy->data())}, copy->size());
}
}  // namespace

const RangeCache::Entry* RangeCache::entry_of(const Key& key, Content content) const {
  const auto found = entries_.find(key);
  return found != entries_.end() && found->second.content == content ? &found->second : nullptr;
}

std::optional<Buffer> RangeCache::find(InodeId inode, Content content, Range range) const {
  for (const uint64_t unit : {kPageBytes, kWindowBytes}) {
    const Entry* entry = entry_of({inode, unit, range.offset / unit}, content);
    const uint64_t begin = range.offset % unit;
    if (entry && begin + range.size <= entry->data.size()) return entry->data.slice(begin, range.size);
  }
  return std::nullopt;
}

// An entry that is replaced keeps its place in the queue.
void RangeCache::put(const Key& key, Content content, Buffer data, uint64_t bytes) {
  Queue& queue = queue_of(key);
  const auto [place, is_new] = entries_.try_emplace(key);
  Entry& entry = place->second;
  if (is_new) entry.in_queue = queue.keys.insert(queue.keys.end(), key);
  entry.content = content;
  entry.data = std::move(data);
  queue.bytes -= std::exchange(entry.bytes, bytes);
  queue.bytes += bytes;
  while (queue.bytes > queue.bytes_max)
    erase(entries_.find(queue.keys.front()));
}

RangeCache::Entries::iterator RangeCache::erase(Entries::iterator entry) {
  Queue& queue = queue_of(entry->first);
  queue.bytes -= entry->second.bytes;
  queue.keys.erase(entry->second.in_queue);
  return entries_.erase(entry);
}

void RangeCache::forget(InodeId inode) {
  for (auto it = entries_.lower_bound({.inode = inode}); it != entries_.end() && it->first.inode == inode;)
    it = erase(it);
}

void RangeCache::lease_ended(InodeId inode, TimePoint now) {
  forget(inode);
  if (contended_until_.size() >= kContendedFilesMax && !contended_until_.contains(inode)) contended_until_.clear();
  contended_until_[inode] = now + kContendedFor;
}

void RangeCache::clear() {
  while (!entries_.empty())
    erase(entries_.begin());
  contended_until_.clear();
}

// ---------------------------------------------------------------- written pages

void RangeCache::put_pages(InodeId inode, Content content, const Payload& data, const std::vector<uint64_t>& pages) {
  forget(inode);
  const uint64_t size = payload_size(data);
  if (size > kWrittenFileBytesMax) return;
  for (const uint64_t page : pages) {
    const uint64_t begin = page * kPageBytes;
    const uint64_t end = std::min(size, begin + kPageBytes);
    if (begin < end)
      put({inode, kPageBytes, page}, content, compact_copy(data, begin, end), end - begin + kPageOverheadBytes);
  }
}

void RangeCache::relabel(InodeId inode, Content from, Content to) {
  for (auto it = entries_.lower_bound({.inode = inode}); it != entries_.end() && it->first.inode == inode;) {
    if (it->second.content == from) {
      it->second.content = to;
      ++it;
    } else {
      it = erase(it);
    }
  }
}

// ---------------------------------------------------------------- windows

RangeCache::Range RangeCache::widen(InodeId inode, Content content, Range wanted, uint64_t file_bytes, TimePoint now) {
  if (wanted.size == 0 || wanted.size >= kWindowBytes || wanted.offset % kWindowBytes + wanted.size > kWindowBytes)
    return wanted;
  const auto contended = contended_until_.find(inode);
  if (contended == contended_until_.end() || contended->second < now) return wanted;
  // Read the whole window if this is the second read in it, or if the one before it was read completely.
  const uint64_t index = wanted.offset / kWindowBytes;
  const Entry* before = index > 0 ? entry_of({inode, kWindowBytes, index - 1}, content) : nullptr;
  if (!entry_of({inode, kWindowBytes, index}, content) && (!before || before->data.empty())) {
    put_window(inode, content, wanted.offset, {});
    return wanted;
  }
  const uint64_t begin = index * kWindowBytes;
  return {.offset = begin, .size = static_cast<uint32_t>(std::min(kWindowBytes, file_bytes - begin))};
}

void RangeCache::put_window(InodeId inode, Content content, uint64_t offset, Buffer data) {
  put({inode, kWindowBytes, offset / kWindowBytes}, content, std::move(data), kWindowBytes);
}

}  // namespace cairn
