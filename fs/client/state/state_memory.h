// StateMemory stores what only a mount's process knows, in shared memory that outlives the process. The next process
// continues from it (docs/decisions/022-replacing-the-mount-process.md). records.h lists the contents.
//
// All changes belong to the one open transaction, and a crash undoes those after the last commit(). So commit before
// anything leaves the process that depends on them. An answer to the kernel commits together with its delivery: see
// prepare().
//
// Event-loop thread only. Must outlive its Records. Nothing here makes a system call, except opening it and trim().
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string_view>
#include <type_traits>
#include <unordered_map>
#include <utility>
#include <vector>

#include "common/base/buffer.h"
#include "common/base/result.h"
#include "common/base/units.h"
#include "common/runtime/clock.h"
#include "fs/client/state/records.h"

namespace cairn {

class SlotAllocator;
class StateMemory;

template <class T>
std::string_view bytes_of_record(const T& value) {
  static_assert(std::has_unique_object_representations_v<T>);
  return {reinterpret_cast<const char*>(&value), sizeof value};
}

// Removes a T from the beginning of `bytes`. Missing bytes count as zeros.
template <class T>
T take_from_record(std::string_view& bytes) {
  T value{};
  const size_t size = bytes.copy(reinterpret_cast<char*>(&value), sizeof value);
  bytes.remove_prefix(size);
  return value;
}

// Owns one record of a StateMemory, or none. Destroying it erases the record.
class Record {
 public:
  Record() = default;
  Record(Record&& other) noexcept : memory_(other.memory_), slot_(std::exchange(other.slot_, nullptr)) {}
  Record& operator=(Record&& other) noexcept;
  ~Record() { erase(); }

  explicit operator bool() const { return slot_ != nullptr; }
  void erase();

 private:
  friend class StateMemory;
  struct Slot;
  Record(StateMemory& memory, Slot* slot) : memory_(&memory), slot_(slot) {}

  StateMemory* memory_ = nullptr;
  Slot* slot_ = nullptr;
};

// Calls `write` before each commit. Most records of a request would be erased in the transaction that creates them.
// Their owner saves that work if it writes them only then.
class BeforeCommit {
 public:
  BeforeCommit(StateMemory& memory, std::function<void()> write);
  ~BeforeCommit();
  BeforeCommit(const BeforeCommit&) = delete;
  BeforeCommit& operator=(const BeforeCommit&) = delete;

 private:
  friend class StateMemory;
  StateMemory& memory_;
  std::function<void()> write_;
};

class StateMemory {
 public:
  static constexpr size_t kDataBytesMax = kMiB;  // per record
  // The file has a page at this offset that StateMemory does not use (ProcessLock).
  static constexpr size_t kFreePageOffset = 64 * kKiB;

  // Returns the descriptor of a new, empty memory. It is a large sparse file, for a mount with this write buffer.
  static Result<int> create(uint64_t write_buffer_bytes);
  // kNotSupported if this program cannot read the format.
  static Result<void> check(int fd);
  // KeptSession::cluster; 0 if the mount has never had a session. Another process may still use the memory.
  static uint64_t cluster_of(int fd);
  // Maps the memory, which no other process may use any more. `awaits`: whether the kernel still waits for the answer
  // to a request.
  static Result<std::shared_ptr<StateMemory>> open(int fd, const std::function<bool(uint64_t)>& awaits);

  // A memory that keeps nothing.
  StateMemory();
  ~StateMemory();
  StateMemory(const StateMemory&) = delete;
  StateMemory& operator=(const StateMemory&) = delete;

  bool enabled() const { return head_ != nullptr; }
  uint32_t format() const;
  // Keeps programs with a lower kStateFormat from taking over.
  void require_reader(uint32_t format);
  // Likewise, and raises format().
  void require_format(uint32_t format);
  // Whether a process of this mount has had a replayer.
  bool has_had_replayer() const;
  void note_replayer();
  // Leaves the memory to the next process: nothing changes it from now on.
  void detach() { head_ = nullptr; }

  // ---- what the previous process has left
  template <class T>
  struct Found {
    Record record;
    T value;
    std::string_view tail;  // valid as long as the record is unchanged
    Buffer data;
  };
  // Returns each record only once, in no particular order.
  template <class T>
  std::vector<Found<T>> take();
  // Records with a wrong checksum, which were dropped.
  size_t damaged() const { return damaged_; }

