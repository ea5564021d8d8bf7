// ChunksProof keeps the leader's proof that this server's chunks match the records (docs/internals/protocol.md,
// "Proofs"). It drops the proof when the server may have lost chunks that the masters do not know of.
//
// Event-loop thread only. The store must outlive it.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>

#include "chunkserver/store/chunk_store.h"
#include "common/runtime/clock.h"

namespace cairn {

class ChunksProof {
 public:
  // Takes the proof of the previous process, if that has stopped cleanly.
  ChunksProof(ChunkStore& store, uint64_t incarnation)
      : store_(store),
        incarnation_(incarnation),
        proof_(store.note() == 0 ? 0 : store.note() ^ salt(incarnation - 1)),
        proof_losses_(losses()) {}

  // Grows with each loss. The server must then register again.
  uint64_t losses() { return store_.space().stores_failed + untold_; }
  // 0: none.
  uint64_t value() { return losses() == proof_losses_ ? proof_ : 0; }
  // `losses`: when the server registered with the leader that has sent the proof.
  void heard(uint64_t proof, uint64_t losses) {
    proof_ = proof;
    proof_losses_ = losses;
  }

  // Call this with the log time in each answer of a leader. If much more time has passed there than here, this machine
  // may have been reset to a snapshot of itself, with its memory and disks.
  void heard_time(uint64_t log_time_ms, TimePoint now) {
    const Duration lead = std::chrono::milliseconds(log_time_ms) - now.time_since_epoch();
    if (proof_ != 0 && lead_ && lead > *lead_ + kJumpMin) ++untold_;
    lead_ = lead;
  }
  // A chunk is damaged. `told`: the next heartbeats name it.
  void found_bad(bool told) {
    had_bad_ = true;
    untold_ += told ? 0 : 1;
  }

  // Call this before the store closes. After damage, the next process is compared again: a replica that was given up
  // may be readable then.
  void leave() {
    if (value() != 0 && !had_bad_) store_.leave_note(proof_ ^ salt(incarnation_));
  }

 private:
  static constexpr Duration kJumpMin = std::chrono::seconds(15);  // longer than an answer can be delayed

  // Makes a note useless for all processes but the next: earlier releases do not erase it.
  static uint64_t salt(uint64_t incarnation) { return incarnation * 0x9E3779B97F4A7C15ull; }

  ChunkStore& store_;
  const uint64_t incarnation_;
  uint64_t untold_ = 0;
  bool had_bad_ = false;
  std::optional<Duration> lead_;  // of log time over this machine's clock
  uint64_t proof_;
  uint64_t proof_losses_;
};

}  // namespace cairn
