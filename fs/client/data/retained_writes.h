// RetainedWrites numbers the writes to one chunk, and keeps them until every replica has them on disk: after a replica
// has failed, they are sent again.
//
// Pure; event-loop thread only.
#pragma once

#include <cstdint>
#include <map>
#include <ranges>
#include <vector>

#include "common/base/buffer.h"
#include "common/base/units.h"
#include "common/proto/messages.h"
#include "fs/client/data/write_range.h"

namespace cairn {

// What the replicas do before they answer.
enum class Delivery : uint8_t {
  kAccepted,    // they have it in memory
  kSynced,      // and on disk
  kWithOthers,  // in the background: small writes are sent and synced with those of other files
};

class RetainedWrites {
 public:
  struct Write {
    WriteKind kind = WriteKind::kData;
    uint32_t offset = 0;
    uint32_t length = 0;
    Payload data;
    std::vector<uint32_t> checksums;
    Delivery delivery = Delivery::kAccepted;
    bool accepted = false;  // by all replicas, which may still have it only in memory
    WriteMemory memory;
  };
  struct Range {
    uint64_t first = 0;
    uint64_t last = 0;
    bool operator==(const Range&) const = default;
  };

  // `sequence`: of the last write before these, which is on disk.
  explicit RetainedWrites(uint64_t sequence) : last_(sequence), synced_(sequence) {}

  void add(Write write);  // gets the next number
  // Those in `range` that are still kept, with their numbers.
  auto among(Range range) const {
    return std::ranges::subrange(writes_.lower_bound(range.first), writes_.upper_bound(range.last));
  }
  const Write* find(uint64_t sequence) const;
  // Whether these writes, which form one message, must still be sent.
  bool must_send(Range message) const;
  uint64_t bytes_of(Range message) const;
  // Whether all replicas have accepted all writes up to this one.
  bool accepted_up_to(uint64_t sequence) const;

  void accepted(Range message);
  void synced(uint64_t sequence);  // all writes up to this one are on disk on all replicas
  void lose_all();                 // nothing can be sent any more
  // A new chain may lack writes that were accepted. Returns the messages to send again, joined up to `message_bytes`.
  std::vector<Range> take_accepted(uint64_t message_bytes = kMiB);

  uint64_t last() const { return last_; }  // the number of the last write
  uint64_t synced() const { return synced_; }
  uint64_t bytes() const { return bytes_; }
  uint64_t unaccepted() const { return unaccepted_; }

 private:
  std::map<uint64_t, Write> writes_;
  uint64_t last_;
  uint64_t synced_;
  uint64_t bytes_ = 0;
  uint64_t unaccepted_ = 0;
};

}  // namespace cairn
