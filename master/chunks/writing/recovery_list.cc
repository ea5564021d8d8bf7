#include "master/chunks/writing/recovery_list.h"

#include <algorithm>
#include <utility>

namespace cairn {

namespace {
// A session's record is removed soon after its last chunk was recovered. If it remains, it has a chunk that was not in
// the records when they were read: `cairn fsck` may have added it.
constexpr Duration kReadAgainAfter = std::chrono::seconds(60);
constexpr Duration kWantedPause = std::chrono::seconds(2);
}  // namespace

RecoveryList::Session& RecoveryList::session(SessionId id) {
  auto [found, added] = sessions_.try_emplace(id);
  if (added) {
    ++unread_;
    reading_.emplace(id, ChunkId{});
  }
  return found->second;
}

void RecoveryList::set_ended(std::span<const SessionId> ended, TimePoint now) {
  for (auto it = sessions_.begin(); it != sessions_.end();) {
    if (it->second.left > 0 || std::ranges::binary_search(ended, it->first)) {
      ++it;
      continue;
    }
    if (!it->second.read) --unread_;
    reading_.erase(it->first);
    it = sessions_.erase(it);
  }
  for (SessionId id : ended) {
    const Session& known = session(id);
    if (known.read && known.left == 0 && now >= known.read_at + kReadAgainAfter) reading_.try_emplace(id);
  }
}

std::optional<RecoveryList::Page> RecoveryList::to_read() const {
  if (reading_.empty()) return std::nullopt;
  return Page{.session = reading_.begin()->first, .after = reading_.begin()->second};
}

void RecoveryList::add(Page page, std::span<const ChunkEntry> found, bool last, TimePoint now) {
  auto reading = reading_.find(page.session);
  if (reading == reading_.end() || reading->second != page.after) return;
  for (const ChunkEntry& entry : found) {
    reading->second = entry.id;
    if (entry.chunk.refs > 0) insert(entry.id, entry.chunk, now);  // unused grants are removed with the session
  }
  if (!last) return;
  reading_.erase(reading);
  Session& whole = session(page.session);
  if (!std::exchange(whole.read, true)) --unread_;
  whole.read_at = now;
}

void RecoveryList::insert(ChunkId id, const ChunkRecord& record, TimePoint due) {
  auto [found, added] = chunks_.try_emplace(id, Chunk{.inode = record.owner, .session = record.session, .due = due});
  if (!added) return;
  due_.emplace(due, id);
  by_inode_[record.owner].insert(id);
  ++session(record.session).left;
}

void RecoveryList::move(ChunkId id, Chunk& chunk, TimePoint due) {
  if (!std::exchange(chunk.taken, false)) due_.erase({chunk.due, id});
  chunk.due = due;
  due_.emplace(due, id);
}

void RecoveryList::hurry(ChunkId id, const ChunkRecord& record, TimePoint now) {
  insert(id, record, now);
  hurry(id, now);
}

void RecoveryList::hurry(ChunkId id, TimePoint now) {
  Chunk& chunk = chunks_.at(id);
  const TimePoint due = chunk.due <= now ? TimePoint{} : std::min(chunk.due, now + kWantedPause);
  if (!chunk.taken && due != chunk.due) move(id, chunk, due);
}

void RecoveryList::hurry(InodeId inode, TimePoint now) {
  auto found = by_inode_.find(inode);
  if (found == by_inode_.end()) return;
  for (ChunkId id : found->second)
    hurry(id, now);
}

std::optional<ChunkId> RecoveryList::take(TimePoint now) {
  if (due_.empty() || due_.begin()->first > now) return std::nullopt;
  const ChunkId id = due_.begin()->second;
  due_.erase(due_.begin());
  chunks_.at(id).taken = true;
  return id;
}

void RecoveryList::done(ChunkId id) {
  auto found = chunks_.find(id);
  if (found == chunks_.end()) return;
  const Chunk chunk = found->second;
  if (!chunk.taken) due_.erase({chunk.due, id});
  chunks_.erase(found);
  auto inode = by_inode_.find(chunk.inode);
  inode->second.erase(id);
  if (inode->second.empty()) by_inode_.erase(inode);
  --sessions_.at(chunk.session).left;
}

void RecoveryList::again_at(ChunkId id, TimePoint time) {
  auto found = chunks_.find(id);
  if (found != chunks_.end()) move(id, found->second, time);
}

void RecoveryList::failed(ChunkId id, TimePoint again_at) {
  auto found = chunks_.find(id);
  if (found == chunks_.end()) return;
  found->second.failed = true;
  move(id, found->second, again_at);
}

bool RecoveryList::has_failed(InodeId inode) const {
  auto found = by_inode_.find(inode);
  if (found == by_inode_.end()) return false;
  return std::ranges::any_of(found->second, [this](ChunkId id) { return chunks_.at(id).failed; });
}

void RecoveryList::all_at(TimePoint time) {
  for (auto& [id, chunk] : chunks_) {
    chunk.failed = false;
    if (!chunk.taken && chunk.due > time) move(id, chunk, time);
  }
}

}  // namespace cairn
