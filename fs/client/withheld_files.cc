#include "fs/client/withheld_files.h"

#include <algorithm>
#include <ranges>
#include <utility>

#include "common/base/log.h"
#include "common/namespace/operations.h"

namespace cairn {

namespace {
void take_attributes(KeptWithheld& kept, const SetAttributesOp& op) {
  kept.mode = op.mode.value_or(kept.mode);
  kept.uid = op.uid.value_or(kept.uid);
  kept.gid = op.gid.value_or(kept.gid);
  if (op.mtime) kept.flags |= KeptWithheld::kHasTime;
  kept.mtime = op.mtime.value_or(kept.mtime);
}

// The copy gets no ACL, which may have been stricter than the mode.
void take_rights(KeptWithheld& kept, const Attributes& seen) {
  kept.flags |= KeptWithheld::kHasOwner;
  const uint32_t mode = seen.no_xattrs ? seen.mode : seen.mode & 0700;
  take_attributes(kept, {.mode = mode, .uid = seen.uid, .gid = seen.gid});
}

// FIFOs, sockets and devices have no content.
bool is_worth_saving(FileType type) {
  return type == FileType::kRegular || type == FileType::kDirectory || type == FileType::kSymlink;
}
}  // namespace

std::map<uint64_t, uint64_t> WithheldFiles::File::ranges() const {
  std::multimap<uint64_t, uint64_t> written;
  for (const Piece& piece : pieces) {
    const KeptContent& content = piece.change.kept;
    if (content.what == KeptContent::kData) written.emplace(content.begin, content.begin + piece.change.data.size());
  }
  std::map<uint64_t, uint64_t> joined;
  for (const auto& [begin, end] : written) {
    const bool continues = !joined.empty() && begin <= joined.rbegin()->second;
    uint64_t& last = continues ? joined.rbegin()->second : joined[begin];
    last = std::max(last, end);
  }
  return joined;
}

void WithheldFiles::restore() {
  for (auto& [record, kept, tail, data] : memory_.take<KeptWithheld>()) {
    const size_t end = std::min(tail.find('\0'), tail.size());
    losses_[kept.loss][InodeId(kept.inode)] = {.kept = kept,
                                               .name = std::string(tail.substr(0, end)),
                                               .target = std::string(tail.substr(std::min(end + 1, tail.size()))),
                                               .record = std::move(record)};
  }
  std::vector<StateMemory::Found<KeptWithheldContent>> pieces = memory_.take<KeptWithheldContent>();
  std::ranges::sort(pieces, {}, [](const auto& piece) { return piece.value.content.serial; });
  for (auto& [record, kept, tail, data] : pieces) {
    const InodeId inode(kept.content.inode);
    ContentChange change{.kept = kept.content, .data = std::move(data)};
    if (change.intact() && losses_.contains(kept.loss) && losses_[kept.loss].contains(inode)) {
      losses_[kept.loss][inode].pieces.push_back({.change = std::move(change), .record = std::move(record)});
    } else {
      log_error("client.writes_lost", "inode={} bytes={} reason={}", inode, change.data.size(),
                quoted("the data in memory is damaged"));
    }
  }
}

WithheldFiles::File& WithheldFiles::file_of(InodeId inode) {
  if (open_ == 0) open_ = memory_.next_serial();
  const KeptWithheld kept{.loss = open_, .inode = inode.value, .type = static_cast<uint32_t>(FileType::kRegular)};
  return losses_[open_].try_emplace(inode, kept).first->second;
}

void WithheldFiles::keep(File& file) {
  memory_.require_reader(kStateFormatOfLosses);
  memory_.put(file.record, file.kept, file.name + '\0' + file.target);
}

void WithheldFiles::add_changes(std::span<const Change> changes) {
  std::map<InodeId, File*> created;
  std::map<std::pair<InodeId, std::string>, InodeId> names;
  for (const auto& [op, inode, seen] : changes) {
    if (const auto* create = std::get_if<CreateOp>(op); create != nullptr && is_worth_saving(create->type)) {
      File& file = *(created[inode] = &file_of(inode));
      file.kept.type = static_cast<uint32_t>(create->type);
      file.kept.flags |= KeptWithheld::kIsNew | KeptWithheld::kHasOwner;
      take_attributes(file.kept, {.mode = create->mode, .uid = create->uid, .gid = create->gid});
      file.target = create->symlink_target;
    }
    if (const auto* set = std::get_if<SetAttributesOp>(op); set != nullptr && created.contains(inode))
      take_attributes(created[inode]->kept, *set);
    if (seen && created.contains(inode)) take_rights(created[inode]->kept, *seen);
    for (const NameUse& name : describe(*op).names)
      names[{name.directory, std::string(name.name)}] = name.after == NameAfter::kObject ? inode : InodeId();
  }
  for (const auto& [place, inode] : names) {
    const auto named = created.extract(inode);  // a file with several names keeps one
    if (!named) continue;
    named.mapped()->kept.parent = place.first.value;
    named.mapped()->name = place.second;
    keep(*named.mapped());
  }
  for (const InodeId removed : created | std::views::keys)
    losses_[open_].erase(removed);
  std::erase_if(losses_, [this](const auto& loss) { return loss.first == open_ && loss.second.empty(); });
}

void WithheldFiles::add_content(InodeId inode, const std::optional<Attributes>& seen, InodeId directory,
                                std::string name, std::vector<ContentChange> content) {
  const auto has_data = [](const ContentChange& change) { return change.kept.what == KeptContent::kData; };
  const bool is_known = is_collecting(inode);
  if (content.empty() || (!is_known && std::ranges::none_of(content, has_data))) return;
  File& file = file_of(inode);
  memory_.require_reader(kStateFormatOfLosses);
  for (ContentChange& change : content) {
    Piece& piece = file.pieces.emplace_back(std::move(change));
    memory_.put(piece.record, KeptWithheldContent{.loss = open_, .content = piece.change.kept}, {}, piece.change.data);
  }
  if (!is_known) {
    file.kept.parent = directory.value;
    file.name = std::move(name);
  }
  if (seen) {
    take_rights(file.kept, *seen);
    take_attributes(file.kept, {.mtime = seen->mtime});
    if (file.ranges() == std::map<uint64_t, uint64_t>{{0, seen->size}}) file.kept.flags |= KeptWithheld::kIsNew;
  }
  keep(file);
}

size_t WithheldFiles::size() const {
  size_t files = 0;
  for (const Loss& loss : losses_ | std::views::values)
    files += loss.size();
  return files;
}

WithheldFiles::Loss& WithheldFiles::oldest() {
  if (losses_.begin()->first == open_) open_ = 0;
  return losses_.begin()->second;
}

}  // namespace cairn
