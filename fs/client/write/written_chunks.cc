#include "fs/client/write/written_chunks.h"

#include <iterator>
#include <utility>

namespace cairn {

bool WrittenChunk::attached() const {
  return committed_version == writer->version() && (!writer->trimmed() || committed_trim);
}

bool WrittenChunk::known(uint32_t length) const {
  return attached() && committed_length == length && committed_allocated == writer->allocated_bytes();
}

// An equal length is not enough: a chunk may be cut at its limit, and then be written up to its old length again.
bool WrittenChunk::committed() const {
  return writer->durable() && !writer->broken() && attached() && committed_length == writer->length();
}

bool WrittenChunk::complete() const {
  return writer->durable() && writer->allocation_known() && !writer->broken() && known(writer->length());
}

const WrittenChunk* WrittenChunks::find(uint64_t index) const {
  auto found = chunks_.find(index);
  return found == chunks_.end() ? nullptr : &found->second;
}

std::optional<uint64_t> WrittenChunks::next(uint64_t index) const {
  auto found = chunks_.lower_bound(index);
  return found == chunks_.end() ? std::nullopt : std::optional(found->first);
}

void WrittenChunks::add(uint64_t index, WrittenChunk chunk) {
  chunk.writer->report_to(&news_);
  chunks_[index] = std::move(chunk);
}

void WrittenChunks::committed(const CommitOp::Chunk& item) {
  auto found = chunks_.find(item.index);
  if (found == chunks_.end() || found->second.writer->chunk() != item.chunk) return;
  WrittenChunk& chunk = found->second;
  chunk.committed_version = item.version;
  chunk.committed_length = item.length;
  chunk.committed_allocated = item.allocated_bytes;
  chunk.committed_trim = chunk.committed_trim || item.trimmed;
  if (item.seal) retire(item.index);
}

void WrittenChunks::forget_complete() {
  for (auto it = news_.changed.begin(); it != news_.changed.end();) {
    const auto index = it++;
    const WrittenChunk& chunk = chunks_.at(*index);
    if (chunk.complete()) overwritten_.insert(news_.changed.extract(index));
  }
}

std::vector<CommitOp::Overwritten> WrittenChunks::overwritten(const std::vector<CommitOp::Chunk>& items) const {
  std::vector<uint64_t> indexes;
  std::ranges::set_union(overwritten_, news_.changed, std::back_inserter(indexes));
  std::vector<CommitOp::Overwritten> all;
  for (const uint64_t index : indexes) {
    const WrittenChunk& chunk = chunks_.at(index);
    if (chunk.attached() && !std::ranges::binary_search(items, index, {}, &CommitOp::Chunk::index))
      all.push_back({chunk.writer->chunk(), chunk.writer->version(), chunk.writer->synced_sequence()});
  }
  return all;
}

uint64_t WrittenChunks::unsynced_bytes() const {
  uint64_t bytes = 0;
  for (uint64_t index : news_.changed)
    bytes += chunks_.at(index).writer->unsynced_bytes();
  return bytes;
}

std::optional<Error> WrittenChunks::broken() {
  if (!news_.broken) return std::nullopt;
  for (const uint64_t index : news_.changed) {
    if (const std::optional<Error>& broken = chunks_.at(index).writer->broken()) return broken;
  }
  news_.broken = false;
  return std::nullopt;
}

void WrittenChunks::retire(uint64_t index) {
  auto found = chunks_.find(index);
  ChunkWriter& writer = *found->second.writer;
  if (found->second.committed()) {
    released_[index] = {.chunk = writer.chunk(),
                        .version = writer.version(),
                        .sequence = writer.last_sequence(),
                        .length = writer.length()};
  }
  writer.retire();
  news_.changed.erase(index);
  overwritten_.erase(index);
  if (let_go_ && let_go_->size() == kLetGoMax) let_go_.reset();
  if (let_go_) let_go_->push_back(index);
  retired_.push_back({.writer = std::move(found->second.writer), .committed = found->second.committed_version != 0});
  chunks_.erase(found);
}

void WrittenChunks::retire_within(uint64_t first, uint64_t end) {
  for (auto it = chunks_.lower_bound(first); it != chunks_.end() && it->first < end; it = chunks_.lower_bound(first))
    retire(it->first);
}

void WrittenChunks::retire_broken() {
  for (auto it = chunks_.begin(); it != chunks_.end();) {
    auto next = std::next(it);
    if (it->second.writer->broken()) retire(it->first);
    it = next;
  }
}

bool WrittenChunks::retire_if_committed(uint64_t index) {
  const WrittenChunk* chunk = find(index);
  if (!chunk || !chunk->committed()) return false;
  retire(index);
  return true;
}

bool WrittenChunks::retire_committed() {
  size_t before = chunks_.size();
  for (auto it = chunks_.begin(); it != chunks_.end();) {
    auto next = std::next(it);
    (void)retire_if_committed(it->first);
    it = next;
  }
  return chunks_.size() < before;
}

Task<void> WrittenChunks::stop_retired() {
  if (stopping_) co_return;
  stopping_ = true;
  while (!retired_.empty()) {
    Retired retired = std::move(retired_.back());
    retired_.pop_back();
    co_await retired.writer->stop();
    if (!retired.committed) unused_.push_back(retired.writer->chunk());
  }
  stopping_ = false;
}

Task<void> WrittenChunks::stop() {
  retire_all();
  co_await stop_retired();
}

std::optional<ReleasedChunk> WrittenChunks::take_released(uint64_t index) {
  auto released = released_.extract(index);
  return released ? std::optional(released.mapped()) : std::nullopt;
}

std::vector<ReleasedChunk> WrittenChunks::take_released() {
  std::vector<ReleasedChunk> all;
  for (const auto& [index, chunk] : std::exchange(released_, {}))
    all.push_back(chunk);
  return all;
}

}  // namespace cairn
