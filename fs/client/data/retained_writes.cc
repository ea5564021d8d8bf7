#include "fs/client/data/retained_writes.h"

#include <utility>

namespace cairn {

namespace {
constexpr uint64_t kResentWritesMax = 256;  // of one message
}  // namespace

void RetainedWrites::add(Write write) {
  bytes_ += payload_size(write.data);
  ++unaccepted_;
  writes_.emplace(++last_, std::move(write));
}

const RetainedWrites::Write* RetainedWrites::find(uint64_t sequence) const {
  auto found = writes_.find(sequence);
  return found == writes_.end() ? nullptr : &found->second;
}

// Writes that are durable have been removed from the front. The others were sent together, so they are all in the state
// of the first one.
bool RetainedWrites::must_send(Range message) const {
  auto kept = among(message);
  return !kept.empty() && !kept.front().second.accepted;
}

uint64_t RetainedWrites::bytes_of(Range message) const {
  uint64_t bytes = 0;
  for (const auto& [sequence, write] : among(message))
    bytes += payload_size(write.data);
  return bytes;
}

// Searches from the end, where the writes in flight are.
bool RetainedWrites::accepted_up_to(uint64_t sequence) const {
  uint64_t left = unaccepted_;
  for (auto it = writes_.rbegin(); left > 0 && it->first > sequence; ++it)
    left -= it->second.accepted ? 0 : 1;
  return left == 0;
}

void RetainedWrites::accepted(Range message) {
  auto end = writes_.upper_bound(message.last);
  for (auto it = writes_.lower_bound(message.first); it != end; ++it) {
    if (!std::exchange(it->second.accepted, true)) --unaccepted_;
  }
}

void RetainedWrites::synced(uint64_t sequence) {
  if (sequence <= synced_) return;
  synced_ = sequence;
  auto end = writes_.upper_bound(sequence);
  for (auto it = writes_.begin(); it != end; ++it) {
    bytes_ -= payload_size(it->second.data);
    if (!it->second.accepted) --unaccepted_;
  }
  writes_.erase(writes_.begin(), end);
}

void RetainedWrites::lose_all() {
  writes_.clear();
  bytes_ = unaccepted_ = 0;
}

std::vector<RetainedWrites::Range> RetainedWrites::take_accepted(uint64_t message_bytes) {
  std::vector<Range> messages;
  uint64_t bytes = 0;
  bool full = true;
  for (auto& [sequence, write] : writes_) {
    if (!write.accepted) continue;  // already being sent
    write.accepted = false;
    ++unaccepted_;
    const uint64_t size = payload_size(write.data);
    const bool data = write.kind == WriteKind::kData;
    const bool joins = !full && data && sequence == messages.back().last + 1 && bytes + size <= message_bytes &&
                       sequence - messages.back().first < kResentWritesMax;
    if (!joins) messages.push_back({.first = sequence, .last = sequence});
    bytes = joins ? bytes + size : size;
    messages.back().last = sequence;
    full = !data;
  }
  return messages;
}

}  // namespace cairn
