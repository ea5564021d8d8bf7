#include "tests/sim/tree_model.h"

#include <algorithm>
#include <fmt/core.h>
#include <utility>

#include "common/base/crc32c.h"
#include "tests/sim/sim_files.h"

namespace cairn {

void TreeHistory::changed(TreeState state, Period call) {
  periods_.back().end = call.end;
  periods_.push_back({.begin = call.begin});
  states_.push_back(std::move(state));
}

std::vector<Period> TreeHistory::periods_of(const TreeState& state) const {
  std::vector<Period> found;
  for (size_t i = 0; i < states_.size(); ++i) {
    if (states_[i] == state) found.push_back(periods_[i]);
  }
  return found;
}

bool share_an_instant(Period within, const std::vector<std::vector<Period>>& lists) {
  std::vector<Period> possible{within};
  for (const std::vector<Period>& list : lists) {
    std::vector<Period> both;
    for (const Period& a : possible) {
      for (const Period& b : list) {
        const Period common{std::max(a.begin, b.begin), std::min(a.end, b.end)};
        if (common.begin < common.end) both.push_back(common);
      }
    }
    possible = std::move(both);
  }
  return !possible.empty();
}

uint64_t bytes_in(const TreeState& state) {
  uint64_t bytes = 0;
  for (const auto& [path, content] : state)
    bytes += content.size();
  return bytes;
}

std::string summary_of(const TreeState& state) {
  std::string text;
  for (const auto& [path, content] : state)
    text += fmt::format(" {}:{}:{:08x}", path, content.size(), crc32c(content));
  return text;
}

Task<Result<TreeState>> read_tree(FileSystem& fs, InodeId directory) {
  TreeState state;
  for (uint64_t cookie = 0;;) {
    Result<FileSystem::Listing> page = co_await fs.read_directory(directory, cookie, 7, false);
    if (!page) co_return page.error().in("listing " + to_string(directory));
    for (const DirectoryEntry& entry : page->entries) {
      cookie = entry.cookie;
      if (entry.type != FileType::kDirectory) {
        Result<Payload> data = co_await read_range(fs, entry.inode, 0, kMiB);
        if (!data) co_return data.error().in("reading " + entry.name);
        state[entry.name] = flatten(*data).view();
        continue;
      }
      Result<TreeState> below = co_await read_tree(fs, entry.inode);
      if (!below) co_return below;
      state[entry.name + '/'];
      for (auto& [path, content] : *below)
        state[entry.name + '/' + path] = std::move(content);
    }
    if (page->end) co_return state;
  }
}

Task<Result<InodeId>> find_path(FileSystem& fs, InodeId directory, std::string path) {
  for (size_t begin = 0; begin < path.size();) {
    const size_t end = std::min(path.find('/', begin), path.size());
    Result<Entry> entry = co_await fs.lookup(directory, path.substr(begin, end - begin));
    if (!entry) co_return entry.error();
    if (!entry->attributes.inode) co_return Error(ErrorCode::kNotFound, path);
    directory = entry->attributes.inode;
    begin = end + 1;
  }
  co_return directory;
}

Task<Result<MutationReply>> change_trees(FileSystem& fs, InodeId directory, MetaOp op) {
  Result<std::string> answer =
      co_await fs.command(directory, {.admin = true}, Method<MutateRequest>::kId, encode(op), 0);
  if (!answer) co_return answer.error();
  co_return decode<MutationReply>(*answer);
}

}  // namespace cairn
