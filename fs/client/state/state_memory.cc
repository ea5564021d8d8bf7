#include "fs/client/state/state_memory.h"

#include <algorithm>
#include <atomic>
#include <cstring>
#include <fmt/format.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/check.h"
#include "common/base/crc32c.h"
#include "fs/client/state/slot_allocator.h"

namespace cairn {

// The beginning of the memory.
struct StateMemory::Head {
  uint64_t magic = 0;
  uint32_t format = 0;
  uint32_t oldest_reader = 0;  // the lowest kStateFormat of a program that can read this
  uint64_t committed = 0;
  uint64_t prepared = 0;  // a transaction that counts if the kernel has the answer to `prepared_request`
  uint64_t prepared_request = 0;
  uint64_t serial = 0;
  uint64_t scratch_used_by = 0;  // a transaction
  std::array<std::byte, kScratchBytes> scratch{};
  uint64_t late_until_ns = 0;     // see note_late_answer()
  uint64_t late_noted_up_to = 0;  // a transaction; programs up to 0.6.0 commit without noting their answers
  uint64_t has_had_replayer = 0;  // format 2 implies it
};

// The content follows: a DataPlace if `has_data`, the record's struct, and its tail.
struct Record::Slot {
  uint64_t created;  // by this transaction; 0: the slot is free
  uint64_t erased;   // likewise; 0: it was not
  uint32_t checksum;
  uint32_t size : 24;
  uint32_t kind : 7;
  uint32_t has_data : 1;

