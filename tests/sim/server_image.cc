#include "tests/sim/server_image.h"

#include <algorithm>
#include <memory>
#include <span>
#include <vector>

#include "common/base/check.h"
#include "common/base/units.h"
#include "common/kv/folder.h"

namespace cairn {

ServerImage::ServerImage(Disk& disk) {
  for (std::vector<std::string> left = {kFolder}; !left.empty();) {
    const std::string path = std::move(left.back());
    left.pop_back();
    const Result<std::vector<std::string>> names = disk.list(path);
    if (!names) {
      files_[path] = read_sparse(disk, path);
      continue;
    }
    folders_.insert(path);
    for (const std::string& name : *names)
      left.push_back(std::string(path).append("/").append(name));
  }
}

// Most of a segment is zeros.
ServerImage::SparseFile ServerImage::read_sparse(Disk& disk, const std::string& path) {
  const std::string zeros(64 * kKiB, '\0');
  SparseFile sparse{.size = disk.file_size(path).value()};
  const std::unique_ptr<File> file = disk.open(path, {.read_only = true}).value();
  for (uint64_t offset = 0; offset < sparse.size; offset += zeros.size()) {
    std::string piece(std::min<uint64_t>(zeros.size(), sparse.size - offset), '\0');
    CHECK(file->read(offset, std::as_writable_bytes(std::span(piece))));
    if (!zeros.starts_with(piece)) sparse.pieces[offset] = std::move(piece);
  }
  return sparse;
}

void ServerImage::write_to(Disk& disk) const {
  CHECK(disk.remove_tree(kFolder));
  for (const std::string& folder : folders_)
    CHECK(make_durable_folder(disk, folder));
  for (const auto& [path, sparse] : files_) {
    const std::unique_ptr<File> file = disk.open(path, {.create = true}).value();
    CHECK(file->truncate(sparse.size));
    for (const auto& [offset, piece] : sparse.pieces)
      CHECK(file->write(offset, std::as_bytes(std::span(piece))));
    CHECK(file->sync());
  }
  for (const std::string& folder : folders_)
    CHECK(disk.sync_folder(folder));
}

}  // namespace cairn
