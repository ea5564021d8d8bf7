// FileHistory has all changes of one file in `cairn_sim --trees --rules`. It judges what mounts read, and what syncs
// promise:
//
// - An accepted change survives, unless a fault or a known gap permits its loss.
// - If it is lost, each kind of sync that covers the change fails once on its mount.
// - A refused change never appears, and neither does one that was already missing.
//
// Pure. One call at a time changes the file. Times are positions in the order of all calls.
#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "common/base/result.h"
#include "tests/sim/gaps.h"

namespace cairn::rule_sim {

// The parts of a file that have a value. Each is 0 at first.
inline constexpr size_t kPlace = 0, kXattr = 1, kFirstCell = 2;

// A kind of sync that must report a loss: `fsync` of a file or directory, or `cairn sync`.
struct Witness {
  enum class Kind : uint8_t { kFile, kDirectory, kMount };
  Kind kind = Kind::kMount;
  size_t number = 0;
  auto operator<=>(const Witness&) const = default;
};

class FileHistory {
 public:
  // A call begins to change a part.
  void begin(size_t mount, size_t part, uint64_t value, std::set<Witness> witnesses, uint64_t now);
  enum class Outcome : uint8_t { kAccepted, kRefused, kUnknown };
  void end(Outcome outcome, uint64_t now);

  // The mount may lose its unsynced changes that had not returned at `since`. Returns their witnesses. Without a
  // `gap`, the manual's promises permit the loss.
  std::set<Witness> may_lose(size_t mount, uint64_t since, std::optional<Gap> gap = {});
  // The mount has died, so that no sync will report its losses.
  void forget_witnesses(size_t mount);
  // The witness has failed, or need not report earlier changes any more. Neither need `cairn sync`.
  void reported(size_t mount, Witness witness);
  // A sync that began at `began` has succeeded for the parts from `first_part` on.
  Result<void> synced(size_t mount, Witness witness, uint64_t began, size_t first_part = kPlace);

  // A read between `began` and `ended` has returned the value. `is_durable`: the reader has no changes of its own.
  Result<void> see(size_t part, uint64_t value, uint64_t began, uint64_t ended, bool is_durable, Gaps& gaps);
  // The values that the part may have without the running call, the newest first.
  std::vector<uint64_t> possible(size_t part) const;
  bool has_changed(size_t part, uint64_t since) const;
  bool has_witness(size_t mount, Witness witness) const;
  // Whether the last change of the part was certainly made, even if the value was the same before.
  bool has_sure_change(size_t part) const;
  bool has_sure_creation() const { return changes_.empty() || changes_.front().must_survive(); }

 private:
  struct Change {
    size_t mount = 0, part = 0;
    uint64_t value = 0;
    std::set<Witness> witnesses;  // those that have not reported a loss since
    uint64_t began = 0, ended = UINT64_MAX;
    bool may_be_lost = false;
    std::optional<Gap> gap = {};  // only this permits its loss
    bool proven = false;   // it was synced, or another mount has read it
    bool missing = false;  // it was refused, or a read has missed it
    bool must_survive() const { return proven || !may_be_lost; }
  };
  static Result<void> miss(Change& change, Gaps& gaps);

  std::vector<Change> changes_;
};

}  // namespace cairn::rule_sim
