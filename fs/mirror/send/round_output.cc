#include "fs/mirror/send/round_output.h"

#include <fmt/core.h>
#include <utility>

#include "common/base/bytes.h"
#include "common/base/sha256.h"
#include "common/namespace/mirror_fields.h"

namespace cairn::mirror {

namespace {
constexpr int kOrderOfSteps = 1;  // increase it when a change of TreeSender gives steps other numbers
constexpr uint64_t kCheckpointBytes = 192 * kMiB;
constexpr Duration kCheckpointTime = std::chrono::seconds(5);

std::string order_of_steps(ClusterId cluster, const Begin& begin, std::array<uint64_t, 2> epochs) {
  const Sha256 hash = sha256(
      {fmt::format("{} {} {} {} {} ", kOrderOfSteps, cluster, epochs[0], epochs[1], begin.repaired_at), begin.resent});
  return {hash.begin(), hash.begin() + kRoundOrderBytes};
}

}  // namespace

RoundOutput::RoundOutput(Site& site, RecordSink& sink, const BasePlaces& places, const Begin& begin,
                         std::array<uint64_t, 2> epochs)
    : site_(site),
      sink_(sink),
      places_(places),
      order_(order_of_steps(site.fs().cluster(), begin, epochs)),
      checkpoint_at_(site.world().clock().now() + kCheckpointTime) {
  if (!begin.position.starts_with(order_)) return;
  ByteReader reader(std::string_view(begin.position).substr(order_.size()));
  const uint64_t step = reader.varint();
  const uint64_t offset = reader.varint();
  if (!reader.ok()) return;
  first_step_ = step;
  first_offset_ = offset;
}

std::string RoundOutput::position(uint64_t step, uint64_t offset) const {
  ByteWriter writer;
  writer.varint(step);
  writer.varint(offset);
  return order_ + writer.take();
}

std::string RoundOutput::first_position() const {
  return first_step_ == 0 ? order_ : position(first_step_, first_offset_);
}

bool RoundOutput::next_step() {
  return ++step_ >= first_step_;
}

Task<Result<void>> RoundOutput::put(Record record) {
  if (const auto* data = std::get_if<Data>(&record)) bytes_since_checkpoint_ += data->bytes.size();
  return sink_.put(std::move(record));
}

Task<Result<void>> RoundOutput::put_at(PlaceId place, Record record) {
  for (Path& path : places_.way(std::exchange(current_, place), place)) {
    const Result<void> moved = co_await put(std::move(path));
    if (!moved) co_return moved;
  }
  Result<void> done = co_await put(std::move(record));
  co_return done;
}

Task<Result<void>> RoundOutput::reached(uint64_t offset) {
  Result<void> done = site_.check_not_stopped();
  Clock& clock = site_.world().clock();
  if (!done || (bytes_since_checkpoint_ < kCheckpointBytes && clock.now() < checkpoint_at_)) co_return done;
  done = co_await put(Checkpoint{position(step_, offset)});
  bytes_since_checkpoint_ = 0;
  checkpoint_at_ = clock.now() + kCheckpointTime;
  co_return done;
}

}  // namespace cairn::mirror
