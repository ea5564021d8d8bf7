#include "fs/mirror/verify/snapshot_walk.h"

#include <utility>

#include "fs/mirror/file_attributes.h"

namespace cairn::mirror {

SnapshotWalk::Visit SnapshotWalk::visit(std::string name, const Attributes& attributes) {
  const size_t depth = levels_.size();
  const bool is_directory = attributes.type == FileType::kDirectory;
  const bool is_on_the_way =
      is_directory && depth < from_.size() && (depth == 0 || levels_.back().cookie == from_[depth - 1]);
  if (!is_on_the_way) from_.clear();
  const uint64_t after = is_on_the_way ? from_[depth] - 1 : 0;
  if (is_directory) levels_.push_back({.entries = Listing(fs_, attributes.inode, Listing::With::kAttributes, after)});
  return {.depth = depth, .name = std::move(name), .attributes = attributes, .is_repeated = is_on_the_way};
}

Task<Result<std::optional<SnapshotWalk::Visit>>> SnapshotWalk::next() {
  if (!std::exchange(has_begun_, true)) {
    const Result<Attributes> top = co_await attributes_of(fs_, top_);
    if (!top) co_return top.error();
    co_return visit("", *top);
  }
  for (; !levels_.empty(); levels_.pop_back()) {
    Level& level = levels_.back();
    level.cookie = 0;
    Result<std::optional<DirectoryEntry>> entry = co_await level.entries.next();
    if (!entry) co_return error_at(path(), entry.error());
    if (!*entry) {
      from_.clear();
      continue;
    }
    level.cookie = (*entry)->cookie;
    level.name = (*entry)->name;
    co_return visit(level.name, (*entry)->attributes.value_or(Attributes()));
  }
  co_return std::nullopt;
}

std::vector<uint64_t> SnapshotWalk::cookies() const {
  std::vector<uint64_t> cookies;
  for (const Level& level : levels_) {
    if (level.cookie != 0) cookies.push_back(level.cookie);
  }
  return cookies;
}

std::string SnapshotWalk::path() const {
  std::string path;
  for (const Level& level : levels_) {
    if (level.cookie != 0) path += (path.empty() ? "" : "/") + level.name;
  }
  return path;
}

}  // namespace cairn::mirror
