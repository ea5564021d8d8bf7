#include "fs/client/write/kept_writes.h"

#include <algorithm>
#include <utility>

#include "common/base/crc32c.h"

namespace cairn {

namespace {
uint32_t sum_of(const PieceChecksums& checksums) {
  return crc32c(std::as_bytes(std::span(checksums)));
}
uint32_t sum_of(uint64_t offset, const Buffer& data) {
  return sum_of(piece_checksums(offset, {&data, 1}));
}
}  // namespace

bool InheritedWrites::intact() const {
  return std::ranges::all_of(changes, [](const StateMemory::Found<KeptContent>& change) {
    if (change.value.what != KeptContent::kData) return true;
    return change.data.size() == change.value.end - change.value.begin &&
           sum_of(change.value.begin, change.data) == change.value.checksum;
  });
}

void KeptWrites::add(KeptContent kept, Buffer data, Semaphore::Permit room) {
  kept.inode = inode_.value;
  kept.serial = memory_.next_serial();
  Record record;
  memory_.put(record, kept, {}, data);
  changes_.push_back({kept, std::move(data), std::move(record), pending_.generation(), std::move(room)});
}

void KeptWrites::add_data(uint64_t offset, const Buffer& data, const PieceChecksums& checksums,
                          Semaphore::Permit room) {
  if (!memory_.enabled()) return;
  for (size_t done = 0; done < data.size(); done += StateMemory::kDataBytesMax) {
    Buffer piece = memory_.share(data.slice(done, std::min(data.size() - done, StateMemory::kDataBytesMax)));
    const uint32_t sum = piece.size() == data.size() ? sum_of(checksums) : sum_of(offset + done, piece);
    const KeptContent kept{.begin = offset + done, .end = offset + done + piece.size(), .checksum = sum};
    add(kept, std::move(piece), std::exchange(room, {}));
  }
}

void KeptWrites::add_range(KeptContent::What what, uint64_t begin, uint64_t end) {
  if (!memory_.enabled()) return;
  add({.begin = begin, .end = end, .what = what}, {}, {});
}

void KeptWrites::adopt(StateMemory::Found<KeptContent> found, Semaphore::Permit room) {
  changes_.push_back(
      {found.value, std::move(found.data), std::move(found.record), pending_.generation(), std::move(room)});
}

void KeptWrites::follow() {
  if (!memory_.enabled()) return;
  if (std::exchange(cuts_, pending_.cuts()) != pending_.cuts()) drop(pending_.size(), UINT64_MAX);
  const uint64_t reported = pending_.uncommitted() ? pending_.committed_generation() : UINT64_MAX;
  while (!changes_.empty() && changes_.front().generation <= reported)
    changes_.pop_front();
  if (!pending_.dirty() && !pending_.mtime()) return time_.erase();
  KeptContentTime time{.inode = inode_.value, .mtime = pending_.mtime().value_or(0)};
  if (pending_.mtime()) time.flags |= KeptContentTime::kHasTime;
  if (pending_.mtime_was_set()) time.flags |= KeptContentTime::kWasSet;
  if (pending_.all_synced()) time.flags |= KeptContentTime::kSynced;
  memory_.put(time_, time);
}

void KeptWrites::drop(uint64_t begin, uint64_t end) {
  std::erase_if(changes_, [=](const Change& change) { return change.kept.begin >= begin && change.kept.begin < end; });
  for (Change& change : changes_) {
    if (change.kept.begin >= begin || change.kept.end <= begin || change.kept.end > end) continue;
    change.kept.end = begin;
    if (change.kept.what == KeptContent::kData) {
      change.data = change.data.slice(0, begin - change.kept.begin);
      change.kept.checksum = sum_of(change.kept.begin, change.data);
    }
    memory_.put(change.record, change.kept, {}, change.data);
  }
}

}  // namespace cairn
