// RoundOutput passes the records of a round on, and adds the Paths and Checkpoints.
//
// A round consists of *steps*, which follow from the sender's two snapshots alone. So a position is the number of a
// step, and an offset in its file, and any process in the same cluster can resume there.
//
// Event-loop thread only.
#pragma once

#include <array>
#include <cstdint>
#include <string>

#include "fs/mirror/send/base_places.h"
#include "fs/mirror/site.h"
#include "fs/mirror/stream/records.h"

namespace cairn::mirror {

class RoundOutput {
 public:
  // Begins at `begin.position`, unless that belongs to other steps: those of other snapshots of the same states, of
  // another version, or from before a repair. `epochs`: of the two snapshots.
  RoundOutput(Site& site, RecordSink& sink, const BasePlaces& places, const Begin& begin,
              std::array<uint64_t, 2> epochs);

  std::string first_position() const;
  // Begins the next step. False: the receiver has it already.
  bool next_step();
  // The receiver has the data of this step's file up to here.
  uint64_t first_offset() const { return step_ == first_step_ ? first_offset_ : 0; }
  // The position after all steps so far.
  std::string last_position() const { return position(step_ + 1, 0); }

  Task<Result<void>> put(Record record);
  // Likewise, for a record that refers to the current path.
  Task<Result<void>> put_at(PlaceId place, Record record);
  // This step's file is sent up to `offset`. Puts a Checkpoint if one is due.
  Task<Result<void>> reached(uint64_t offset);

 private:
  std::string position(uint64_t step, uint64_t offset) const;

  Site& site_;
  RecordSink& sink_;
  const BasePlaces& places_;
  const std::string order_;  // see kRoundOrderBytes
  uint64_t first_step_ = 0, first_offset_ = 0;
  uint64_t step_ = 0;  // the first one is 1
  PlaceId current_ = kTopPlace;
  uint64_t bytes_since_checkpoint_ = 0;
  TimePoint checkpoint_at_;
};

}  // namespace cairn::mirror
