#include "fs/client/state/slot_allocator.h"

#include <algorithm>
#include <bit>
#include <sys/mman.h>
#include <utility>

#include "common/base/check.h"

namespace cairn {

namespace {
// A writer needs the same memory again and again, and page faults are expensive.
constexpr uint8_t kIdleCalls = 4;
}  // namespace

SlotAllocator::SlotAllocator(std::span<std::byte> mapping, uint8_t* table) : mapping_(mapping), table_(table) {
  size_t count = mapping.size() / kSegmentBytes;
  while (count > 1 && table_[count - 1] == 0)
    --count;
  segments_.resize(count);
}

SlotAllocator::~SlotAllocator() {
  ::munmap(mapping_.data(), mapping_.size());
}

bool SlotAllocator::is_valid(uint8_t kind) {
  return kind < 2 * kDataBit && slot_bytes(kind) >= kSlotBytesMin && slot_bytes(kind) <= kSegmentBytes;
}

// ---------------------------------------------------------------- taking over

std::vector<std::span<std::byte>> SlotAllocator::record_segments() const {
  std::vector<std::span<std::byte>> found;
  for (size_t index = 1; index < segments_.size(); ++index) {
    if (is_valid(table_[index]) && table_[index] < kDataBit)
      found.push_back(mapping_.subspan(index * kSegmentBytes, kSegmentBytes));
  }
  return found;
}

std::span<std::byte> SlotAllocator::slot_at(const std::byte* at, Use use) const {
  if (std::less()(at, mapping_.data())) return {};
  const size_t offset = reinterpret_cast<uintptr_t>(at) - reinterpret_cast<uintptr_t>(mapping_.data());
  const size_t index = offset / kSegmentBytes;
  if (index == 0 || index >= segments_.size()) return {};
  const uint8_t kind = table_[index];
  if (!is_valid(kind) || (kind >= kDataBit) != (use == Use::kData)) return {};
  return mapping_.subspan(offset - offset % slot_bytes(kind), slot_bytes(kind));
}

void SlotAllocator::claim(const std::byte* slot) {
  segments_[offset_of(slot) / kSegmentBytes].free.push_back(offset_of(slot) % kSegmentBytes);
}

void SlotAllocator::begin() {
  for (size_t index = 1; index < segments_.size(); ++index) {
    Segment& segment = segments_[index];
    if (table_[index] == 0) unused_.push_back(index);
    if (!is_valid(table_[index])) continue;
    std::vector<uint32_t> claimed = std::exchange(segment.free, {});
    std::ranges::sort(claimed);
    const auto bytes = static_cast<uint32_t>(slot_bytes(table_[index]));
    for (uint32_t offset : claimed) {
      for (; segment.untouched < offset; segment.untouched += bytes)
        segment.free.push_back(segment.untouched);
      segment.untouched += bytes;
    }
    segment.used = static_cast<uint32_t>(claimed.size());
    list(index);
  }
}

// ---------------------------------------------------------------- slots

void SlotAllocator::list(size_t index) {
  if (!std::exchange(segments_[index].listed, true)) with_room_[table_[index]].push_back(index);
}

size_t SlotAllocator::segment_with_room(uint8_t kind) {
  for (std::vector<size_t>& listed = with_room_[kind]; !listed.empty(); listed.pop_back()) {
    Segment& segment = segments_[listed.back()];
    if (!segment.free.empty() || segment.untouched < kSegmentBytes) return listed.back();
    segment.listed = false;
  }
  return add_segment(kind);
}

size_t SlotAllocator::add_segment(uint8_t kind) {
  if (unused_.empty()) {
    // The limits for requests, written data and inodes keep the use far below the size of the mapping.
    CHECK(segments_.size() < mapping_.size() / kSegmentBytes);
    unused_.push_back(segments_.size());
    segments_.emplace_back();
  }
  const size_t index = unused_.back();
  unused_.pop_back();
  table_[index] = kind;
  list(index);
  return index;
}

std::span<std::byte> SlotAllocator::allocate(size_t bytes, Use use) {
  CHECK(bytes <= kSegmentBytes);
  if (use == Use::kData) free_returned();
  const auto logarithm = static_cast<uint8_t>(std::bit_width(std::max(bytes, kSlotBytesMin) - 1));
  const uint8_t kind = logarithm + (use == Use::kData ? kDataBit : 0);
  const size_t index = segment_with_room(kind);
  Segment& segment = segments_[index];
  size_t offset = segment.untouched;
  if (segment.free.empty()) {
    segment.untouched += slot_bytes(kind);
  } else {
    offset = segment.free.back();
    segment.free.pop_back();
  }
  ++segment.used;
  segment.idle = 0;
  return mapping_.subspan(index * kSegmentBytes + offset, slot_bytes(kind));
}

void SlotAllocator::populate(const std::byte* slot) {
  if (!std::exchange(segments_[offset_of(slot) / kSegmentBytes].populated, true)) map_pages(slot);
}

void SlotAllocator::map_pages(const std::byte* slot) const {
  ::madvise(&mapping_[offset_of(slot) / kSegmentBytes * kSegmentBytes], kSegmentBytes, MADV_POPULATE_WRITE);
}

std::vector<const std::byte*> SlotAllocator::reserve_whole(size_t count) {
  constexpr auto kWhole = static_cast<uint8_t>(std::countr_zero(kSegmentBytes) + kDataBit);
  free_returned();
  std::vector<size_t>& listed = with_room_[kWhole];
  for (size_t i = 0; i < listed.size() && count > 0; ++i)
    count -= segments_[listed[i]].used == 0 ? 1 : 0;
  std::vector<const std::byte*> added;
  for (; count > 0; --count) {
    added.push_back(&mapping_[add_segment(kWhole) * kSegmentBytes]);
    std::rotate(listed.begin(), listed.end() - 1, listed.end());
  }
  return added;
}

void SlotAllocator::free(const std::byte* slot) {
  const size_t index = offset_of(slot) / kSegmentBytes;
  segments_[index].free.push_back(offset_of(slot) % kSegmentBytes);
  --segments_[index].used;
  list(index);
}

void SlotAllocator::free_later(const std::byte* slot) {
  const std::scoped_lock lock(returned_mutex_);
  returned_.push_back(slot);
}

void SlotAllocator::free_returned() {
  const std::scoped_lock lock(returned_mutex_);
  for (const std::byte* slot : returned_)
    free(slot);
  returned_.clear();
}

void SlotAllocator::trim() {
  free_returned();
  for (std::vector<size_t>& listed : with_room_) {
    std::erase_if(listed, [this](size_t index) {
      Segment& segment = segments_[index];
      if (segment.used > 0 || ++segment.idle < kIdleCalls) return false;
      // Another use needs a segment that reads as zeros.
      if (::madvise(&mapping_[index * kSegmentBytes], kSegmentBytes, MADV_REMOVE) != 0) return false;
      table_[index] = 0;
      segment = {};
      unused_.push_back(index);
      return true;
    });
  }
}

}  // namespace cairn
