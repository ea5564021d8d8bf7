#include "fs/client/write/pending_attributes.h"

#include <algorithm>

namespace cairn {

void PendingAttributes::overlay(Attributes& attributes, FileTime now) const {
  attributes.size = std::max(attributes.size, size_);
  if (unreported_) attributes.allocated_bytes += static_cast<uint64_t>(unreported_->allocated);
  uint64_t more = bytes_;
  // If a file has fewer blocks than bytes, cp(1) assumes that it has holes.
  uint64_t at_most = std::max(attributes.allocated_bytes, attributes.size);
  for (const CommitOp::Reservation& range : reservations_) {
    if (range.released) continue;
    more += range.end - range.begin;
    at_most = std::max(at_most, range.end);
  }
  attributes.allocated_bytes = std::min(attributes.allocated_bytes + more, at_most);
  if (!mtime_) return;
  attributes.mtime = *mtime_;
  // A program may have set a future mtime. If ctime followed the clock then, it would go back with the commit's answer.
  if (*mtime_ <= now) attributes.ctime = std::max(attributes.ctime, *mtime_);
}

// ---------------------------------------------------------------- changes by this mount

void PendingAttributes::grow_to(uint64_t size) {
  size_ = std::max(size_, size);
  grown_to_ = std::max(grown_to_, size);
}

void PendingAttributes::written(uint64_t offset, uint64_t length, FileTime now) {
  size_ = std::max(size_, offset + length);
  bytes_ += length;
  range_changed(offset, now);
}

void PendingAttributes::range_changed(uint64_t offset, FileTime now) {
  first_changed_ = std::min(first_changed_, offset);
  mtime_ = now;
  mtime_was_set_ = false;
  ++generation_;
  dirty_ = true;
  changed();
}

void PendingAttributes::chunk_trimmed() {
  ++generation_;
  dirty_ = true;
  changed();
}

// Programs allocate piece by piece, so a range that touches the last one extends it.
void PendingAttributes::reserve(CommitOp::Reservation range) {
  if (range.begin >= range.end) return;
  CommitOp::Reservation* last = reservations_.empty() ? nullptr : &reservations_.back();
  if (last && last->released == range.released && range.begin <= last->end && range.end >= last->begin) {
    last->begin = std::min(last->begin, range.begin);
    last->end = std::max(last->end, range.end);
  } else if (reservations_.size() < kReservationsMax) {
    reservations_.push_back(range);
  }
}

void PendingAttributes::set_time(FileTime time) {
  mtime_ = time;
  mtime_was_set_ = true;
  changed();
}

// ---------------------------------------------------------------- commits

void PendingAttributes::sync_begins() {
  truncated_to_ = UINT64_MAX;
  first_in_sync_ = std::min(first_in_sync_, std::exchange(first_changed_, UINT64_MAX));
}

void PendingAttributes::accepted(const CommitOp& op, const Attributes& answer) {
  // A range that has grown since is reported again.
  auto [end_of_told, left] = std::ranges::mismatch(op.reservations, reservations_);
  reservations_.erase(reservations_.begin(), left);
  content_ = answer.data_change;
  ahead_ = op.stays_ahead && answer.writer_ahead;
}

void PendingAttributes::committed(const State& state) {
  if (mtime_ == state.mtime) mtime_.reset();
  if (!mtime_) mtime_was_set_ = false;
  unreported_.reset();
  bytes_ -= std::min(bytes_, state.bytes);
  committed_generation_ = durable_generation_ = state.generation;
  first_in_sync_ = UINT64_MAX;
  changed();
}

void PendingAttributes::clean() {
  dirty_ = false;
  durable_generation_ = generation_;
  changed();
}

void PendingAttributes::synced(const State& state, int64_t allocated) {
  unreported_ = {.size = state.size, .generation = state.generation, .allocated = allocated};
  durable_generation_ = state.generation;
  bytes_ -= std::min(bytes_, state.bytes);
  changed();
}

// ---------------------------------------------------------------- changes by others

void PendingAttributes::follow() {
  content_ = known_.data_change;
  size_ = known_.size;
  grown_to_ = 0;
}

void PendingAttributes::truncated(const Attributes& now) {
  content_ = now.data_change;
  size_ = now.size;
  truncated_to_ = std::min(truncated_to_, now.size);
  grown_to_ = 0;
  size_in_doubt_ = false;
  ahead_ = false;
  unreported_.reset();
  mtime_.reset();
  bytes_ = 0;
  reservations_.clear();
  changed();
}

void PendingAttributes::replaced(const Attributes& now) {
  content_ = now.data_change;
  size_ = dirty_ ? std::max(size_, now.size) : now.size;
  size_in_doubt_ = false;
}

// ---------------------------------------------------------------- losses

void PendingAttributes::discard() {
  dirty_ = ahead_ = false;
  first_changed_ = first_in_sync_ = UINT64_MAX;
  unreported_.reset();
  mtime_.reset();
  bytes_ = 0;
  reservations_.clear();
  changed();
}

void PendingAttributes::lost() {
  mtime_.reset();
  grown_to_ = 0;
  size_ = sure_size();
  dirty_ = unreported_.has_value();
  changed();
}

uint64_t PendingAttributes::sure_size() const {
  return std::max({known_.size, grown_to_, unreported_ ? unreported_->size : 0});
}

void PendingAttributes::cut(uint64_t size) {
  size_ = size;
  ++cuts_;
  end_unknown_ = end_unknown_ || ahead_ || known_.writer_ahead;
  changed();
}

}  // namespace cairn
