#include "fs/mirror/stream/record_order.h"

#include <algorithm>
#include <ranges>
#include <utility>

#include "common/namespace/mirror_fields.h"

namespace cairn::mirror {
namespace {

constexpr uint32_t kModeBits = 07777;
// Of one inode. The masters allow a little less, apart from ACLs.
constexpr size_t kXattrNameBytesMax = 65 * kKiB;
constexpr size_t kXattrValueBytesMax = kMiB + 16 * kKiB;

bool is_name(const std::string& name) {
  return !name.empty() && name.size() <= kMaxNameBytes && name != "." && name != ".." && !name.contains('/') &&
         !name.contains('\0');
}

bool is_in_file(uint64_t offset, uint64_t length) {
  return length <= kMaxFileSizeBytes && offset <= kMaxFileSizeBytes - length;
}

bool is_valid(const FileAttributes& attributes) {
  size_t name_bytes = 0;
  size_t value_bytes = 0;
  for (const auto& [name, value] : attributes.xattrs) {
    if (name.empty() || name.size() > kMaxNameBytes || value.size() > kMaxXattrValueBytes) return false;
    name_bytes += name.size();
    value_bytes += value.size();
  }
  return attributes.mode <= kModeBits && attributes.size <= kMaxFileSizeBytes && name_bytes <= kXattrNameBytesMax &&
         value_bytes <= kXattrValueBytesMax;
}

}  // namespace

Result<void> RecordOrder::accept(const Record& record) {
  if (stage_ == Stage::kResync && open_file_) batch_weight_ += weight_of(record);
  const bool is_due =
      !awaits_names_ || std::holds_alternative<Names>(record) || std::holds_alternative<Refusal>(record);
  if (is_due && batch_weight_ <= kBatchWeightMax &&
      std::visit([this](const auto& one) { return this->allows(one); }, record))
    return {};
  return Error(ErrorCode::kCorrupt, "the stream has a record that is invalid, or in the wrong place");
}

bool RecordOrder::open(FileType type) {
  if (type == FileType::kDirectory) {
    ++open_directories_;
  } else {
    open_file_ = type;
    hashed_to_ = 0;
  }
  return type >= FileType::kRegular && type <= FileType::kBlockDevice;
}

bool RecordOrder::allows(const Begin& begin) {
  if (stage_ != Stage::kBeforeRound || (has_resync_ && begin.base)) return false;
  stage_ = has_resync_ ? Stage::kResync : Stage::kLeaves;
  has_base_ = static_cast<bool>(begin.base);
  path_names_ = 0;
  if (!begin.base_name.empty() && !is_name(begin.base_name)) return false;
  return begin.target && is_name(begin.name) && begin.resent.size() <= kMirrorTextBytesMax &&
         std::max(begin.source.size(), begin.position.size()) <= kMaxNameBytes;
}

bool RecordOrder::allows(const Path& path) {
  if (!has_base_ || path.kept > path_names_ || path.names.size() > kPathNamesMax) return false;
  path_names_ = path.kept + path.names.size();
  return std::ranges::all_of(path.names, is_name);
}

bool RecordOrder::allows(const Select& select) {
  if (stage_ == Stage::kBeforeRound || has_resync_ || open_directories_ > 0 || open_file_) return false;
  stage_ = Stage::kChanges;
  return open(select.type) && (!select.empties || select.type == FileType::kRegular);
}

bool RecordOrder::allows(const Attach& attach) const {
  return in_directory() && path_names_ > 0 && is_name(attach.name);
}

bool RecordOrder::allows(const Create& create) {
  const bool is_symlink = create.type == FileType::kSymlink;
  if (create.target.empty() == is_symlink || create.target.size() > kMaxSymlinkBytes || create.target.contains('\0'))
    return false;
  if (create.copies && (create.type != FileType::kRegular || path_names_ == 0)) return false;
  if (create.link_key != 0 && create.type == FileType::kDirectory) return false;
  return in_directory() && is_name(create.name) && open(create.type);
}

bool RecordOrder::allows(const Link& link) const {
  return in_directory() && is_name(link.name) && link.link_key != 0;
}

bool RecordOrder::allows(const Data& data) const {
  if (has_resync_) return open_batches_ > 0;  // the mirror knows which range is next
  return !data.bytes.empty() && data.bytes.size() <= kDataBytesMax &&
         allows(Hole{.offset = data.offset, .length = data.bytes.size()});
}

bool RecordOrder::allows(const Hole& hole) const {
  return !has_resync_ && open_file_ == FileType::kRegular && hole.length > 0 && is_in_file(hole.offset, hole.length);
}

bool RecordOrder::allows(const Close& close) {
  if (open_file_) {
    open_file_.reset();
  } else if (open_directories_ > 0) {
    --open_directories_;
  } else {
    return false;
  }
  return is_valid(close.attributes);
}

bool RecordOrder::allows(const Checkpoint& checkpoint) {
  if (has_resync_ && open_batches_-- == 0) return false;
  return stage_ != Stage::kBeforeRound && checkpoint.position.size() <= kMaxNameBytes;
}

bool RecordOrder::allows(const End& end) const {
  if (stage_ == Stage::kBeforeRound || open_batches_ > 0 || batch_weight_ > 0) return false;
  return end.position.size() <= kMaxNameBytes && open_directories_ == 0 && !open_file_ && is_valid(end.top);
}

bool RecordOrder::allows(const Request& request) const {
  if (has_resync_ && request.base) return false;
  const size_t longest_text = std::max(request.resend.size(), request.report.error.size());
  return stage_ == Stage::kBeforeRound && is_name(request.mirror) && request.states.size() <= kOfferedStatesMax &&
         longest_text <= kMirrorTextBytesMax && std::max(request.every_ms, request.pace_ms) <= kTreeTimeMaxMs;
}

bool RecordOrder::allows(const Standing& standing) const {
  const auto has_few_states = [](const auto& one) { return one.states.size() <= kOfferedStatesMax; };
  return stage_ == Stage::kBeforeRound && is_name(standing.name) && standing.host.size() <= kMaxNameBytes &&
         standing.place.size() <= kMirrorTextBytesMax && standing.changed <= Standing::Changed::kYes &&
         has_few_states(standing) && std::ranges::all_of(standing.pins, has_few_states);
}

bool RecordOrder::allows(const Settings& settings) const {
  const auto is_one_name = [](auto part) { return is_name({part.begin(), part.end()}); };
  return stage_ == Stage::kBeforeRound && settings.own.schedule.keep.size() <= kKeepRulesMax &&
         settings.own.path.size() <= kMirrorTextBytesMax &&
         std::ranges::all_of(std::views::split(settings.own.path, '/'), is_one_name);
}

bool RecordOrder::allows(const Check& check) const {
  return stage_ == Stage::kBeforeRound && check.offset <= check.end && check.end <= kMaxFileSizeBytes;
}

bool RecordOrder::allows(const Checked& checked) const {
  return stage_ == Stage::kBeforeRound && std::max(checked.cursor.size(), checked.again.size()) <= kCheckCursorBytesMax;
}

bool RecordOrder::allows(const Resync& resync) {
  if (resync.place.size() > kMirrorTextBytesMax || resync.source.size() > kMaxNameBytes) return false;
  return stage_ == Stage::kBeforeRound && !std::exchange(has_resync_, true);
}

bool RecordOrder::allows(const Names& names) {
  awaits_names_ = !names.are_last;
  return has_resync_ && in_directory() && names.names.size() <= kPathNamesMax;
}

bool RecordOrder::allows(const Hashes& hashes) {
  if (!has_resync_ || open_file_ != FileType::kRegular || hashes.offset % kChunkSizeBytes != 0) return false;
  if (hashes.offset < hashed_to_ || hashes.offset >= hashes.end || hashes.end > kMaxFileSizeBytes) return false;
  hashed_to_ = hashes.end;
  const uint64_t end = std::min(hashes.end, hashes.offset + kChunkSizeBytes);
  uint64_t at = hashes.offset;
  for (const HashedRange& range : hashes.ranges) {
    if (range.length == 0 || range.length > kHashedRangeBytesMax || range.hash.size() != kRangeHashBytes) return false;
    if (range.offset < at || range.offset >= end) return false;
    at = range.offset + range.length;
  }
  return at <= end;
}

bool RecordOrder::allows(const Ask& /*ask*/) {
  batch_weight_ = 0;
  return stage_ == Stage::kResync && ++open_batches_ <= kOpenBatchesMax;
}

}  // namespace cairn::mirror