  // ---- changes
  // Creates or replaces the record. `data` must come from allocate() or share().
  template <class T>
  void put(Record& record, const T& value, std::string_view tail = {}, const Buffer& data = {}) {
    if (enabled()) put_bytes(record, T::kKind, bytes_of_record(value), tail, data);
  }
  template <class T>
  std::string_view tail_of(const Record& record) const {
    return content_of(*record.slot_).substr(sizeof(T));
  }
  // A buffer of at most kDataBytesMax that records can refer to. It may outlive this object.
  Buffer allocate(size_t bytes);
  // Likewise, kDataBytesMax that cause no page faults.
  Buffer allocate_mapped();
  // Reserves memory for the next calls of allocate_mapped(). Returns a job for any thread that saves them the page
  // faults, or null if enough memory is free.
  std::function<void()> reserve_mapped();
  // Returns `data` itself if records can refer to it, otherwise a copy.
  Buffer share(const Buffer& data);
  // Increases with each call, also across processes.
  uint64_t next_serial();

  // ---- transactions
  void commit();
  // Call it before sending the answer to a request, and commit() afterwards. If the process dies in between, the
  // transaction counts only if the kernel has received the answer.
  void prepare(uint64_t request);

  // ---- answers that no newer size or owner may overtake
  // Call it before such an answer. The kernel has applied the answer by `until`.
  void note_late_answer(TimePoint until);
  // The last such time of the previous processes. kNever: it is unknown, because 0.6.0 or earlier has run last.
  TimePoint late_answers_until() const { return inherited_late_until_; }

  // Bytes outside of all transactions, into which the kernel may write.
  static constexpr size_t kScratchBytes = 256;
  std::span<std::byte> scratch();
  // They count as unused until the open transaction is committed, also in the next process.
  void use_scratch();
  // They count as unused across commits, until use_scratch().
  void hold_scratch();
  bool has_unused_scratch() const;
  // Returns unused memory to the kernel. Call it twice per second.
  void trim();

 private:
  friend class BeforeCommit;
  friend class Record;
  using Slot = Record::Slot;
  struct Head;
  using Blocks = std::unordered_map<const std::byte*, Buffer>;

  void find_records();
  bool is_intact(Slot& slot, size_t slot_bytes, Blocks& blocks);
  Buffer buffer_of(std::span<std::byte> block);
  std::string_view content_of(const Slot& slot) const;
  Buffer data_of(const Slot& slot) const;
  void put_bytes(Record& record, RecordKind kind, std::string_view value, std::string_view tail, const Buffer& data);
  void write_postponed();
  void erase(Slot& slot);
  void free(Slot& slot);

  Head* head_ = nullptr;
  std::shared_ptr<SlotAllocator> slots_;  // shared with the Buffers
  std::vector<Slot*> erased_;             // by the open transaction
  std::vector<BeforeCommit*> before_commit_;
  std::unordered_map<const Slot*, Buffer> data_;
  std::array<std::vector<Slot*>, static_cast<size_t>(RecordKind::kEnd)> found_;
  size_t damaged_ = 0;
  uint64_t serial_ = 0;
  TimePoint inherited_late_until_ = kNever;
  alignas(8) std::array<std::byte, kScratchBytes> private_scratch_{};
};

template <class T>
std::vector<StateMemory::Found<T>> StateMemory::take() {
  std::vector<Found<T>> all;
  for (Slot* slot : std::exchange(found_[static_cast<size_t>(T::kKind)], {})) {
    std::string_view bytes = content_of(*slot);
    const T value = take_from_record<T>(bytes);
    all.push_back({.record = Record(*this, slot), .value = value, .tail = bytes, .data = data_of(*slot)});
  }
  return all;
}

inline BeforeCommit::BeforeCommit(StateMemory& memory, std::function<void()> write)
    : memory_(memory), write_(std::move(write)) {
  memory_.before_commit_.push_back(this);
}

inline BeforeCommit::~BeforeCommit() {
  std::erase(memory_.before_commit_, this);
}

inline void Record::erase() {
  if (slot_) memory_->erase(*std::exchange(slot_, nullptr));
}

inline Record& Record::operator=(Record&& other) noexcept {
  if (this == &other) return *this;
  erase();
  memory_ = other.memory_;
  slot_ = std::exchange(other.slot_, nullptr);
  return *this;
}

}  // namespace cairn
