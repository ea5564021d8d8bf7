#include "tests/sim/mirror/tree_picture.h"

#include <algorithm>
#include <array>
#include <fmt/core.h>
#include <utility>
#include <vector>

#include "common/base/crc32c.h"
#include "common/coding/code.h"

namespace cairn::mirror {
namespace {

constexpr uint32_t kPictureReadBytes = 128 * kKiB;
constexpr std::array<char, kBlockSizeBytes> kBlockOfZeros{};

bool is_beyond_repair(const ChunkLocation& chunk) {
  if (!chunk.parts) return chunk.replicas.empty();
  return std::ranges::count(chunk.parts->servers, ServerId(), &ReplicaAddress::server) > kFourPlusTwo.parity;
}

// Blocks of zeros count as holes.
Task<Result<uint32_t>> checksum_of_data(FileSystem& fs, FileSystem::HandleId handle, uint64_t size) {
  uint32_t checksum = 0;
  for (uint64_t offset = 0; offset < size; offset += kPictureReadBytes) {
    const Result<uint64_t> data = co_await fs.seek(handle, offset, true);
    if (data.failed_with(ErrorCode::kBeyondEnd)) break;
    if (!data) co_return data.error();
    offset = *data - *data % kPictureReadBytes;
    const Result<Payload> read = co_await fs.read(handle, offset, kPictureReadBytes);
    if (!read) co_return read.error();
    const Buffer bytes = flatten(*read);
    for (size_t at = 0; at < bytes.size(); at += kBlockSizeBytes) {
      const std::string_view block = bytes.view().substr(at, kBlockSizeBytes);
      if (block != std::string_view(kBlockOfZeros.data(), block.size()))
        checksum = crc32c(block, crc32c(std::to_string(offset + at), checksum));
    }
  }
  co_return checksum;
}

Task<Result<std::string>> content_of(FileSystem& fs, Attributes inode, bool marks_lost) {
  Result<std::string> content = std::to_string(inode.rdev);
  if (inode.type == FileType::kSymlink) content = co_await fs.read_link(inode.inode);
  if (inode.type != FileType::kRegular || inode.size == 0) co_return content;
  if (marks_lost) {
    const Result<std::vector<ChunkLocation>> chunks = co_await fs.layout(inode.inode, 0, kLayoutChunksMax);
    if (!chunks) co_return chunks.error();
    if (std::ranges::any_of(*chunks, is_beyond_repair)) co_return std::string("lost");
  }
  const Result<FileSystem::Opened> opened = co_await fs.open(inode.inode, {.read = true});
  if (!opened) co_return opened.error();
  const Result<uint32_t> checksum = co_await checksum_of_data(fs, opened->handle, inode.size);
  co_await fs.release(opened->handle);
  if (!checksum) co_return checksum.error();
  co_return fmt::format("{:08x}", *checksum);
}

Task<Result<std::string>> describe_inode(FileSystem& fs, InodeId id, bool marks_lost) {
  const Result<AttributesView> view = co_await fs.get_attributes(id);
  if (!view) co_return view.error();
  const Attributes& inode = view->attributes;
  Result<std::string> content = co_await content_of(fs, inode, marks_lost);
  if (!content) co_return content;
  std::string text =
      fmt::format("type={} mode={:o} owner={}:{} size={} mtime={} content={}", static_cast<int>(inode.type), inode.mode,
                  inode.uid, inode.gid, inode.size, inode.mtime, *content);
  Result<std::vector<std::string>> names = co_await fs.list_xattr(id);
  if (!names) co_return names.error();
  std::ranges::sort(*names);
  for (const std::string& name : *names) {
    Result<std::string> value = co_await fs.get_xattr(id, name);
    if (!value) co_return value;
    text += fmt::format(" {}={:08x}", name, crc32c(*value));
  }
  co_return text;
}

Task<Result<std::map<std::string, InodeId>>> all_paths(FileSystem& fs, InodeId top) {
  std::map<std::string, InodeId> paths{{".", top}};
  for (std::vector<std::string> unlisted{"."}; !unlisted.empty();) {
    const std::string directory = unlisted.back();
    unlisted.pop_back();
    FileSystem::Listing page;
    while (!page.end) {
      const uint64_t cookie = page.entries.empty() ? 0 : page.entries.back().cookie;
      Result<FileSystem::Listing> next = co_await fs.read_directory(paths.at(directory), cookie, 100, true);
      if (!next) co_return next.error().in(directory);
      page = std::move(*next);
      for (const DirectoryEntry& entry : page.entries) {
        paths.emplace(directory + '/' + entry.name, entry.inode);
        if (entry.type == FileType::kDirectory) unlisted.push_back(directory + '/' + entry.name);
      }
    }
  }
  co_return paths;
}

}  // namespace

Task<Result<TreePicture>> picture_of(FileSystem& fs, InodeId top, bool marks_lost) {
  const Result<std::map<std::string, InodeId>> paths = co_await all_paths(fs, top);
  if (!paths) co_return paths.error();
  TreePicture picture;
  std::map<InodeId, std::string> first_paths;
  for (const auto& [path, inode] : *paths) {
    const auto [first, is_new] = first_paths.emplace(inode, path);
    Result<std::string> text = "the same as " + first->second;
    if (is_new) text = co_await describe_inode(fs, inode, marks_lost);
    if (!text) co_return text.error().in(path);
    picture.emplace(path, std::move(*text));
  }
  co_return picture;
}

std::vector<std::string> lost_files(const TreePicture& picture) {
  std::vector<std::string> paths;
  for (const auto& [path, text] : picture) {
    if (text.contains(" content=lost")) paths.push_back(path);
  }
  return paths;
}

std::string first_difference(const TreePicture& one, const TreePicture& other) {
  const auto [a, b] = std::ranges::mismatch(one, other);
  if (a == one.end() && b == other.end()) return {};
  const auto text = [](const TreePicture& picture, TreePicture::const_iterator entry) {
    return entry == picture.end() ? "nothing" : entry->first + " (" + entry->second + ")";
  };
  return text(one, a) + " against " + text(other, b);
}

}  // namespace cairn::mirror
