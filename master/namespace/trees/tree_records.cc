#include "master/namespace/trees/tree_records.h"

#include <tuple>

#include "common/namespace/field_codec.h"
#include "common/namespace/mirror_fields.h"
#include "master/namespace/record_codec.h"

namespace cairn {

static void visit(auto& io, Span& v) {
  io(v.root, v.first, v.last);
}
static void visit(auto& io, NamePlace& v) {
  io(v.directory, v.cookie);
}
static void visit(auto& io, Nameless& v) {
  io(v.start_bytes, v.trees, v.index);
}
static void visit(auto& io, InodeExtras& v) {
  io(v.stamps.since, v.stamps.xattrs_since, v.stamps.placed, v.stamps.was_in, v.names, v.trash_due_ms);
  if (io.has_more(v.nameless || v.cold_goal.is_set())) io(v.nameless);
  if (io.has_more(v.cold_goal.is_set())) io.fixed(v.cold_goal);
}
static void visit(auto& io, TreeCounters& v) {
  io(v.name_index, v.index_next, v.indexed, v.last_epoch, v.deleting, v.counting, v.rules_version, v.trash_trees,
     v.limited_trees, v.limited_owners, v.trash_entries, v.trash_stored_bytes, v.trash_from_ms, v.unfilled, v.fill_from,
     v.clone_links);
  const bool since_locks = v.last_lock_ms != 0 || v.change_lists != 0;
  const bool rated = v.rated_trees != 0 || since_locks;
  if (io.has_more(v.upgraded || rated)) io(v.upgraded, v.trash_index, v.trash_index_next, v.trash_from_index);
  if (io.has_more(v.had_claims || v.keeps_links || rated)) io(v.had_claims);
  if (io.has_more(v.keeps_links || rated)) io(v.keeps_links);
  if (io.has_more(rated)) io(v.rated_trees);
  if (io.has_more(since_locks)) io(v.last_lock_ms);
  if (io.has_more(v.change_lists != 0)) io(v.change_lists);
}
static void visit(auto& io, KeepRule& v) {
  io(v.for_ms, v.every_ms);
}
static void visit(auto& io, Amount& v) {
  io(v.bytes, v.files);
}
static void visit(auto& io, MirrorKeep& v) {
  io(v.rules);
}
static void visit(auto& io, Claim& v) {
  io(v.host, v.mountpoint, v.offered);
}
static void visit(auto& io, MirrorRound& v) {
  io(v.target, v.name, v.current_at, v.is_final, v.source, v.resent, v.position, v.session, v.revert_from, v.revert_to);
}
static void visit(auto& io, MirrorCheck& v) {
  io(v.cursor, v.verified_at, v.doubted_at, v.source_repaired_at, v.damaged, v.difference, v.resend);
}
static void visit(auto& io, MirrorRecord& v) {
  io(v.base, v.source, v.is_final, v.demoted, v.handed_to, v.reverted, v.since, v.round, v.report, v.check);
}
static void visit(auto& io, MirrorPin& v) {
  io(v.mirror, v.epochs, v.confirmed, v.since, v.repaired_at, v.report);
}

// The fields that 0.6.0 has added, in the order of their numbers. Their defaults must be zero or empty.
static auto level_12_fields(MirrorRecord& v) {
  return std::tie(v.used_before);
}
static auto level_12_fields(MirrorRound& v) {
  return std::tie(v.compares);
}
static auto level_12_fields(MirrorPin& v) {
  return std::tie(v.session, v.damage);
}

static void each_level_12_field(TreeRecord& tree, auto&& use) {
  const auto use_all = [&](auto&... fields) { (use(fields), ...); };
  if (tree.mirror) std::apply(use_all, level_12_fields(*tree.mirror));
  if (tree.mirror && tree.mirror->round) std::apply(use_all, level_12_fields(*tree.mirror->round));
  for (MirrorPin& pin : tree.pins)
    std::apply(use_all, level_12_fields(pin));
  use(tree.keep);
}

static bool has_level_12_fields(TreeRecord& tree) {
  bool found = false;
  each_level_12_field(tree, [&found]<class T>(const T& field) { found = found || field != T(); });
  return found;
}

void drop_level_12_fields(TreeRecord& tree) {
  each_level_12_field(tree, []<class T>(T& field) { field = T(); });
}

static void visit(auto& io, TreeRecord& v) {
  io(v.trash_ms, v.owner_snapshots, v.schedule.every_ms, v.schedule.keep, v.scheduled, v.epochs, v.named, v.change);
  const bool locks = v.schedule.lock_ms != 0 || (v.keep && v.keep->lock_ms != 0) || v.rules_changed != 0;
  const bool mirrors = v.mirror || !v.pins.empty() || v.keep || locks;
  const bool since_rates = v.rate.any() || mirrors;
  if (io.has_more(v.trash_limit_ms || v.schedule.by_admin || v.claim || since_rates))
    io(v.trash_limit_ms, v.schedule.by_admin);
  if (io.has_more(v.claim || since_rates)) io(v.claim);
  if (io.has_more(since_rates)) io(v.rate.bytes_per_second, v.rate.changes_per_second);
  if (io.has_more(mirrors)) io(v.mirror, v.pins);
  if (io.has_more(has_level_12_fields(v) || locks)) each_level_12_field(v, io);
  if (!io.has_more(locks)) return;
  io(v.schedule.lock_ms, v.rules_changed);
  if (v.keep) io(v.keep->lock_ms);
}
static void visit(auto& io, SnapshotLock& v) {
  io(v.automatic_end_ms, v.length_ms, v.period_ms, v.manual_end_ms, v.manual_at);
}
static void visit(auto& io, SnapshotRecord& v) {
  io(v.epoch, v.root, v.name, v.created, v.scheduled, v.kept_bytes, v.unfilled, v.deleting, v.deleted_to);
  const bool has_lock = v.lock != SnapshotLock();
  const bool since_mirrors = v.life != SnapshotLife::kLasting || v.origin || has_lock;
  if (io.has_more(v.by_admin || v.shown_slot != 0 || since_mirrors)) io(v.by_admin, v.shown_slot);
  if (io.has_more(since_mirrors)) io(v.life, v.origin, v.current_at);
  if (io.has_more(has_lock)) io(v.lock);
}
static void visit(auto& io, VersionRecord& v) {
  io(v.since, v.spans, v.value);
}
static void visit(auto& io, Xattr& v) {
  io(v.name, v.value);
}
static void visit(auto& io, AccountRecord::Escrow& v) {
  io(v.session, v.amount);
}
static void visit(auto& io, AccountRecord& v) {
  io(v.usage.files, v.usage.directories, v.usage.bytes, v.usage.stored_bytes, v.limits.hard, v.limits.soft,
     v.limits.grace_ms, v.counted_below, v.inodes_seen, v.over_soft_ms, v.escrow, v.created_index, v.trash_files,
     v.trash_bytes);
  if (io.has_more(v.held_below.has_value())) io(v.held_bytes, v.held_below);
}
static void visit(auto& io, RemovedSettings& v) {
  io(v.rate.bytes_per_second, v.rate.changes_per_second, v.owner_snapshots, v.schedule.every_ms, v.schedule.keep,
     v.schedule.by_admin);
  if (io.has_more(v.schedule.lock_ms != 0)) io(v.schedule.lock_ms);
}
static void visit(auto& io, TrashRecord& v) {
  io(v.name, v.root, v.removed_by, v.removed, v.removed_index, v.bytes, v.stored_bytes, v.trees, v.trash_ms,
     v.restored);
  const bool has_settings = v.settings != RemovedSettings();
  const bool since_links = v.file || has_settings;
  if (io.has_more(v.knows_removal() || v.trash_limit_ms || since_links)) io(v.removal, v.under_lock);
  if (io.has_more(v.trash_limit_ms || since_links)) io(v.trash_limit_ms);
  if (io.has_more(since_links)) io(v.file);
  if (io.has_more(has_settings)) io(v.settings);
}
static void visit(auto& io, TrashPlace& v) {
  io(v.removed, v.children);
}
static void visit(auto& io, FillRecord& v) {
  io(v.source, v.cookie, v.clone, v.stamp);
  if (io.has_more(v.step != FillRecord::Step::kCopyOnly)) io(v.step, v.link_cookie);
}
static void visit(auto& io, BlockRecord& v) {
  io(v.high_bits);
}
static void visit(auto& io, ChangeList& v) {
  io.fixed(v.id, v.complete_since, v.last_time);
  io(v.on, v.rule.keep_ms, v.rule.max_bytes, v.earlier.keep_ms, v.earlier.max_bytes, v.earlier_below, v.first, v.next,
     v.bytes, v.first_ms, v.short_until_ms);
}

template <class Record>
static std::string encode_fields(const Record& record) {
  uint8_t format = record_codec::kFormat;
  FieldEncoder encoder;
  encoder(format, const_cast<Record&>(record));
  return encoder.take();
}

template <class Record>
static Result<void> decode_fields(std::string_view bytes, Record& record, const char* what) {
  if (!bytes.starts_with(static_cast<char>(record_codec::kFormat)))
    return Error(ErrorCode::kCorrupt, std::string(what) + ": unknown format");
  FieldDecoder decoder(bytes.substr(1));
  record = {};  // fields at the end may be omitted
  decoder(record);
  return decoder.finish(what);
}

#define CAIRN_DEFINE_RECORD(type)                        \
  std::string encode(const type& r) {                    \
    return encode_fields(r);                             \
  }                                                      \
  Result<void> decode(std::string_view bytes, type& r) { \
    return decode_fields(bytes, r, #type);               \
  }
CAIRN_TREE_RECORDS(CAIRN_DEFINE_RECORD)
#undef CAIRN_DEFINE_RECORD

}  // namespace cairn
