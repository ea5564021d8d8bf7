#include "master/namespace/changes/change_record.h"

#include <algorithm>

#include "common/namespace/field_codec.h"
#include "master/namespace/record_codec.h"

namespace cairn {

static void visit(auto& io, ChangeRecord::Directory& v) {
  io(v.inode, v.parent, v.name, v.mode, v.uid, v.gid, v.acl);
}
static void visit(auto& io, ChangeRecord::Author& v) {
  io(v.uid, v.program);
}
static void visit(auto& io, ChangeRecord::Item& v) {
  io(v.kind, v.type, v.with_content, v.author, v.inode, v.replaced, v.place.directory, v.place.name);
  if (v.kind == ChangeKind::kMoved) io(v.from.directory, v.from.name);
  if (v.kind == ChangeKind::kAttributes && v.type == FileType::kDirectory) io(v.from.directory);
}
static void visit(auto& io, ChangeRecord::Times& v) {
  io(v.log_ms);
  io.fixed(v.wall_ns);
}
static void visit(auto& io, ChangeRecord& v, uint8_t /*format*/) {
  io(v.times, v.session, v.host, v.certificate, v.authors, v.directories, v.items);
}

static bool has_valid_values(const ChangeRecord& record) {
  for (size_t i = 0; i < record.directories.size(); ++i) {
    if (record.directories[i].parent > i) return false;
  }
  return std::ranges::all_of(record.items, [&record](const ChangeRecord::Item& item) {
    return item.kind >= ChangeKind::kCreated && item.kind <= ChangeKind::kGap && item.type >= FileType::kRegular &&
           item.type <= FileType::kBlockDevice && item.author < record.authors.size() &&
           std::max(item.place.directory, item.from.directory) <= record.directories.size();
  });
}

std::string encode(const ChangeRecord& record) {
  return record_codec::encode_record(record, record_codec::kFormat);
}

Result<void> decode(std::string_view bytes, ChangeRecord& record) {
  Result<void> read = record_codec::decode_record(bytes, record, "record of changes", record_codec::kFormat);
  if (read && !has_valid_values(record)) return Error(ErrorCode::kCorrupt, "record of changes: invalid value");
  return read;
}

ChangeRecord::Times times_of_record(std::string_view bytes) {
  uint8_t format = 0;
  ChangeRecord::Times times;
  FieldDecoder io(bytes);
  io.fixed(format);
  io(times);
  return times;
}

}  // namespace cairn
