#include "master/check/chunk_check.h"

#include <algorithm>
#include <fmt/core.h>

#include "common/base/units.h"
#include "common/namespace/snapshot_inodes.h"
#include "master/check/table_reader.h"
#include "master/namespace/chunk_table.h"
#include "master/namespace/trees/history.h"

namespace cairn {
namespace {

using Kind = RepairMetadata::Kind;

RepairMetadata repair_list(uint64_t kind, uint64_t whose, ChunkId chunk) {
  RepairMetadata repair{.kind = Kind::kChunkIndex, .chunk = chunk};
  if (kind == kServerList) repair.server = ServerId{whose};
  if (kind == kSessionList) repair.session = SessionId{whose};
  return repair;
}

std::string whose_list(uint64_t kind, uint64_t whose) {
  return "the list of " +
         (kind == kServerList ? "chunkserver " + to_string(ServerId{whose}) : "session " + to_string(SessionId{whose}));
}

std::string data_gone(uint64_t index, ChunkId chunk) {
  return fmt::format("the data from byte {} on is gone: there is no record of chunk {}. It reads as zeros",
                     index * kChunkSizeBytes, chunk);
}

ChunkLoss loss_of_unreadable(const ChunkRecord& chunk) {
  if (chunk.is_coded()) return ChunkLoss::kParts;
  const bool damaged = std::ranges::count(chunk.replicas, ReplicaState::kBad, &ReplicaRecord::state) > 0;
  return damaged ? ChunkLoss::kDamage : ChunkLoss::kCopies;
}

std::string data_lost(uint64_t index, ChunkId chunk, ChunkLoss loss) {
  const char* fault = loss == ChunkLoss::kParts    ? "has lost too many parts"
                      : loss == ChunkLoss::kDamage ? "has only damaged copies, but may still be readable"
                                                   : "is on no chunkserver";
  return fmt::format("the data from byte {} on {}: chunk {}", index * kChunkSizeBytes, fault, chunk);
}

}  // namespace

// ---------------------------------------------------------------- second pass

void ChunkCheck::count_ref(std::string_view key, std::string_view value) {
  ChunkRef ref;
  if (!findings_.read(key, value, ref)) return;
  const InodeId id{keys::first_id(key)};
  const uint64_t index = keys::ref_index(key);
  CountedInode* inode = objects_.inodes.find(id.value);
  const bool going = !inode && objects_.removing.contains(id);
  CountedChunk* chunk = objects_.chunks.find(ref.chunk.value);
  if (chunk) {
    ++chunk->refs;
    chunk->is_live = true;
    chunk->where += mixed(id.value, index);
  } else if (!going) {
    findings_.add({.what = "chunk-missing", .text = data_gone(index, ref.chunk), .inode = id});
  }
  const uint32_t length = std::min(ref.limit, chunk ? chunk->length : 0);
  const uint64_t end = index * kChunkSizeBytes + std::max<uint64_t>(length, 1);
  if (!inode) {
    if (going) return;
    LostInode& lost = objects_.lost[id];
    ++lost.refs;
    lost.allocated += ref.allocated_bytes;
    lost.data_end = std::max(lost.data_end, end);
  } else if (inode->type == FileType::kRegular) {
    ++inode->entries;
    inode->allocated += ref.allocated_bytes;
    inode->data_end = std::max(inode->data_end, end);
  } else {
    findings_.add({.what = "not-a-file",
                   .text = "an inode that is not a regular file has data: chunk " + to_string(ref.chunk),
                   .inode = id});
  }
}

// An old version of a ref holds a reference of its own.
void ChunkCheck::count_version(std::string_view key, std::string_view value) {
  VersionRecord version;
  ChunkRef ref;
  if (keys::version_kind(key) != keys::Kind::kRef || !decode(value, version) ||
      !findings_.read(key, version.value, ref))
    return;
  const std::string live = keys::live_key(key);
  if (CountedChunk* chunk = objects_.chunks.find(ref.chunk.value)) {
    ++chunk->refs;
    chunk->where += mixed(keys::first_id(live), keys::ref_index(live));
    if (const uint64_t epoch = newest_snapshot(TableReader(objects_.tables), version.spans, 0); epoch != 0)
      chunk->snapshot_slot = static_cast<uint32_t>(epoch % kSnapshotSlots);
    return;
  }
  findings_.add({.what = "chunk-missing",
                 .text = "in a snapshot, " + data_gone(keys::ref_index(live), ref.chunk),
                 .inode = InodeId{keys::first_id(live)}});
}

void ChunkCheck::count_attention(std::string_view key) {
  const ChunkId id{keys::first_id(key)};
  if (CountedChunk* chunk = objects_.chunks.find(id.value)) {
    chunk->needs_attention = true;
    return;
  }
  findings_.add({.what = "chunk-list",
                 .text = "chunk " + to_string(id) + " is listed for repair, but does not exist",
                 .repair = repair_list(0, 0, id),
                 .remedy = "removes it from that list"});
}

void ChunkCheck::count_listed(keys::Kind kind, std::string_view key) {
  list_sums_.add_listed(static_cast<uint64_t>(kind), keys::first_id(key), ChunkId{keys::second_id(key)});
}

// ---------------------------------------------------------------- third pass

std::string ChunkCheck::snapshot_advice(ChunkId id) const {
  const CountedChunk* chunk = objects_.chunks.find(id.value);
  if (!chunk || chunk->is_live) return {};
  const auto snapshot = objects_.tables.snapshots.find(chunk->snapshot_slot);
  if (snapshot == objects_.tables.snapshots.end() || snapshot->second.name.empty()) return {};
  return fmt::format(
      ". No live file has this chunk, only the snapshot {} and perhaps others. If no disk with it can return, delete "
      "them when you no longer need their other files",
      snapshot->second.name);
}

void ChunkCheck::judge_copies(ChunkId id, const ChunkRecord& chunk) {
  if (chunk.refs == 0) return;
  const Redundancy redundancy = chunk.redundancy();
  const std::string from = "the data from byte " + std::to_string(chunk.index * kChunkSizeBytes) + " on";
  if (!redundancy.is_readable()) {
    const ChunkLoss loss = loss_of_unreadable(chunk);
    // The record names only the first file, which may have other data by now.
    if (CountedChunk* counted = objects_.chunks.find(id.value); counted && counted->is_live && chunk.shared) {
      counted->loss = loss;
      has_shared_losses_ = true;
      return;
    }
    const std::string advice = snapshot_advice(id);
    findings_.add({.what = "no-copy",
                   .text = (advice.empty() ? "" : "in a snapshot, ") + data_lost(chunk.index, id, loss) + advice,
                   .inode = chunk.owner});
  } else if (redundancy.is_under_minimum() && chunk.is_coded()) {
    findings_.add({.weight = Finding::Weight::kNote,
                   .what = "few-copies",
                   .text = from + " lacks parts; the master rebuilds them when it can",
                   .inode = chunk.owner});
  } else if (redundancy.is_under_minimum()) {
    findings_.add({.weight = Finding::Weight::kNote,
                   .what = "few-copies",
                   .text = from + " has " + std::to_string(redundancy.copies()) +
                           " copies, fewer than the minimum of " + std::to_string(chunk.min_copies) +
                           "; the master creates more when it can",
                   .inode = chunk.owner});
  } else if (const std::string fault = audit_.fault_of(chunk); !fault.empty()) {
    findings_.add({.weight = Finding::Weight::kNote,
                   .what = "copies-together",
                   .text = from + " has " + fault + "; the master moves one of them when it can",
                   .inode = chunk.owner});
  }
}

void ChunkCheck::judge_chunk(std::string_view key, std::string_view value) {
  ChunkRecord record;
  const ChunkId id{keys::first_id(key)};
  const CountedChunk* state = objects_.chunks.find(id.value);
  if (!state || !findings_.read(key, value, record)) return;
  count_chunk(totals_, record, 1);
  totals_.next_chunk = std::max(totals_.next_chunk, id.value + 1);

  if (list_sums_.in_doubt(id)) {
    for (const auto& [kind, whose] : lists_of(record))
      expected_.insert({kind, whose, id.value});
  }
  if (needs_attention(record) != state->needs_attention) {
    findings_.add({.what = "chunk-list",
                   .text = "chunk " + to_string(id) +
                           (state->needs_attention ? " is listed for repair, but needs none"
                                                   : " needs repair, but is not listed for it"),
                   .inode = record.owner,
                   .repair = repair_list(0, 0, id),
                   .remedy = "corrects that list"});
  }

  const bool writable = record.refs > 1 && !record.shared;
  if (record.refs > 0 && state->refs == 0) {
    loose_[record.owner].push_back({.chunk = id, .seen = std::string(value), .index = record.index});
  } else if (record.refs != state->refs || writable) {
    ChunkRecord wanted = record;
    wanted.refs = state->refs;
    findings_.add(
        {.what = "reference-count",
         .text = fmt::format("chunk {} is part of {} files, but its record says {}{}", id, state->refs, record.refs,
                             writable ? ", and that it is writable" : ""),
         .inode = record.owner,
         .repair =
             RepairMetadata{.kind = Kind::kChunk, .chunk = id, .seen = std::string(value), .wanted = encode(wanted)},
         .remedy = "corrects its record"});
  } else if (record.refs == 1 && !record.shared && state->where != mixed(record.owner.value, record.index)) {
    misplaced_.emplace(id, value);
  }
  if (record.version > record.highest_version) {
    findings_.add({.what = "chunk-version",
                   .text = "chunk " + to_string(id) + " has a higher version than the highest one that was assigned",
                   .inode = record.owner});
  }
  judge_copies(id, record);
}

size_t ChunkCheck::loose_chunks(InodeId file) const {
  auto loose = loose_.find(file);
  return loose == loose_.end() ? 0 : loose->second.size();
}

void ChunkCheck::judge_listed(keys::Kind kind, std::string_view key) {
  const auto list = static_cast<uint64_t>(kind);
  const uint64_t whose = keys::first_id(key);
  const ChunkId chunk{keys::second_id(key)};
  if (!list_sums_.in_doubt(chunk) || expected_.erase({list, whose, chunk.value}) > 0) return;
  findings_.add(
      {.what = "chunk-list",
       .text = whose_list(list, whose) + " contains chunk " + to_string(chunk) + ", which does not belong there",
       .repair = repair_list(list, whose, chunk),
       .remedy = "corrects that list"});
}

void ChunkCheck::judge_ref(std::string_view key, std::string_view value) {
  const InodeId inode{keys::first_id(key)};
  const uint64_t index = keys::ref_index(key);
  if (auto loose = loose_.find(inode); loose != loose_.end()) {
    for (LooseChunk& chunk : loose->second)
      chunk.place_taken = chunk.place_taken || chunk.index == index;
  }
  if (misplaced_.empty() && !has_shared_losses_) return;
  ChunkRef ref;
  if (!findings_.read(key, value, ref)) return;
  if (const CountedChunk* chunk = objects_.chunks.find(ref.chunk.value); chunk && chunk->loss != ChunkLoss::kNone)
    findings_.add({.what = "no-copy", .text = data_lost(index, ref.chunk, chunk->loss), .inode = inode});
  auto misplaced = misplaced_.find(ref.chunk);
  ChunkRecord wanted;
  if (misplaced == misplaced_.end() || !decode(misplaced->second, wanted)) return;
  wanted.owner = inode;
  wanted.index = index;
  findings_.add({.weight = Finding::Weight::kNote,
                 .what = "chunk-owner",
                 .text = "chunk " + to_string(ref.chunk) + " is recorded as part of another file",
                 .inode = inode,
                 .repair =
                     RepairMetadata{
                         .kind = Kind::kChunk, .chunk = ref.chunk, .seen = misplaced->second, .wanted = encode(wanted)},
                 .remedy = "corrects its record"});
}

void ChunkCheck::finish() {
  for (const auto& [kind, whose, chunk] : expected_) {
    findings_.add({.what = "chunk-list",
                   .text = whose_list(kind, whose) + " lacks chunk " + to_string(ChunkId{chunk}),
                   .repair = repair_list(kind, whose, ChunkId{chunk}),
                   .remedy = "corrects that list"});
  }
  for (const auto& [id, chunks] : loose_) {
    const CountedInode* inode = objects_.inodes.find(id.value);
    for (const LooseChunk& chunk : chunks) {
      RepairMetadata repair{.kind = Kind::kLooseChunk, .chunk = chunk.chunk, .seen = chunk.seen};
      const bool fits = inode && inode->is(CountedInode::kLoose) && !chunk.place_taken;
      if (fits) {
        repair.inode = id;
        repair.number = chunk.index;
      }
      findings_.add({.what = "loose-chunk",
                     .text = "no file refers to chunk " + to_string(chunk.chunk) +
                             ", although it is recorded as part of " + (fits ? "this one" : "a file"),
                     .inode = fits ? id : InodeId{},
                     .repair = std::move(repair),
                     .remedy = fits ? "puts it back into the file" : "creates a file with its data in /lost+found"});
    }
  }
}

}  // namespace cairn
