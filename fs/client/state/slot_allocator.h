// SlotAllocator divides a shared mapping into slots whose sizes are powers of two. Each segment of the mapping has
// slots of one size, either for records or for file data. Only this assignment is stored in the mapping: the next
// process finds out which slots are in use, and reports them with claim().
//
// Event-loop thread only, except for free_later() and map_pages(). Owns the mapping.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <mutex>
#include <span>
#include <vector>

#include "common/base/units.h"

namespace cairn {

class SlotAllocator {
 public:
  static constexpr size_t kSegmentBytes = kMiB;  // also the largest slot
  static constexpr size_t kSlotBytesMin = 64;
  enum class Use : uint8_t { kRecords, kData };

  // `table` is in the first segment, which has no slots. It has one byte per segment, 0 if that is unused.
  SlotAllocator(std::span<std::byte> mapping, uint8_t* table);
  ~SlotAllocator();
  SlotAllocator(const SlotAllocator&) = delete;
  SlotAllocator& operator=(const SlotAllocator&) = delete;

  // ---- taking over: call claim() for each slot that is in use, and then begin()
  // All slots for records, used or not.
  std::vector<std::span<std::byte>> record_segments() const;
  // The slot around `at`. Empty if there is none for this use.
  std::span<std::byte> slot_at(const std::byte* at, Use use) const;
  void claim(const std::byte* slot);
  void begin();

  // A slot of at least `bytes`, which must not exceed kSegmentBytes. A slot for a record is all zeros, or as it was
  // freed.
  std::span<std::byte> allocate(size_t bytes, Use use);
  // Maps all pages of the slot's segment, unless this was done before.
  void populate(const std::byte* slot);
  // Adds segments until `count` of the largest slots for data are free, and returns the new ones. They are used last.
  std::vector<const std::byte*> reserve_whole(size_t count);
  // Thread-safe, also while the segment is in use: its content does not change.
  void map_pages(const std::byte* slot) const;
  void free(const std::byte* slot);
  // Thread-safe: an I/O thread may be the last user of file data.
  void free_later(const std::byte* slot);
  // Returns the memory of segments that have been empty for some calls to the kernel.
  void trim();

  std::span<std::byte> mapping() const { return mapping_; }

 private:
  static constexpr uint8_t kDataBit = 32;  // in `table`; the lower bits are the logarithm of the slots' size
  struct Segment {
    uint32_t used = 0;
    uint32_t untouched = 0;      // offset of the first slot that was never used
    std::vector<uint32_t> free;  // offsets; before begin(), those that were claimed
    bool listed = false;         // in with_room_
    bool populated = false;
    uint8_t idle = 0;            // calls of trim() since it became empty
  };

  static size_t slot_bytes(uint8_t kind) { return size_t{1} << (kind % kDataBit); }
  static bool is_valid(uint8_t kind);
  size_t offset_of(const std::byte* at) const { return static_cast<size_t>(at - mapping_.data()); }
  void list(size_t index);
  void free_returned();
  size_t segment_with_room(uint8_t kind);
  size_t add_segment(uint8_t kind);

  std::span<std::byte> mapping_;
  uint8_t* table_;
  std::vector<Segment> segments_;  // up to the last one that was ever used
  std::array<std::vector<size_t>, size_t{2} * kDataBit> with_room_;
  std::vector<size_t> unused_;
  std::mutex returned_mutex_;
  std::vector<const std::byte*> returned_;  // guarded by returned_mutex_
};

}  // namespace cairn
