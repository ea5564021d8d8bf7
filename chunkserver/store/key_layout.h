// Keys and records of the chunk store in its key-value store (docs/internals/formats.md, "Chunk store"). Keys are a
// letter and big-endian numbers, so that related records are next to each other. Records begin with their format; a
// newer one is refused with kNotSupported.
//
// Pure.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>

#include "chunkserver/store/chunk_store.h"
#include "chunkserver/store/extent_map.h"
#include "chunkserver/store/log/segment_names.h"
#include "common/base/bytes.h"
#include "common/base/ids.h"
#include "common/base/result.h"

namespace cairn::store_keys {

// A body is the content of one copy of a chunk. Its number is never reused, so a copy can be filled next to the one
// that it will replace, and a removed one can be deleted later.
using BodyId = Id<struct BodyTag>;

inline constexpr char kStoreLetter = 'a';
inline constexpr char kNoteLetter = 'b';
inline constexpr char kChunkLetter = 'c';
inline constexpr char kDoomedLetter = 'd';
inline constexpr char kExtentsLetter = 'e';
inline constexpr char kFreedLetter = 'f';
inline constexpr char kStartsLetter = 'g';
inline constexpr char kFenceLetter = 'h';
inline constexpr char kInlineLetter = 'i';
inline constexpr char kPlainBodiesLetter = 'k';
inline constexpr char kSharedLetter = 'n';
inline constexpr char kUserLetter = 'r';
inline constexpr char kSegmentLetter = 's';

std::string store();                                              // -> StoreRecord
std::string note();                                               // -> u64: ChunkStore::note()
std::string starts();                                             // -> u64: index_age.h
std::string chunk(ChunkId chunk);                                 // -> StoredChunkRecord
std::string doomed(BodyId body);                                  // a removed or unfinished copy: a restart deletes it
std::string extents(BodyId body, uint32_t group);                 // -> ExtentGroup
std::string freed(LogPlace place);                                // -> number of blocks: only from 0.1.0
// -> nothing. It always exists, and stops iterators over the keys before it. Without it, LevelDB would search through
// all small data that was erased for the next key.
std::string fence();
std::string inline_block(BodyId body, uint32_t block);            // -> the block's bytes without trailing zeros
std::string plain_bodies();                                       // -> u64: index_compressor.h
std::string shared(LogPlace place);                               // -> SharedRecord
std::string user(uint32_t segment, BodyId body, uint32_t group);  // -> chunk: this group has blocks in that segment
std::string segment(uint32_t segment);                            // -> SegmentRecord

// Prefixes of all keys with this letter and number.
std::string prefix(char letter);
std::string prefix(char letter, uint64_t number);  // chunk, body
std::string segment_prefix(char letter, uint32_t segment);

// These parse a key, and ignore its letter.
struct BodyKey {
  BodyId body;
  uint32_t number = 0;
};  // extents, inline_block
Result<BodyKey> parse_body_key(std::string_view key);
Result<LogPlace> parse_place_key(std::string_view key);  // freed, shared
struct UserKey {
  uint32_t segment = 0;
  BodyId body;
  uint32_t group = 0;
};
Result<UserKey> parse_user_key(std::string_view key);
Result<uint64_t> parse_number_key(std::string_view key);  // chunk, doomed
Result<uint32_t> parse_segment_key(std::string_view key);

}  // namespace cairn::store_keys

namespace cairn {

using BodyId = store_keys::BodyId;
// Stands for the body of a chunk whose record is damaged. If it is doomed, StorePurger searches for the real one.
inline constexpr BodyId kUnknownBody{};

struct StoreRecord {
  uint64_t next_body = 1;
  uint64_t highest_chunk = 0;  // no chunk with a higher id was ever here, except for parts
  uint64_t chunks = 0;         // number of chunk records
  uint32_t boot = 0;           // number of restarts of the machine that this store has seen
  std::string boot_id;

  std::string encode() const;
  static Result<StoreRecord> decode(std::string_view in);
};

struct StoredChunkRecord {
  BodyId body;
  uint64_t version = 0;
  ChunkState state = ChunkState::kOpen;
  uint64_t synced_sequence = 0;
  uint32_t length_bytes = 0;
  uint32_t allocated_blocks = 0;
  uint32_t boot = 0;  // StoreRecord::boot when the chunk was last known to be correct
  OwnerHint owner;

  std::string encode() const;
  static Result<StoredChunkRecord> decode(std::string_view in);
  bool operator==(const StoredChunkRecord&) const = default;
};

struct SegmentRecord {
  uint32_t live_blocks = 0;
  uint32_t shared_ranges = 0;
  bool closed = false;       // gets no more writes; each block is live, a hole, or counted as dead
  uint32_t dead_blocks = 0;  // take space on the disk, but are not referenced
  // The next three need a directory with StoreIdentity::compressed.
  bool incompressible = false;     // it stays plain for good
  uint32_t compressed_bytes = 0;   // the size of its compressed file; 0: it is plain
  uint32_t compressed_blocks = 0;  // the blocks of data that this file had when it was written

  bool compressed() const { return compressed_bytes > 0; }
  SegmentForm form() const { return compressed() ? SegmentForm::kCompressed : SegmentForm::kPlain; }
  // The space that so many of its blocks take on average.
  uint64_t stored_bytes(uint64_t blocks) const {
    return compressed() ? blocks * compressed_bytes / std::max(compressed_blocks, 1U) : blocks * kBlockSizeBytes;
  }

  std::string encode() const;
  static Result<SegmentRecord> decode(std::string_view in);
};

struct SharedRecord {
  uint32_t blocks = 0;
  uint32_t references = 0;  // at least 2

  std::string encode() const;
  static Result<SharedRecord> decode(std::string_view in);
  bool operator==(const SharedRecord&) const = default;
};

}  // namespace cairn
