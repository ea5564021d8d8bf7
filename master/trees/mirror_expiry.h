// MirrorExpiry applies `--keep` to the received snapshots of mirrors. Most of them are deleted with the end of a round.
// The others expire between rounds: the rules have changed, a reader has finished, or the cluster is full.
//
// Loop thread only.
#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "master/trees/snapshot_gate.h"
#include "master/trees/snapshot_readers.h"

namespace cairn {

class MirrorExpiry {
 public:
  MirrorExpiry(MasterCore& core, Chunks& chunks, SnapshotGate& gate, SnapshotReaders& readers)
      : core_(core), chunks_(chunks), gate_(gate), readers_(readers) {}

  // kInvalid if a rule of MirrorOp::keep is.
  static Result<void> check_rules(const MirrorOp& op);
  // Sets MirrorOp::expired. Call it behind the gate.
  void find_expired(MirrorOp& op);
  // Call it every few seconds.
  Task<void> delete_expired();

 private:
  // How long a round has waited for space.
  struct Wait {
    uint64_t base = 0;
    SessionId session;  // of the last attempt
    TimePoint seen_at;  // when an attempt was last seen
    Duration time = {};
  };
  static bool is_current(const Wait& wait, const TreeRecord& tree);
  std::vector<uint64_t> expired_in(const RecordReader& records, const TreeRecord& tree, const MirrorOp* finish,
                                   Duration waited);
  std::vector<uint64_t> deletable_in(InodeId directory);
  void note_wait_for_space(InodeId directory, const MirrorRecord& mirror);

  MasterCore& core_;
  Chunks& chunks_;
  SnapshotGate& gate_;
  SnapshotReaders& readers_;
  std::map<InodeId, Wait> waits_;
};

}  // namespace cairn
