#include "fs/mirror/verify/hashes.h"

#include <algorithm>
#include <fmt/format.h>
#include <utility>
#include <vector>

#include "common/base/sha256.h"
#include "fs/mirror/file_attributes.h"
#include "fs/mirror/verify/snapshot_walk.h"

namespace cairn::mirror {
namespace {

constexpr uint64_t kHashedPieceBytes = kMiB;
constexpr uint64_t kBytesBetweenStops = 256 * kMiB;

std::string text_of(const Sha256& hash) {
  return {hash.begin(), hash.end()};
}

// The result does not depend on the order. No two parts are equal, because each includes its place.
void add_part(Sha256& sum, const Sha256& part) {
  for (size_t i = 0; i < sum.size(); ++i)
    sum[i] ^= part[i];
}

Task<Result<DataHash>> hash_open_file(FileSystem& fs, FileSystem::HandleId handle, uint64_t offset, uint64_t end,
                                      uint64_t bytes_max) {
  Sha256 sum{};
  uint64_t read_bytes = 0;
  while (offset < end && read_bytes < bytes_max) {
    const auto size = static_cast<uint32_t>(std::min(kHashedPieceBytes - offset % kHashedPieceBytes, end - offset));
    const Result<Payload> read = co_await fs.read(handle, offset, size);
    if (!read) co_return read.error();
    const Buffer piece = flatten(*read);
    const bool is_zeros = piece.view().find_first_not_of('\0') == std::string_view::npos;
    if (!is_zeros) add_part(sum, sha256({std::to_string(offset), ":", piece.view()}));
    offset += size;
    read_bytes += size;
    if (!is_zeros || offset >= end) continue;
    const Result<uint64_t> data = co_await fs.seek(handle, offset, true);
    if (!data && !data.failed_with(ErrorCode::kBeyondEnd)) co_return data.error();
    offset = data ? std::min(*data - *data % kHashedPieceBytes, end) : end;
  }
  co_return DataHash{.hash = text_of(sum), .end = offset, .read_bytes = read_bytes};
}

Task<Result<Sha256>> hash_inode(Site& site, const std::string* path_hash, Attributes inode) {
  const Result<std::string> attributes = co_await hash_attributes(site.fs(), inode);
  if (!attributes) co_return attributes.error();
  Sha256 data{};
  for (uint64_t offset = 0; inode.type == FileType::kRegular && offset < inode.size;) {
    if (const Result<void> running = site.check_not_stopped(); !running) co_return running.error();
    const Result<DataHash> part = co_await hash_data(site.fs(), inode, offset, inode.size, kBytesBetweenStops);
    if (!part) co_return part.error();
    Sha256 bytes{};
    std::ranges::copy(part->hash, bytes.begin());
    add_part(data, bytes);
    offset = part->end;
  }
  co_return sha256({*path_hash, *attributes, text_of(data)});
}

}  // namespace

Task<Result<std::string>> hash_attributes(FileSystem& fs, Attributes inode) {
  Result<FileAttributes> attributes = co_await read_attributes(fs, inode);
  if (!attributes) co_return attributes.error();
  attributes->atime = 0;
  Result<std::string> target = std::string();
  if (inode.type == FileType::kSymlink) target = co_await fs.read_link(inode.inode);
  if (!target) co_return target;
  co_return text_of(
      sha256({fmt::format("{}:{}:", std::to_underlying(inode.type), inode.rdev), encode(*attributes), *target}));
}

Task<Result<DataHash>> hash_data(FileSystem& fs, Attributes file, uint64_t offset, uint64_t end, uint64_t bytes_max) {
  if (file.type != FileType::kRegular || offset >= end) co_return DataHash{.hash = text_of({}), .end = end};
  const Result<FileSystem::Opened> opened = co_await fs.open(file.inode, {.read = true, .no_atime = true});
  if (!opened) co_return opened.error();
  Result<DataHash> hash = co_await hash_open_file(fs, opened->handle, offset, end, bytes_max);
  co_await fs.release(opened->handle);
  fs.forget(file.inode);
  co_return hash;
}

Task<Result<std::string>> snapshot_checksum(Site& site, std::string name) {
  const Result<SiteInfo> info = co_await site.info();
  const Result<MirrorState> state = info ? info->with_name(name) : info.error();
  if (!state) co_return state.error();
  SnapshotWalk walk(site.fs(), state->top);
  std::vector<std::string> path_hashes;  // by depth
  Sha256 sum{};
  for (;;) {
    const Result<std::optional<SnapshotWalk::Visit>> next = co_await walk.next();
    if (const Result<void> running = site.check_not_stopped(); !running || !next)
      co_return running ? next.error() : running.error();
    if (!*next) co_return fmt::format("{:02x}", fmt::join(sum, ""));
    path_hashes.resize((*next)->depth);
    path_hashes.push_back(text_of(sha256({path_hashes.empty() ? "" : path_hashes.back(), (*next)->name})));
    const Result<Sha256> one = co_await hash_inode(site, &path_hashes.back(), (*next)->attributes);
    if (!one) co_return error_at(walk.path(), one.error());
    add_part(sum, *one);
  }
}

}  // namespace cairn::mirror
