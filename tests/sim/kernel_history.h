// KernelHistory decides which names, attributes and bytes a program may see. Each is a register: a list of acknowledged
// and pending changes. A read must return the value of a change that began before the read ended, and that was not
// replaced before the read began. A change is replaced by another one that began after its acknowledgement and was
// itself acknowledged. If one program has seen a pending change, others need not see it yet: a kernel shows a write
// before it has the reply, and a removed name until the caller has processed the reply.
//
// A file consists of cells of 512 bytes: a write fills cells with its number. Plain values; no threads.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/runtime/clock.h"

namespace cairn {

inline constexpr uint64_t kCellBytes = 512;

// Marks the number of an append, whose cells do not contain their position.
inline constexpr uint64_t kAppended = 1'000'000;

// The bytes that write number `write` stores in the cells from `offset` on. 0: zeros.
std::string cells_of(uint64_t write, uint64_t offset, uint64_t bytes);
// The number of the write that filled a cell; none if no write or several writes did.
std::optional<uint64_t> write_of(std::string_view cell, uint64_t offset);

class Register {
 public:
  static constexpr uint64_t kUnknown = UINT64_MAX;  // a new value, which the next read determines

  explicit Register(uint64_t value);

  using Change = uint64_t;
  // `on_the_way`: values that may be seen until the change is acknowledged.
  Change begin(uint64_t value, TimePoint now, std::vector<uint64_t> on_the_way = {});
  // For a size: the value becomes at least `value`.
  Change begin_growth(uint64_t value, TimePoint now, std::vector<uint64_t> on_the_way = {});
  // For an earlier value that a known gap may bring back.
  Change begin_return(uint64_t value, TimePoint now);
  void acknowledge(Change change, TimePoint now);
  void acknowledge(Change change, TimePoint now, uint64_t value);
  // The change has not taken effect, and will not.
  void refuse(Change change);
  // The change has taken effect or not, or will before `until`.
  void unsure(Change change, TimePoint until);
  // The change was acknowledged, but may still be undone.
  void doubt(Change change);
  // The values that a read may return now.
  std::vector<uint64_t> possible(TimePoint now) const;

  // Returns whether a read between these times may return a value that `fits`. `fresh`: also the value of a change to
  // kUnknown.
  bool may_be(TimePoint begin, TimePoint end, const std::function<bool(uint64_t)>& fits, bool fresh = false);
  bool may_be(TimePoint begin, TimePoint end, uint64_t value, bool fresh = false);
  // Whether only a change of begin_return() explains such a read.
  bool has_only_come_back(TimePoint begin, TimePoint end, uint64_t value) const;
  // A read between these times has returned `value`. If several values were possible, because calls overlapped or their
  // results are unknown, this excludes the others for all later reads.
  void seen(TimePoint begin, TimePoint end, uint64_t value);
  // The only possible value at the moment, if there is only one.
  std::optional<uint64_t> certain() const;
  // All reads that are still to be checked began after `horizon`.
  void forget_before(TimePoint horizon);
  std::string describe() const;

 private:
  struct One {
    uint64_t value = 0;
    TimePoint began{};
    TimePoint ended = kNever;  // acknowledged
    bool sure = false;         // otherwise it may never take effect
    bool grows = false;
    bool returns = false;
    std::vector<uint64_t> on_the_way;
  };
  TimePoint overwritten_until(TimePoint time) const;
  bool outgrown(const One& one, TimePoint time) const;
  std::vector<const One*> not_replaced(TimePoint time) const;
  bool is_size_ = false;
  TimePoint horizon_{};
  std::map<Change, One> changes_;
  Change next_ = 1;
};

// The history of one file.
struct FileHistory {
  explicit FileHistory(uint64_t inode_in) : inode(inode_in), size(0), mode(0644), mtime(0) {}
  Register& cell(uint64_t index);
  // Whether the bytes and size can be checked for a call that began then.
  bool is_known_at(TimePoint begin) const { return !lost && begin >= known_since; }
  bool is_spoiled() const { return known_since == kNever; }

  uint64_t inode;
  Register size;
  Register mode;
  Register mtime;  // the number of the call that has set it; 0: the time of a change
  std::map<uint64_t, Register> cells;
  bool lost = false;       // data that was not durable may be lost: do not check bytes and size any more
  bool was_synced = false;  // so a writer may be ahead of its commits
  bool time_lost = false;   // a mount may have lost its session
  TimePoint known_since{};  // kNever: a known gap has spoiled the file, until its next truncation to 0
  TimePoint spoiled_at{};
  bool mode_changed = false;
  std::multiset<size_t> truncating;  // the mount of each pending truncation
  std::set<size_t> old_ends;         // mounts whose kernel may have the size from before another mount's truncation
  uint32_t copies = 0;               // pending ones from this file, which must not change meanwhile
  TimePoint changed_at{};            // when a change of bytes last ended
  // Appends that overlap write equal records, so their order does not matter.
  struct Appends {
    uint64_t write = 0;
    uint64_t cells = 0;  // of each
    uint64_t begin = 0;  // the cell after the file's end before them
    uint64_t end = 0;
    std::vector<uint64_t> calls;  // the pending ones, by their records' positions
  };
  Appends appends;
  enum class Way { kMapped, kPages, kDirect, kNoBytes };  // kDirect: past the kernel's pages
  struct Store {  // a call that changes bytes, until it ends; if mapped, until a sync
    Way way = Way::kMapped;
    size_t mount = 0;
    uint64_t first = 0;  // cell
    uint64_t count = 0;
    // Values that a write-back of pages may restore. Shared by the calls that overlap.
    std::vector<std::shared_ptr<std::pair<Register*, Register::Change>>> older;
  };
  std::map<uint64_t, Store> stores;     // by call number
  std::map<size_t, TimePoint> stored;   // when the last store of each mount has ended
  std::map<size_t, TimePoint> written;  // the last write of each mount, until it is durable
};

}  // namespace cairn
