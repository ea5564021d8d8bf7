#include "fs/client/write/kept_writes.h"

#include <algorithm>
#include <ranges>
#include <utility>

#include "common/base/crc32c.h"

namespace cairn {

namespace {
constexpr size_t kAuthorsMax = 256;  // each write stores them all. Earlier ones get only their handles' write error.

uint32_t sum_of(const PieceChecksums& checksums) {
  return crc32c(std::as_bytes(std::span(checksums)));
}
uint32_t sum_of(uint64_t offset, const Buffer& data) {
  return sum_of(piece_checksums(offset, {&data, 1}));
}
}  // namespace

bool ContentChange::intact() const {
  if (kept.what != KeptContent::kData) return true;
  return data.size() == kept.end - kept.begin && sum_of(kept.begin, data) == kept.checksum;
}

bool InheritedWrites::intact() const {
  return std::ranges::all_of(content(), &ContentChange::intact);
}

std::vector<ContentChange> InheritedWrites::content() const {
  const auto copy = [](const auto& change) { return ContentChange{.kept = change.value, .data = change.data}; };
  return changes | std::views::transform(copy) | std::ranges::to<std::vector>();
}

std::vector<ContentChange> KeptWrites::take_content() {
  std::vector<ContentChange> content;
  for (const Change& change : changes_) {
    if (change.kept.serial > taken_) content.push_back({.kept = change.kept, .data = change.data});
  }
  if (!content.empty()) taken_ = content.back().kept.serial;
  return content;
}

// A commit never splits a call's change, because both need the Sender's lock.
void KeptWrites::add_author(Author by, uint64_t changes) {
  std::erase_if(authors_, [by](const PendingAuthor& one) { return one.author == by; });
  if (authors_.size() == kAuthorsMax) authors_.erase(authors_.begin());
  authors_.push_back({.author = by, .generation = pending_.generation() + changes});
}

std::vector<Author> KeptWrites::take_authors() {
  return std::exchange(authors_, {}) | std::views::transform(&PendingAuthor::author) | std::ranges::to<std::vector>();
}

void KeptWrites::add(KeptContent kept, Buffer data, Semaphore::Permit room) {
  kept.inode = inode_.id().value;
  kept.serial = memory_.next_serial();
  Record record;
  memory_.put(record, kept, {}, data);
  changes_.push_back({kept, std::move(data), std::move(record), pending_.generation(), std::move(room)});
}

void KeptWrites::add_data(uint64_t offset, const Buffer& data, const PieceChecksums& checksums,
                          Semaphore::Permit room) {
  if (!is_on_) return;
  for (size_t done = 0; done < data.size(); done += StateMemory::kDataBytesMax) {
    Buffer piece = memory_.share(data.slice(done, std::min(data.size() - done, StateMemory::kDataBytesMax)));
    const uint32_t sum = piece.size() == data.size() ? sum_of(checksums) : sum_of(offset + done, piece);
    const KeptContent kept{.begin = offset + done, .end = offset + done + piece.size(), .checksum = sum};
    add(kept, std::move(piece), std::exchange(room, {}));
  }
}

void KeptWrites::add_range(KeptContent::What what, uint64_t begin, uint64_t end) {
  if (!is_on_) return;
  add({.begin = begin, .end = end, .what = what}, {}, {});
}

void KeptWrites::adopt(StateMemory::Found<KeptContent> found, Semaphore::Permit room) {
  changes_.push_back(
      {found.value, std::move(found.data), std::move(found.record), pending_.generation(), std::move(room)});
}

void KeptWrites::follow() {
  std::erase_if(authors_, [this](const PendingAuthor& one) { return one.generation <= pending_.durable_generation(); });
  if (!is_on_) return;
  if (std::exchange(cuts_, pending_.cuts()) != pending_.cuts()) drop(pending_.size(), UINT64_MAX);
  const uint64_t reported = pending_.uncommitted() ? pending_.committed_generation() : UINT64_MAX;
  while (!changes_.empty() && changes_.front().generation <= reported)
    changes_.pop_front();
  if (!pending_.dirty() && !pending_.mtime()) return time_.erase();
  KeptContentTime time{.inode = inode_.id().value, .mtime = pending_.mtime().value_or(0)};
  if (pending_.mtime()) time.flags |= KeptContentTime::kHasTime;
  if (pending_.mtime_was_set()) time.flags |= KeptContentTime::kWasSet;
  if (pending_.all_synced()) time.flags |= KeptContentTime::kSynced;
  tail_.assign(bytes_of_record(inode_.parent.value));
  for (const PendingAuthor& one : authors_)
    tail_ += bytes_of_record(KeptAuthor{.group = group_of(one.author.job), .handle = one.author.handle});
  memory_.put(time_, time, tail_);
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
