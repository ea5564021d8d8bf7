#include "chunkserver/store/key_layout.h"

namespace cairn {
namespace {

constexpr uint8_t kRecordFormat = 1;
constexpr uint8_t kSegmentFormat = 2;  // 1: without dead blocks
constexpr uint8_t kTriedSegmentFormat = 3;  // only for segments that the compressor has tried

Result<void> check_format(ByteReader& reader, std::string_view what, uint8_t newest = kRecordFormat) {
  uint8_t format = reader.u8();
  if (!reader.ok()) return Error(ErrorCode::kCorrupt, std::string(what));
  if (format > newest)
    return Error(ErrorCode::kNotSupported, std::string(what) + " has a newer format than this program supports");
  if (format == 0) return Error(ErrorCode::kCorrupt, std::string(what));
  return {};
}

// A key is a letter and big-endian numbers of 4 or 8 bytes.
void append(ByteWriter& key, uint32_t number) {
  key.key_u32(number);
}
void append(ByteWriter& key, uint64_t number) {
  key.key_u64(number);
}
template <class... Numbers>
std::string key_of(char letter, Numbers... numbers) {
  ByteWriter key;
  key.u8(static_cast<uint8_t>(letter));
  (append(key, numbers), ...);
  return key.take();
}

// Returns `value`, unless a read has failed or bytes are left over.
template <class T>
Result<T> if_complete(const ByteReader& reader, std::string_view what, T value) {
  Result<void> finished = reader.finish(what);
  if (!finished) return finished.error();
  return value;
}

ByteReader after_letter(std::string_view key) {
  ByteReader reader(key);
  reader.u8();
  return reader;
}

}  // namespace

namespace store_keys {

std::string prefix(char letter) {
  return key_of(letter);
}
std::string prefix(char letter, uint64_t number) {
  return key_of(letter, number);
}
std::string segment_prefix(char letter, uint32_t segment) {
  return key_of(letter, segment);
}

std::string store() {
  return key_of(kStoreLetter);
}
std::string starts() {
  return key_of(kStartsLetter);
}
std::string note() {
  return prefix(kNoteLetter);
}

std::string plain_bodies() {
  return prefix(kPlainBodiesLetter);
}

std::string fence() {
  return key_of(kFenceLetter);
}
std::string chunk(ChunkId chunk) {
  return key_of(kChunkLetter, chunk.value);
}
std::string doomed(BodyId body) {
  return key_of(kDoomedLetter, body.value);
}
std::string segment(uint32_t segment) {
  return key_of(kSegmentLetter, segment);
}
std::string extents(BodyId body, uint32_t group) {
  return key_of(kExtentsLetter, body.value, group);
}
std::string inline_block(BodyId body, uint32_t block) {
  return key_of(kInlineLetter, body.value, block);
}
std::string freed(LogPlace place) {
  return key_of(kFreedLetter, place.segment, place.block);
}
std::string shared(LogPlace place) {
  return key_of(kSharedLetter, place.segment, place.block);
}
std::string user(uint32_t segment, BodyId body, uint32_t group) {
  return key_of(kUserLetter, segment, body.value, group);
}

Result<BodyKey> parse_body_key(std::string_view key) {
  ByteReader reader = after_letter(key);
  return if_complete(reader, "key of a body", BodyKey{BodyId(reader.key_u64()), reader.key_u32()});
}

Result<LogPlace> parse_place_key(std::string_view key) {
  ByteReader reader = after_letter(key);
  return if_complete(reader, "key of a place", LogPlace{reader.key_u32(), reader.key_u32()});
}

Result<UserKey> parse_user_key(std::string_view key) {
  ByteReader reader = after_letter(key);
  return if_complete(reader, "key of a segment's user",
                     UserKey{reader.key_u32(), BodyId(reader.key_u64()), reader.key_u32()});
}

Result<uint64_t> parse_number_key(std::string_view key) {
  ByteReader reader = after_letter(key);
  return if_complete(reader, "key of a number", reader.key_u64());
}

Result<uint32_t> parse_segment_key(std::string_view key) {
  ByteReader reader = after_letter(key);
  return if_complete(reader, "key of a segment", reader.key_u32());
}

}  // namespace store_keys

std::string StoreRecord::encode() const {
  ByteWriter out;
  out.u8(kRecordFormat);
  out.varint(next_body);
  out.varint(highest_chunk);
  out.varint(chunks);
  out.varint(boot);
  out.string(boot_id);
  return out.take();
}

Result<StoreRecord> StoreRecord::decode(std::string_view in) {
  ByteReader reader(in);
  Result<void> format = check_format(reader, "store record");
  if (!format) return format.error();
  StoreRecord out;
  out.next_body = reader.varint();
  out.highest_chunk = reader.varint();
  out.chunks = reader.varint();
  out.boot = static_cast<uint32_t>(reader.varint());
  out.boot_id = std::string(reader.string());
  return if_complete(reader, "store record", out);
}

std::string StoredChunkRecord::encode() const {
  ByteWriter out;
  out.u8(kRecordFormat);
  out.varint(body.value);
  out.varint(version);
  out.u8(static_cast<uint8_t>(state));
  out.varint(synced_sequence);
  out.varint(length_bytes);
  out.varint(allocated_blocks);
  out.varint(boot);
  out.varint(owner.inode.value);
  out.varint(owner.index);
  out.varint(owner.file_size_bytes);
  return out.take();
}

Result<StoredChunkRecord> StoredChunkRecord::decode(std::string_view in) {
  ByteReader reader(in);
  Result<void> format = check_format(reader, "chunk record");
  if (!format) return format.error();
  StoredChunkRecord out;
  out.body = BodyId(reader.varint());
  out.version = reader.varint();
  uint8_t state = reader.u8();
  out.synced_sequence = reader.varint();
  uint64_t length = reader.varint();
  uint64_t allocated = reader.varint();
  out.boot = static_cast<uint32_t>(reader.varint());
  out.owner.inode = InodeId(reader.varint());
  out.owner.index = reader.varint();
  out.owner.file_size_bytes = reader.varint();
  Result<void> finished = reader.finish("chunk record");
  if (!finished) return finished.error();
  bool known_state =
      state == static_cast<uint8_t>(ChunkState::kOpen) || state == static_cast<uint8_t>(ChunkState::kSealed);
  if (!known_state || !out.body || length > kChunkSizeBytes || allocated > kBlocksPerChunk) {
    return Error(ErrorCode::kCorrupt, "a chunk record has invalid values");
  }
  out.state = static_cast<ChunkState>(state);
  out.length_bytes = static_cast<uint32_t>(length);
  out.allocated_blocks = static_cast<uint32_t>(allocated);
  return out;
}

std::string SegmentRecord::encode() const {
  ByteWriter out;
  const bool tried = incompressible || compressed();
  out.u8(tried ? kTriedSegmentFormat : kSegmentFormat);
  out.varint(live_blocks);
  out.varint(shared_ranges);
  out.u8(closed ? 1 : 0);
  out.varint(dead_blocks);
  if (!tried) return out.take();
  out.varint(compressed_bytes);
  out.varint(compressed_blocks);
  return out.take();
}

Result<SegmentRecord> SegmentRecord::decode(std::string_view in) {
  ByteReader reader(in);
  Result<void> format = check_format(reader, "segment record", kTriedSegmentFormat);
  if (!format) return format.error();
  SegmentRecord out;
  out.live_blocks = static_cast<uint32_t>(reader.varint());
  out.shared_ranges = static_cast<uint32_t>(reader.varint());
  out.closed = reader.u8() != 0;
  if (static_cast<uint8_t>(in.front()) >= kSegmentFormat) out.dead_blocks = static_cast<uint32_t>(reader.varint());
  if (static_cast<uint8_t>(in.front()) >= kTriedSegmentFormat) {
    out.compressed_bytes = static_cast<uint32_t>(reader.varint());
    out.compressed_blocks = static_cast<uint32_t>(reader.varint());
    out.incompressible = !out.compressed();
  }
  return if_complete(reader, "segment record", out);
}

std::string SharedRecord::encode() const {
  ByteWriter out;
  out.u8(kRecordFormat);
  out.varint(blocks);
  out.varint(references);
  return out.take();
}

Result<SharedRecord> SharedRecord::decode(std::string_view in) {
  ByteReader reader(in);
  Result<void> format = check_format(reader, "shared range");
  if (!format) return format.error();
  SharedRecord out;
  out.blocks = static_cast<uint32_t>(reader.varint());
  out.references = static_cast<uint32_t>(reader.varint());
  Result<void> finished = reader.finish("shared range");
  if (!finished) return finished.error();
  if (out.blocks == 0 || out.references < 2) return Error(ErrorCode::kCorrupt, "a shared range has invalid values");
  return out;
}

}  // namespace cairn
