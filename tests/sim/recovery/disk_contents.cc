#include "tests/sim/recovery/disk_contents.h"

#include <algorithm>
#include <fmt/core.h>
#include <utility>

#include "common/base/check.h"
#include "common/base/part_id.h"
#include "common/coding/code.h"

namespace cairn::recovery {

namespace {
constexpr size_t kPiecesMax = 4096;  // on one disk

bool has_newest(const Content& content, Data data) {
  return data.newest == 0 || std::ranges::count(content, data.newest) > 0;
}
}  // namespace

void DiskContents::look() {
  present_.clear();
  size_t left = 0;
  for (size_t server = 0; server < cluster_.servers(); ++server) {
    if (!cluster_.server(server).running()) continue;
    ++left;
    cluster_.server(server).spawn(read_server(server, &left));
  }
  CHECK(cluster_.simulator().run_until([&] { return left == 0; }, std::chrono::minutes(1)));
}

Task<void> DiskContents::read_server(size_t server, size_t* left) {
  for (ChunkStore* store : cluster_.chunk_server(server)->store().disks()) {
    if (!store->failed()) co_await read_disk(server, store);
  }
  --*left;
}

Task<void> DiskContents::read_disk(size_t server, ChunkStore* store) {
  const Result<ChunkPage> page = co_await store->list({}, kPiecesMax);
  CHECK(page && page->last);
  const uint64_t disk = store->identity().store_id;
  present_.insert(disk);
  all_.insert(disk);
  const std::map<ChunkId, Piece> before = std::exchange(pieces_[disk], {});
  for (const ReplicaStatus& status : page->chunks) {
    if (!status.complete || is_kept_dump(status.inode)) continue;
    const auto known = before.find(status.chunk);
    if (known != before.end() && known->second.version == status.version && known->second.sequence == status.sequence) {
      pieces_[disk].insert(*known);
      continue;
    }
    const Result<ReadResult> read = co_await store->read(status.chunk, kAnyVersion, 0, kMiB);
    if (!read) continue;  // it has just been deleted
    const Content content = content_of(flatten(read->data).view(), !is_part(status.chunk));
    pieces_[disk][status.chunk] = {disk, server, status.chunk, status.version, status.sequence, content};
    const ChunkId chunk = whole_of(status.chunk);
    highest_[chunk] = std::max(highest_[chunk], status.version);
    if (is_part(status.chunk)) coded_[{chunk, status.version}].insert(content.begin(), content.end());
  }
}

std::vector<DiskContents::Piece> DiskContents::pieces_of(ChunkId chunk) const {
  std::vector<Piece> found;
  for (const auto& [disk, pieces] : pieces_) {
    if (const auto copy = pieces.find(chunk); copy != pieces.end()) found.push_back(copy->second);
    for (auto part = pieces.lower_bound(part_id(chunk, 0)); part != pieces.end() && whole_of(part->first) == chunk;
         ++part)
      found.push_back(part->second);
  }
  return found;
}

std::set<ChunkId> DiskContents::chunks_on(const DiskSet& disks) const {
  std::set<ChunkId> chunks;
  for (const uint64_t disk : disks) {
    for (const auto& [id, piece] : pieces_.at(disk))
      chunks.insert(whole_of(id));
  }
  return chunks;
}

std::multimap<uint64_t, Content> DiskContents::versions_on(const DiskSet& disks, ChunkId chunk) const {
  std::multimap<uint64_t, Content> versions;
  std::map<uint64_t, std::set<ChunkId>> parts;
  for (const Piece& piece : pieces_of(chunk)) {
    if (!disks.contains(piece.disk)) continue;
    if (is_part(piece.id)) {
      parts[piece.version].insert(piece.id);
    } else {
      versions.emplace(piece.version, piece.content);
    }
  }
  for (const auto& [version, ids] : parts) {
    const std::set<Stamp>& cells = coded_.at({chunk, version});
    if (ids.size() >= kFourPlusTwo.data) versions.emplace(version, Content(cells.begin(), cells.end()));
  }
  return versions;
}

bool DiskContents::hold(const DiskSet& disks, Data data, uint64_t version_min) const {
  return std::ranges::any_of(versions_on(disks, data.chunk),
                             [&](const auto& one) { return one.first >= version_min && has_newest(one.second, data); });
}

bool DiskContents::serve_version(const DiskSet& disks, Data data, uint64_t version) const {
  return std::ranges::any_of(versions_on(disks, data.chunk),
                             [&](const auto& one) { return one.first == version && has_newest(one.second, data); });
}

bool DiskContents::serve(const DiskSet& disks, Data data) const {
  const std::multimap<uint64_t, Content> versions = versions_on(all_, data.chunk);
  return !versions.empty() && serve_version(disks, data, versions.rbegin()->first);
}

bool DiskContents::has_copy(Data data) const {
  return std::ranges::any_of(pieces_of(data.chunk), [&](const Piece& piece) {
    return !is_part(piece.id) && piece.version == highest_version(data.chunk) && has_newest(piece.content, data);
  });
}

uint64_t DiskContents::highest_version(ChunkId chunk) const {
  const auto found = highest_.find(chunk);
  return found == highest_.end() ? 0 : found->second;
}

std::string DiskContents::describe(ChunkId chunk) const {
  std::string text = "chunk " + to_string(chunk) + ":";
  for (const Piece& piece : pieces_of(chunk)) {
    text += fmt::format(" server{}{} has version {} {};", piece.server, present_.contains(piece.disk) ? "" : " (away)",
                        piece.version,
                        is_part(piece.id) ? fmt::format("part {}", part_number(piece.id))
                                          : fmt::format("sequence {} {}", piece.sequence, text_of(piece.content)));
  }
  return text;
}

}  // namespace cairn::recovery
