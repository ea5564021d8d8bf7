#include "master/namespace/kept_files.h"

namespace cairn {

std::vector<KeptFile> kept_files(const RecordReader& records) {
  std::vector<KeptFile> files;
  auto add = [&](std::string_view key, std::string_view value) {
    const std::optional<InodeRecord> record = records.decoded<InodeRecord>(value);
    if (!record) return false;
    files.push_back({.index = keys::first_id(key) - kKeptDumpInodeBase,
                     .begun_ns = record->attributes.btime,
                     .whole = record->attributes.size != 0,
                     .first_index = record->attributes.data_change});
    return true;
  };
  records.scan(keys::prefix(keys::Kind::kInode), keys::prefix(keys::Kind::kInode, kKeptDumpInodeBase), add);
  return files;
}

bool has_lost_chunk(const RecordReader& records, InodeId file) {
  const std::optional<InodeRecord> record = records.inode(file);
  for (uint64_t index = 0; record && index < record->chunk_count; ++index) {
    const std::optional<ChunkRef> ref = records.ref(file, index);
    const std::optional<ChunkRecord> chunk = ref ? records.chunk(ref->chunk) : std::nullopt;
    if (!chunk || chunk->redundancy().level() == Redundancy::Level::kUnreadable) return true;
  }
  return false;
}

bool is_readable(const RecordReader& records, const KeptFile& file) {
  return file.whole && records.inode(file.inode()) && !has_lost_chunk(records, file.inode());
}

}  // namespace cairn
