#include "fs/fuse/activity/viewer.h"

#include <algorithm>
#include <ranges>
#include <vector>

#include "common/activity/load.h"

namespace cairn {

namespace {

// Outdated names can form a cycle.
constexpr size_t kPathDepthMax = 256;

}  // namespace

bool has_names_elsewhere(const KernelInode& inode) {
  const auto is_elsewhere = [&inode](const KernelInode::Place& place) { return place.directory != inode.parent(); };
  return inode.has_several_names() || std::ranges::any_of(inode.earlier_names(), is_elsewhere);
}

CallPlace place_of_call(KernelInodes& inodes, InodeId inode, std::string_view name) {
  CallPlace place;
  std::vector<std::string_view> names;
  if (!name.empty()) names.push_back(name);
  while (inode != inodes.root().id()) {
    const KernelInode* known = inodes.find(inode);
    if (!known || !known->parent() || names.size() == kPathDepthMax) {
      place.path = "inode " + to_string(inode);
      break;
    }
    if (has_names_elsewhere(*known)) place.shared = inode;
    names.push_back(known->name());
    inode = known->parent();
  }
  for (const std::string_view one : std::views::reverse(names))
    place.path.append("/").append(one);
  return place;
}

bool Viewer::sees_path(std::string_view path) const {
  if (directory.empty()) return true;
  return path.starts_with(directory) && (path.size() == directory.size() || path[directory.size()] == '/');
}

std::string Viewer::shown(const CallPlace& place) const {
  if (uid && place.shared) return "inode " + to_string(place.shared);
  if (!sees_path(place.path)) return "?";  // it has been moved away
  std::string path = place.path.substr(directory.size());
  if (path.empty() || path.front() == '/') path.insert(0, shown_as);
  if (path.empty()) return "/";
  constexpr std::string_view kCut = "...";
  if (path.size() > kLoadNameBytesMax) path.replace(0, path.size() - kLoadNameBytesMax + kCut.size(), kCut);
  return path;
}

}  // namespace cairn