  char* content() { return reinterpret_cast<char*>(this + 1); }
  const char* content() const { return reinterpret_cast<const char*>(this + 1); }
  uint32_t sum() const { return crc32c(std::string_view(content(), size), kind * 2U + has_data); }
};

namespace {
using Use = SlotAllocator::Use;

constexpr uint64_t kMagic = 0x544e4d4e52494143;  // "CAIRNMNT"
constexpr size_t kTableOffset = 128 * kKiB;
// Only used pages take memory. In the worst case, data of each slot size fills the write buffer in turn.
constexpr uint64_t kBytesBase = uint64_t{8} * 1024 * kMiB;
constexpr uint64_t kBytesPerBufferByte = 8;
constexpr uint64_t kBytesMax = uint64_t{512} * 1024 * kMiB;

struct DataPlace {
  uint64_t offset = 0;
  uint64_t size = 0;
};

// A process can die between any two instructions. The next one sees all earlier stores, so only the compiler could
// change their order.
void store_in_order(uint64_t& to, uint64_t value) {
  std::atomic_signal_fence(std::memory_order_seq_cst);
  std::atomic_ref(to).store(value, std::memory_order_relaxed);
  std::atomic_signal_fence(std::memory_order_seq_cst);
}
}  // namespace

// ---------------------------------------------------------------- opening

Result<int> StateMemory::create(uint64_t write_buffer_bytes) {
  const uint64_t wanted = std::min(kBytesBase + kBytesPerBufferByte * write_buffer_bytes, kBytesMax);
  const uint64_t bytes = wanted - wanted % SlotAllocator::kSegmentBytes;
  rlimit files{}, addresses{};
  ::getrlimit(RLIMIT_FSIZE, &files);
  ::getrlimit(RLIMIT_AS, &addresses);
  if (files.rlim_cur < bytes || addresses.rlim_cur < 2 * bytes)
    return Error(ErrorCode::kTooBig, "the limit for files or for virtual memory (ulimit -f, -v) is too low");
  const int fd = ::memfd_create("cairn-mount-state", MFD_CLOEXEC);
  if (fd < 0) return errno_error("memfd_create");
  const Head head{.magic = kMagic, .format = kStateFormatOldest, .oldest_reader = kStateFormatOldest};
  if (::ftruncate(fd, static_cast<off_t>(bytes)) == 0 && ::pwrite(fd, &head, sizeof head, 0) == sizeof head) return fd;
  Error error = errno_error("creating the mount's state");
  ::close(fd);
  return error;
}

Result<void> StateMemory::check(int fd) {
  Head head;
  if (::pread(fd, &head, sizeof head, 0) != sizeof head || head.magic != kMagic)
    return Error(ErrorCode::kCorrupt, "this is not the state of a mount");
  if (head.format >= kStateFormatOldest && head.oldest_reader <= kStateFormat) return {};
  return Error(ErrorCode::kNotSupported,
               fmt::format("the mount's state has format {}, and this program reads {} to {}: unmount and mount again",
                           head.format, kStateFormatOldest, kStateFormat));
}

// The cluster never changes, so an erased record is as good as the current one. Reads only copies of the slots.
uint64_t StateMemory::cluster_of(int fd) {
  struct stat file{};
  if (::fstat(fd, &file) != 0) return 0;
  const auto bytes = static_cast<size_t>(file.st_size);
  if (bytes < SlotAllocator::kSegmentBytes || bytes > kBytesMax) return 0;
  void* mapped = ::mmap(nullptr, bytes, PROT_READ, MAP_SHARED | MAP_NORESERVE, fd, 0);
  if (mapped == MAP_FAILED) return 0;
  const SlotAllocator slots(std::span(static_cast<std::byte*>(mapped), bytes),
                            static_cast<uint8_t*>(mapped) + kTableOffset);
  for (const std::span<std::byte> segment : slots.record_segments()) {
    const size_t slot_bytes = slots.slot_at(segment.data(), Use::kRecords).size();
    const std::vector copy(segment.begin(), segment.end());
    for (size_t offset = 0; slot_bytes != 0 && offset < copy.size(); offset += slot_bytes) {
      const Slot& slot = *reinterpret_cast<const Slot*>(&copy[offset]);
      if (slot.kind != static_cast<uint32_t>(KeptSession::kKind)) continue;
      if (slot.size > slot_bytes - sizeof slot || slot.checksum != slot.sum()) continue;
      std::string_view content(slot.content(), slot.size);
      if (const uint64_t cluster = take_from_record<KeptSession>(content).cluster; cluster != 0) return cluster;
    }
  }
  return 0;
}

Result<std::shared_ptr<StateMemory>> StateMemory::open(int fd, const std::function<bool(uint64_t)>& awaits) {
  Result<void> readable = check(fd);
  if (!readable) return readable.error();
  struct stat file{};
  if (::fstat(fd, &file) != 0) return errno_error("the mount's state");
  const auto bytes = static_cast<size_t>(file.st_size);
  if (bytes < SlotAllocator::kSegmentBytes || bytes > kBytesMax)
    return Error(ErrorCode::kCorrupt, "the mount's state has a wrong size");
  void* mapped = ::mmap(nullptr, bytes, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_NORESERVE, fd, 0);
  if (mapped == MAP_FAILED) return errno_error("mapping the mount's state");
  ::madvise(mapped, bytes, MADV_DONTDUMP);
  auto memory = std::make_shared<StateMemory>();
  memory->slots_ = std::make_shared<SlotAllocator>(std::span(static_cast<std::byte*>(mapped), bytes),
                                                   static_cast<uint8_t*>(mapped) + kTableOffset);
  Head& head = *(memory->head_ = static_cast<Head*>(mapped));
  if (head.prepared == head.committed + 1 && !awaits(head.prepared_request))
    store_in_order(head.committed, head.prepared);
  store_in_order(head.prepared, 0);
  if (head.late_noted_up_to >= head.committed)
    memory->inherited_late_until_ = TimePoint(std::chrono::nanoseconds(head.late_until_ns));
  if (memory->has_unused_scratch()) memory->hold_scratch();
  memory->find_records();
  return memory;
}

StateMemory::StateMemory() = default;
StateMemory::~StateMemory() = default;

uint32_t StateMemory::format() const {
  return enabled() ? head_->format : 0;
}

void StateMemory::require_reader(uint32_t format) {
  if (enabled()) head_->oldest_reader = std::max(head_->oldest_reader, format);
}

void StateMemory::require_format(uint32_t format) {
  require_reader(format);
  if (enabled()) head_->format = std::max(head_->format, format);
}

bool StateMemory::has_had_replayer() const {
  return enabled() && (head_->has_had_replayer != 0 || head_->format == kStateFormatOfReplays);
}

void StateMemory::note_replayer() {
  require_format(kStateFormatOfReplays);
  if (enabled()) head_->has_had_replayer = 1;
}

// Also undoes the open transaction.
void StateMemory::find_records() {
  Blocks blocks;
  for (std::span<std::byte> segment : slots_->record_segments()) {
    const size_t slot_bytes = slots_->slot_at(segment.data(), Use::kRecords).size();
    for (size_t offset = 0; offset < segment.size(); offset += slot_bytes) {
      Slot& slot = *reinterpret_cast<Slot*>(&segment[offset]);
      if (slot.created == 0) continue;
      const bool exists = slot.created <= head_->committed && (slot.erased == 0 || slot.erased > head_->committed);
      const bool intact = exists && is_intact(slot, slot_bytes, blocks);
      if (!intact) {
        damaged_ += exists ? 1 : 0;
        store_in_order(slot.created, 0);
        continue;
      }
      store_in_order(slot.erased, 0);
      slots_->claim(&segment[offset]);
      found_[slot.kind].push_back(&slot);
    }
  }
  slots_->begin();
}

// If so, also finds the record's data.
bool StateMemory::is_intact(Slot& slot, size_t slot_bytes, Blocks& blocks) {
  if (slot.size > slot_bytes - sizeof slot || slot.kind >= found_.size() || slot.checksum != slot.sum()) return false;
  if (!slot.has_data) return true;
  std::string_view content(slot.content(), slot.size);
  const auto place = take_from_record<DataPlace>(content);
  if (slot.size < sizeof place || place.offset >= slots_->mapping().size()) return false;
  const std::byte* data = &slots_->mapping()[place.offset];
  const std::span<std::byte> block = slots_->slot_at(data, Use::kData);
  if (block.empty()) return false;
  const auto offset = static_cast<size_t>(data - block.data());
  if (place.size > block.size() - offset) return false;
  auto [known, is_new] = blocks.try_emplace(block.data());
  if (is_new) {
    slots_->claim(block.data());
    known->second = buffer_of(block);
  }
  data_[&slot] = known->second.slice(offset, place.size);
  return true;
}

std::string_view StateMemory::content_of(const Slot& slot) const {
  return std::string_view(slot.content(), slot.size).substr(slot.has_data ? sizeof(DataPlace) : 0);
}

Buffer StateMemory::data_of(const Slot& slot) const {
  return slot.has_data ? data_.at(&slot) : Buffer();
}

// ---------------------------------------------------------------- records

void StateMemory::put_bytes(Record& record, RecordKind kind, std::string_view value, std::string_view tail,
                            const Buffer& data) {
  if (record && data.empty() && !record.slot_->has_data) {
    const std::string_view before = content_of(*record.slot_);
    if (before.size() == value.size() + tail.size() && before.starts_with(value) && before.ends_with(tail)) return;
  }
  DataPlace place{.size = data.size()};
  std::string_view prefix;
  if (!data.empty()) {
    CHECK(!slots_->slot_at(data.data(), Use::kData).empty());
    place.offset = static_cast<uint64_t>(data.data() - slots_->mapping().data());
    prefix = bytes_of_record(place);
  }
  const size_t size = prefix.size() + value.size() + tail.size();
  Slot& slot = *reinterpret_cast<Slot*>(slots_->allocate(sizeof(Slot) + size, Use::kRecords).data());
  char* to = slot.content();
  for (std::string_view part : {prefix, value, tail})
    to += part.copy(to, part.size());
  slot.erased = 0;
  slot.size = static_cast<uint32_t>(size);
  slot.kind = static_cast<uint32_t>(kind);
  slot.has_data = data.empty() ? 0 : 1;
  slot.checksum = slot.sum();
  store_in_order(slot.created, head_->committed + 1);
  if (!data.empty()) data_.emplace(&slot, data);
  record = Record(*this, &slot);
}

void StateMemory::erase(Slot& slot) {
  if (!enabled()) return;
  if (slot.created > head_->committed) return free(slot);
  store_in_order(slot.erased, head_->committed + 1);
  erased_.push_back(&slot);
}

void StateMemory::free(Slot& slot) {
  store_in_order(slot.created, 0);
  if (slot.has_data) data_.erase(&slot);
  slots_->free(reinterpret_cast<std::byte*>(&slot));
}

uint64_t StateMemory::next_serial() {
  serial_ = (enabled() ? head_->serial : serial_) + 1;
  if (enabled()) store_in_order(head_->serial, serial_);
  return serial_;
}

// ---------------------------------------------------------------- file data

Buffer StateMemory::buffer_of(std::span<std::byte> block) {
  return Buffer::adopt({block.data(), [slots = slots_](std::byte* memory) { slots->free_later(memory); }},
                       block.size());
}

Buffer StateMemory::allocate(size_t bytes) {
  if (!enabled() || bytes == 0) return Buffer::allocate(bytes);
  return buffer_of(slots_->allocate(bytes, Use::kData)).slice(0, bytes);
}

Buffer StateMemory::allocate_mapped() {
  Buffer buffer = allocate(kDataBytesMax);
  if (enabled()) slots_->populate(buffer.data());
  return buffer;
}

std::function<void()> StateMemory::reserve_mapped() {
  constexpr size_t kSegmentsAhead = 8;
  if (!enabled()) return nullptr;
  std::vector<const std::byte*> added = slots_->reserve_whole(kSegmentsAhead);
  if (added.empty()) return nullptr;
  return [slots = slots_, added = std::move(added)] {
    for (const std::byte* segment : added)
      slots->map_pages(segment);
  };
}

Buffer StateMemory::share(const Buffer& data) {
  if (!enabled() || data.empty() || !slots_->slot_at(data.data(), Use::kData).empty()) return data;
  Buffer copy = allocate(data.size());
  std::memcpy(copy.mutable_span().data(), data.data(), data.size());
  return copy;
}

void StateMemory::trim() {
  if (!enabled()) return;
  commit();  // frees erased records
  slots_->trim();
}

// ---------------------------------------------------------------- transactions

void StateMemory::write_postponed() {
  for (const BeforeCommit* one : before_commit_)
    one->write_();
}

void StateMemory::prepare(uint64_t request) {
  if (!enabled()) return;
  write_postponed();
  store_in_order(head_->late_noted_up_to, head_->committed + 1);
  store_in_order(head_->prepared_request, request);
  store_in_order(head_->prepared, head_->committed + 1);
}

void StateMemory::commit() {
  if (!enabled()) return;
  write_postponed();
  store_in_order(head_->late_noted_up_to, head_->committed + 1);
  store_in_order(head_->committed, head_->committed + 1);
  for (Slot* slot : erased_)
    free(*slot);
  erased_.clear();
}

void StateMemory::note_late_answer(TimePoint until) {
  const auto since_boot = std::chrono::duration_cast<std::chrono::nanoseconds>(until.time_since_epoch());
  if (enabled()) store_in_order(head_->late_until_ns, static_cast<uint64_t>(since_boot.count()));
}

void StateMemory::use_scratch() {
  if (enabled()) store_in_order(head_->scratch_used_by, head_->committed + 1);
}

void StateMemory::hold_scratch() {
  if (enabled()) store_in_order(head_->scratch_used_by, UINT64_MAX);
}

bool StateMemory::has_unused_scratch() const {
  return enabled() && head_->scratch_used_by > head_->committed;
}

std::span<std::byte> StateMemory::scratch() {
  return enabled() ? head_->scratch : private_scratch_;
}

}  // namespace cairn
