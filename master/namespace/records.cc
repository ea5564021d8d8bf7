#include "master/namespace/records.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "common/base/units.h"
#include "master/namespace/newer_format.h"
#include "master/namespace/record_codec.h"

namespace cairn {

using namespace record_codec;

namespace {

// Chunk records with `shared`. Masters that do not know it must refuse them, or they would allow writes to shared
// chunks.
constexpr uint8_t kSharedChunkFormat = 2;
// Session records with inode numbers after the fields of version 1.
constexpr uint8_t kJournalSessionFormat = 2;
// Session records with an owner.
constexpr uint8_t kOwnedSessionFormat = 3;
// Inode records and counters with reservations after the fields of version 1.
constexpr uint8_t kReservedFormat = 2;
// Inode records with `writer_ahead`, and the fields of version 2. Masters that do not know it must refuse them, or they
// would cut off the file.
constexpr uint8_t kWriterAheadFormat = 3;
// Inode records with the fields of version 2, `writer_ahead` and InodeExtras.
constexpr uint8_t kExtrasFormat = 4;
// Counters with the fields of version 2 and TreeCounters. Masters that do not know it must refuse the whole state.
constexpr uint8_t kTreeCountersFormat = 3;
// The same fields, in a state with TreeCounters::needs_level_10. Older masters must refuse that state too.
constexpr uint8_t kLevel10Format = 4;
// Names and refs with a stamp, and work items with spans, after the fields of version 1.
constexpr uint8_t kStampedFormat = 2;

// Counters with the fields of version 4 and ColdCounters.
constexpr uint8_t kColdCountersFormat = 5;
// Refs with a stamp and a cold goal. Chunk records with `shared`, ColdState and parts.
constexpr uint8_t kColdFormat = 3;

// Server records with the fields of version 2 and `host`.
constexpr uint8_t kHostFormat = 3;
// Counters with the fields of version 5 and needs_level_10, in a state with needs_level_11.
constexpr uint8_t kLevel11Format = 6;
constexpr uint8_t kLevel12Format = 7;  // the same fields, in a state with needs_level_12
// Counters with `level` before the fields of version 7.
constexpr uint8_t kStoredLevelFormat = 8;
// Chunk records with the fields of version 3, `seal_mark` and `sequence`.
constexpr uint8_t kSequenceFormat = 4;

}  // namespace

const ReplicaRecord* ChunkRecord::replica_on(ServerId server) const {
  for (const ReplicaRecord& replica : replicas) {
    if (replica.server == server) return &replica;
  }
  return nullptr;
}

bool ChunkRecord::is_on(ServerId server) const {
  return server && std::ranges::count(pieces(), server, &ReplicaRecord::server) > 0;
}

// If copies and a code survive the same number of lost disks, copies win: in a small cluster they survive more lost
// machines.
Goal ChunkRecord::cold_goal() const {
  const auto care = [](const ColdWish& wish) {
    const std::optional<Code> code = code_of(wish.goal);
    return std::tuple(code ? code->parity + 1 : wish.goal.copies(), !code, -wish.goal.label());
  };
  uint64_t wishing = 0;
  for (const ColdWish& wish : cold.wishes)
    wishing += wish.refs;
  return wishing == 0 || wishing < refs ? Goal() : std::ranges::max(cold.wishes, {}, care).goal;
}

Goal ChunkRecord::goal_now() const {
  const bool applies = is_coded() || (cold.stage != ColdStage::kWarm && state == ChunkState::kSealed);
  const Goal wanted = applies ? cold_goal() : Goal();
  if (!wanted.is_set()) return goal;
  return code_of(wanted) ? goal.with_label(wanted.label()) : wanted;
}

// A cold goal may be below min_copies, which only writers need.
Redundancy ChunkRecord::without_pieces() const {
  if (is_coded()) return {parts.value().layout().code(), min_copies};
  const Goal now = goal_now();
  return {now, now == goal ? min_copies : std::min(min_copies, now.copies())};
}

Redundancy ChunkRecord::redundancy() const {
  return redundancy([](ServerId) { return true; });
}

static void visit_ids(auto& io, auto& ids) {
  io.list(ids, [&](auto& id) { io.fixed(id.value); });
}

// Each range is its distance from the previous one and its length, both in blocks.
static void visit_reserved(FieldEncoder& io, const ReservedRanges& reserved) {
  uint64_t at = 0;
  io.list(reserved.all(), [&](const ReservedRanges::Range& range) {
    const uint64_t gap = (range.begin - at) / kBlockSizeBytes, length = (range.end - range.begin) / kBlockSizeBytes;
    io(gap, length);
    at = range.end;
  });
}
static void visit_reserved(FieldDecoder& io, ReservedRanges& reserved) {
  uint64_t at = 0;
  for (size_t left = io.count(); left > 0; --left) {
    uint64_t gap = 0, length = 0;
    io(gap, length);
    const uint64_t begin = at + gap * kBlockSizeBytes;
    at = begin + length * kBlockSizeBytes;
    reserved.add({begin, at});
  }
}

static void visit_extras(FieldEncoder& io, const InodeRecord& v) {
  io.nested(InodeExtras{v.stamps, v.names, v.trash_due_ms, v.nameless, v.cold_goal});
}
static void visit_extras(FieldDecoder& io, InodeRecord& v) {
  InodeExtras extras;
  io.nested(extras);
  v.stamps = std::move(extras.stamps);
  v.names = std::move(extras.names);
  v.trash_due_ms = extras.trash_due_ms;
  v.nameless = std::move(extras.nameless);
  v.cold_goal = extras.cold_goal;
}

static void visit(auto& io, InodeRecord& v, uint8_t format) {
  visit_attributes(io, v.attributes);
  io(v.parent, v.next_cookie, v.chunk_count, v.xattr_count, v.xattr_bytes, v.xattr_name_bytes, v.epoch);
  io.list(v.cuts, [&](CutRecord& cut) { io(cut.first_index, cut.epoch); });
  io(v.symlink_target);
  io.implied(v.attributes.no_xattrs, v.xattr_count == 0);
  io.implied(v.attributes.writer_ahead, format == kWriterAheadFormat);
  if (format < kReservedFormat) return;
  io(v.reserved_bytes);
  visit_reserved(io, v.reserved);
  if (format < kExtrasFormat) return;
  io.fixed(v.attributes.writer_ahead);
  visit_extras(io, v);
}
std::string encode(const InodeRecord& r) {
  const size_t ranges = r.reserved.all().size();
  uint8_t format = r.attributes.writer_ahead ? kWriterAheadFormat : ranges == 0 ? kFormat : kReservedFormat;
  if (r.stamps != Stamps() || !r.names.empty() || r.trash_due_ms != 0 || r.nameless || r.cold_goal.is_set())
    format = kExtrasFormat;
  return encode_record(r, format, 128 + r.symlink_target.size() + 8 * ranges);
}
Result<void> decode(std::string_view bytes, InodeRecord& r) {
  return decode_record(bytes, r, "inode record", kExtrasFormat);
}

static void visit(auto& io, DentryRecord& v, uint8_t format) {
  io(v.inode, v.type, v.cookie);
  if (format == kStampedFormat) io(v.since);
}
std::string encode(const DentryRecord& r) {
  return encode_record(r, r.since == 0 ? kFormat : kStampedFormat, 16);
}
Result<void> decode(std::string_view bytes, DentryRecord& r) {
  return decode_record(bytes, r, "dentry record", kStampedFormat);
}

static void visit(auto& io, CookieRecord& v, uint8_t format) {
  io(v.inode, v.type, v.name);
  if (format == kStampedFormat) io(v.since);
}
std::string encode(const CookieRecord& r) {
  return encode_record(r, r.since == 0 ? kFormat : kStampedFormat, 24 + r.name.size());
}
Result<void> decode(std::string_view bytes, CookieRecord& r) {
  return decode_record(bytes, r, "cookie record", kStampedFormat);
}

static void visit(auto& io, ChunkRef& v, uint8_t format) {
  io.fixed(v.chunk.value, v.limit);
  io(v.allocated_bytes, v.epoch);
  if (format >= kStampedFormat) io(v.since);
  if (format == kColdFormat) io.fixed(v.cold_goal);
}
std::string encode(const ChunkRef& r) {
  if (r.cold_goal.is_set()) return encode_record(r, kColdFormat, 24);
  return encode_record(r, r.since == 0 ? kFormat : kStampedFormat, 24);
}
Result<void> decode(std::string_view bytes, ChunkRef& r) {
  return decode_record(bytes, r, "chunk ref", kColdFormat);
}

static void visit(auto& io, ReplicaRecord& v) {
  io.fixed(v.server.value);
  io(v.state, v.boots);
}
static void visit(auto& io, PendingRaise& v) {
  io(v.version, v.session);
  visit_ids(io, v.survivors);
  visit_ids(io, v.joiners);
}
static void visit(auto& io, ColdWish& v) {
  io.fixed(v.goal);
  io(v.refs);
}

static void visit(auto& io, PartSet& v) {
  io(v.code, v.version, v.length, v.parts);
}

static void visit(auto& io, ChunkRecord& v, uint8_t format) {
  io.implied(v.shared, format == kSharedChunkFormat);
  io(v.kind, v.state, v.version, v.highest_version, v.session, v.refs);
  io.fixed(v.goal, v.min_copies);
  io(v.length, v.allocated_bytes, v.owner, v.index, v.replicas, v.pending);
  if (format >= kColdFormat) io(v.shared, v.cold.wishes, v.cold.stage, v.cold.since_s, v.parts);
  if (format >= kSequenceFormat) io(v.seal_mark, v.sequence);
}

std::string encode(const ChunkRecord& r) {
  if (r.seal_mark != 0 || r.sequence != 0) return encode_record(r, kSequenceFormat, 160);
  if (r.parts || r.cold != ColdState()) return encode_record(r, kColdFormat, 160);
  return encode_record(r, r.shared ? kSharedChunkFormat : kFormat, 128);
}

Result<void> decode(std::string_view bytes, ChunkRecord& r) {
  const Result<void> decoded = decode_record(bytes, r, "chunk record", kSequenceFormat);
  if (!decoded || (!r.parts && !r.is_coded())) return decoded;
  const std::optional<PartLayout> layout = r.parts ? PartLayout::of(r.parts->code, r.parts->length) : std::nullopt;
  if (layout && r.parts->parts.size() == layout->code().parts()) return {};
  r = {};
  return Error(ErrorCode::kCorrupt, "chunk record: invalid parts");
}

static void visit_numbers(FieldEncoder& io, const InodeNumbers& numbers) {
  io.list(numbers.ranges(), [&](const InodeNumbers::Range& range) { io(range.first, range.count); });
}
static void visit_numbers(FieldDecoder& io, InodeNumbers& numbers) {
  std::vector<InodeNumbers::Range> ranges;
  io.list(ranges, [&](InodeNumbers::Range& range) { io(range.first, range.count); });
  numbers = InodeNumbers(std::move(ranges));
}

static void visit(auto& io, SessionRecord& v, uint8_t format) {
  io.implied(v.keeps_journal, format == kJournalSessionFormat);
  io(v.host, v.mountpoint, v.program, v.opened_ms, v.renewed_ms, v.first_unacknowledged, v.highest_sequence);
  io.fixed(v.ended, v.cleaned);
  if (format == kOwnedSessionFormat) {
    SessionOwner& owner = v.owner ? *v.owner : v.owner.emplace();
    io(owner.certificate, owner.peer);
    io.fixed(owner.role, v.lapsed, v.keeps_journal);
  }
  if (v.keeps_journal) visit_numbers(io, v.numbers);
}
std::string encode(const SessionRecord& r) {
  if (r.owner) return encode_record(r, kOwnedSessionFormat, 128);
  return encode_record(r, r.keeps_journal ? kJournalSessionFormat : kFormat, 96);
}
Result<void> decode(std::string_view bytes, SessionRecord& r) {
  return decode_record(bytes, r, "session record", kOwnedSessionFormat);
}

static void visit(auto& io, ServerRecord& v, uint8_t format) {
  io(v.address, v.domain, v.program, v.boot_id);
  io.fixed(v.incarnation);
  io(v.boots, v.registered_ms);
  if (format < kUpkeepFormat) return;
  io.fixed(v.draining);
  io(v.maintenance_until_ms);
  if (format >= kHostFormat) io(v.host);
}
std::string encode(const ServerRecord& r) {
  if (!r.host.empty()) return encode_record(r, kHostFormat);
  return encode_record(r, r.draining || r.maintenance_until_ms != 0 ? kUpkeepFormat : kFormat);
}
Result<void> decode(std::string_view bytes, ServerRecord& r) {
  return decode_record(bytes, r, "server record", kHostFormat);
}

static void visit(auto& io, GarbageRecord& v, uint8_t /*format*/) {
  io(v.version, v.due_ms);
}
std::string encode(const GarbageRecord& r) {
  return encode_record(r, kFormat);
}
Result<void> decode(std::string_view bytes, GarbageRecord& r) {
  return decode_record(bytes, r, "garbage record", kFormat);
}

// A last byte 1 if true; omitted if false.
static void visit_mark(FieldEncoder& io, bool marked) {
  if (marked) io.fixed(marked);
}
static void visit_mark(FieldDecoder& io, bool& marked) {
  marked = io.has_more(marked);
  uint8_t mark = 1;
  if (marked) io.fixed(mark);
  if (mark != 1) io.fail();
}

static void visit(auto& io, OrphanRecord& v, uint8_t /*format*/) {
  visit_ids(io, v.holders);
  visit_mark(io, v.never_named);
}
std::string encode(const OrphanRecord& r) {
  return encode_record(r, kFormat);
}
Result<void> decode(std::string_view bytes, OrphanRecord& r) {
  return decode_record(bytes, r, "orphan record", kFormat);
}

static void visit(auto& io, WorkRecord& v, uint8_t format) {
  io(v.kind, v.inode, v.session, v.server, v.next, v.cut.first_index, v.cut.epoch);
  if (format == kStampedFormat) io.nested(v.spans);
}
std::string encode(const WorkRecord& r) {
  return encode_record(r, r.spans.empty() ? kFormat : kStampedFormat);
}
Result<void> decode(std::string_view bytes, WorkRecord& r) {
  return decode_record(bytes, r, "work record", kStampedFormat);
}

static void visit(auto& io, CounterRecord& v, uint8_t format) {
  if (format >= kStoredLevelFormat) io.fixed(v.level);
  io(v.applied_index, v.applied_term, v.log_time_ms, v.term_began_ms, v.next_inode, v.next_chunk, v.next_session,
     v.next_work, v.inodes, v.orphans, v.sessions, v.servers, v.work, v.allocated_bytes, v.chunks, v.healthy,
     v.under_goal, v.one_copy, v.lost, v.over_goal, v.open, v.granted, v.garbage);
  if (format >= kReservedFormat) io(v.reserved_bytes);
  if (format >= kTreeCountersFormat) io.nested(v.trees);
  io.implied(v.trees.needs_level_10, format >= kLevel10Format);
  if (format < kColdCountersFormat) return;
  for (size_t form = 0; form < kColdForms; ++form)
    io(v.cold.chunks.at(form), v.cold.bytes.at(form));
  io(v.cold.parts_bytes, v.cold.saved_bytes, v.cold.begun);
  io.implied(v.needs_level_11, format >= kLevel11Format);
  io.implied(v.needs_level_12, format >= kLevel12Format);
  if (format < kLevel11Format) return;
  io.fixed(v.trees.needs_level_10);
  if (io.has_more(v.census_next != 0)) io(v.census_next);
}
static uint8_t format_of(const CounterRecord& r) {
  if (r.level != 0) return kStoredLevelFormat;
  if (r.needs_level_12) return kLevel12Format;
  if (r.needs_level_11) return kLevel11Format;
  if (r.cold != ColdCounters()) return kColdCountersFormat;
  if (r.trees.needs_level_10) return kLevel10Format;
  if (r.trees != TreeCounters()) return kTreeCountersFormat;
  return r.reserved_bytes != 0 ? kReservedFormat : kFormat;
}
std::string encode(const CounterRecord& r) {
  return encode_record(r, format_of(r), 96);
}
Result<void> decode(std::string_view bytes, CounterRecord& r) {
  // Each later format of any record will come with a higher level here, so only this record tells a newer state from
  // a damaged one.
  if (!bytes.empty() && static_cast<uint8_t>(bytes.front()) > kStoredLevelFormat)
    return newer_format("counters of format " + std::to_string(static_cast<uint8_t>(bytes.front())));
  Result<void> read = decode_record(bytes, r, "counter record", kStoredLevelFormat);
  if (r.level > kLastStoredLevel) return newer_format("apply level " + std::to_string(r.level));
  return read;
}

}  // namespace cairn
