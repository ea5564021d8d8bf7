#include "fs/mirror/stream/records.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "common/base/bytes.h"
#include "common/namespace/field_codec.h"
#include "common/namespace/mirror_fields.h"

namespace cairn::mirror {

using XattrList = std::vector<std::pair<std::string, std::string>>;

static void visit(FieldEncoder& io, FileAttributes& v) {
  io(v.mode, v.uid, v.gid, v.size);
  io.fixed(v.atime, v.mtime);
  io.list(v.xattrs, [&io](auto& xattr) { io(xattr.first, xattr.second); });
}
static void visit(FieldDecoder& io, FileAttributes& v) {
  io(v.mode, v.uid, v.gid, v.size);
  io.fixed(v.atime, v.mtime);
  XattrList xattrs;
  io.list(xattrs, [&io](auto& xattr) { io(xattr.first, xattr.second); });
  v.xattrs.insert(xattrs.begin(), xattrs.end());
}

static void visit(auto& io, Begin& v) {
  io(v.base, v.target, v.name, v.source, v.age_ms, v.is_final, v.repaired_at, v.resent, v.position);
  if (io.has_more(!v.base_name.empty())) io(v.base_name);
}
static void visit(auto& io, Path& v) {
  io(v.kept, v.names);
}
static void visit(auto& io, Leave& v) {
  io(v.stays);
}
static void visit(auto& io, Select& v) {
  io(v.type, v.empties);
}
static void visit(auto& io, Attach& v) {
  io(v.name);
}
static void visit(auto& io, Create& v) {
  io(v.name, v.type, v.rdev, v.target, v.link_key, v.copies);
}
static void visit(auto& io, Link& v) {
  io(v.name, v.link_key);
}
static void visit(auto& io, Hole& v) {
  io(v.offset, v.length);
}
static void visit(auto& io, Close& v) {
  io(v.attributes);
}
static void visit(auto& io, Checkpoint& v) {
  io(v.position);
}
static void visit(auto& io, End& v) {
  io(v.position, v.top);
}
static void visit(auto& io, Request& v) {
  io(v.mirror, v.base, v.states, v.target, v.position, v.resend, v.wants_round, v.wants_new_state, v.every_ms,
     v.pace_ms, v.bytes_per_second, v.verified_bytes_per_second, v.cursor, v.report);
}
static void visit(auto& io, Check& v) {
  io(v.type, v.size, v.offset, v.end, v.attributes_hash, v.data_hash);
}
static void visit(auto& io, Checked& v) {
  io(v.cursor, v.obstacle, v.again);
}
static void visit(auto& io, Standing::Pin& v) {
  io(v.mirror, v.is_of_former_source, v.was_recovered, v.states, v.has_later_state);
}
static void visit(auto& io, Standing& v) {
  io(v.name, v.place, v.host, v.is_writable, v.source, v.pins, v.states, v.common, v.warns, v.changed, v.has_received,
     v.is_empty);
}
static void visit(auto& io, Idle& v) {
  io(v.is_final);
}
static void visit(auto& io, Refusal& v) {
  io(v.reason, v.message, v.common);
}
static void visit(auto& io, SettingsRequest& v) {
  io(v.state, v.hash);
}
static void visit(auto& io, Settings& v) {
  Limits& limits = v.own.limits;
  Schedule& schedule = v.own.schedule;
  io(v.own.path, limits.hard.bytes, limits.hard.files, limits.soft.bytes, limits.soft.files, limits.grace_ms,
     v.own.trash_ms, schedule.every_ms, schedule.by_admin);
  io.list(schedule.keep, [&io](KeepRule& rule) { io(rule.for_ms, rule.every_ms); });
}
static void visit(auto& io, Resync& v) {
  io(v.read_bytes_per_second);
  if (io.has_more(!v.place.empty())) io(v.place, v.source, v.is_confirmed);
}
static void visit(auto& io, Names& v) {
  io(v.names, v.are_last);
}
static void visit(auto& io, Hashes& v) {
  io(v.offset, v.end);
  io.list(v.ranges, [&io](HashedRange& range) { io(range.offset, range.length, range.hash); });
}
static void visit(auto& /*io*/, Ask& /*v*/) {}
static void visit(auto& io, Wants& v) {
  io(v.bits);
}

namespace {

// A slice keeps the whole frame in memory, so smaller data is copied.
constexpr size_t kSlicedBytesMin = 512 * kKiB;

Error malformed_record() {
  return {ErrorCode::kCorrupt, "the stream has a malformed record"};
}

template <class Fields>
std::string encode_fields(Fields fields) {
  FieldEncoder encoder;
  encoder(fields);
  return encoder.take();
}

Result<Record> decode_data(const Buffer& body) {
  ByteReader reader(body.view());
  const uint64_t offset = reader.varint();
  if (!reader.ok()) return malformed_record();
  const Buffer bytes = body.slice(body.size() - reader.remaining(), reader.remaining());
  return Data{.offset = offset, .bytes = bytes.size() >= kSlicedBytesMin ? bytes : Buffer::copy_of(bytes.span())};
}

template <size_t kType = 0>
Result<Record> decode_record(uint8_t type, const Buffer& body) {
  if constexpr (kType == std::variant_size_v<Record>) {
    return Error(ErrorCode::kNotSupported, "the stream has a record of a later version of Cairn: upgrade this machine");
  } else if (type != kType) {
    return decode_record<kType + 1>(type, body);
  } else if constexpr (std::is_same_v<std::variant_alternative_t<kType, Record>, Data>) {
    return decode_data(body);
  } else {
    std::variant_alternative_t<kType, Record> fields;
    FieldDecoder decoder(body.view());
    decoder(fields);
    if (!decoder.finish("")) return malformed_record();
    return fields;
  }
}

}  // namespace

bool ends_stream(const Record& record) {
  return std::holds_alternative<End>(record) || std::holds_alternative<Request>(record) ||
         std::holds_alternative<Idle>(record) || std::holds_alternative<Refusal>(record) ||
         std::holds_alternative<Standing>(record) || std::holds_alternative<SettingsRequest>(record) ||
         std::holds_alternative<Wants>(record);
}

uint64_t weight_of(const Record& record) {
  constexpr uint64_t kXattrBytesPerWeight = 8 * kKiB;
  if (const auto* hashes = std::get_if<Hashes>(&record)) return std::max<uint64_t>(hashes->ranges.size(), 1);
  const auto* close = std::get_if<Close>(&record);
  if (close == nullptr) return 0;
  uint64_t bytes = 0;
  for (const auto& [name, value] : close->attributes.xattrs)
    bytes += name.size() + value.size();
  return 1 + bytes / kXattrBytesPerWeight;
}

void Wants::add(size_t index) {
  bits.resize(std::max(bits.size(), index / 8 + 1));
  bits[index / 8] = static_cast<char>(bits[index / 8] | 1 << index % 8);
}

bool Wants::has(size_t index) const {
  return index / 8 < bits.size() && (static_cast<uint8_t>(bits[index / 8]) >> index % 8 & 1) != 0;
}

void append_record(std::string& frame, const Record& record) {
  std::string_view data;
  const auto fields_of = [&data]<class Fields>(const Fields& fields) {
    if constexpr (std::is_same_v<Fields, Data>) {
      data = fields.bytes.view();
      return encode_fields(fields.offset);
    } else {
      return encode_fields(fields);
    }
  };
  const std::string fields = std::visit(fields_of, record);
  ByteWriter head;
  head.u8(static_cast<uint8_t>(record.index()));
  head.varint(fields.size() + data.size());
  frame.append(head.str()).append(fields).append(data);
}

Result<Record> take_record(Buffer& frame) {
  ByteReader reader(frame.view());
  const uint8_t type = reader.u8();
  const size_t size = reader.string().size();
  if (!reader.ok()) return malformed_record();
  const size_t end = frame.size() - reader.remaining();
  const Buffer body = frame.slice(end - size, size);
  frame = frame.slice(end, reader.remaining());
  return decode_record(type, body);
}

std::string encode(const FileAttributes& attributes) {
  return encode_fields(attributes);
}

}  // namespace cairn::mirror
