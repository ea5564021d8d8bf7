#include "fs/admin/trees/snapshot_diff.h"

#include <algorithm>
#include <cerrno>
#include <climits>
#include <fcntl.h>
#include <functional>
#include <future>
#include <map>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <tuple>
#include <unordered_map>
#include <unordered_set>
#include <utility>

#include "common/namespace/snapshot_inodes.h"
#include "common/runtime/owned_file.h"
#include "fs/admin/files/inode_number.h"
#include "fs/admin/trees/mounted_directory.h"

namespace cairn {

namespace {

// A live inode and its versions share only these bits after a recovery of the metadata
// (master/namespace/trees/snapshot_view.h).
constexpr uint64_t kLiveInodeMask = (uint64_t{1} << kLiveInodeBits) - 1;

// One name of a file, in one version of the tree.
struct NameVersion {
  uint64_t parent = 0, file = 0;  // inode numbers
  std::string path;
  mode_t mode = 0;
  uid_t uid = 0;
  gid_t gid = 0;
  off_t size = 0;
  std::pair<time_t, long> mtime, ctime;

  NameVersion(uint64_t parent_in, std::string path_in, const struct stat& st)
      : parent(parent_in),
        file(st.st_ino),
        path(std::move(path_in)),
        mode(st.st_mode),
        uid(st.st_uid),
        gid(st.st_gid),
        size(st.st_size),
        mtime(st.st_mtim.tv_sec, st.st_mtim.tv_nsec),
        ctime(st.st_ctim.tv_sec, st.st_ctim.tv_nsec) {}

  bool directory() const { return S_ISDIR(mode); }
  std::string_view name() const { return std::string_view(path).substr(path.rfind('/') + 1); }
};
using NameVersions = std::vector<NameVersion>;

// Gets the inode numbers of a directory and of the top, as stat(2) shows them.
using Enters = std::function<bool(uint64_t directory, uint64_t top)>;

// Adds everything below `self` that is on `device`. Skips what is removed meanwhile: the tree may be the live one.
Result<void> read_names_below(int directory, NameVersion self, const std::string& top, dev_t device,
                              const Enters& enters, NameVersions& out, ProgressLine& progress) {
  progress.update({.what = "reading names", .done = out.size()});
  Result<std::vector<std::string>> names = names_in(directory, top + '/' + self.path);
  if (!names) return names.error();
  for (const std::string& name : *names) {
    const std::string path = self.path == "." ? name : self.path + '/' + name;
    struct stat st{};
    if (::fstatat(directory, name.c_str(), &st, AT_SYMLINK_NOFOLLOW) != 0) {
      if (errno == ENOENT) continue;
      return errno_error(top + '/' + path);
    }
    if (st.st_dev != device) continue;
    out.emplace_back(self.file, path, st);
    if (!S_ISDIR(st.st_mode) || !enters(st.st_ino, out.front().file)) continue;
    const OwnedFile below(::openat(directory, name.c_str(), O_PATH | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC));
    if (!below && errno == ENOENT) continue;
    if (!below) return errno_error(top + '/' + path);
    if (Result<void> read = read_names_below(below.fd(), out.back(), top, device, enters, out, progress); !read)
      return read;
  }
  return {};
}

Result<NameVersions> read_tree_version(const std::string& top, const Enters& enters, const ShowProgress& show) {
  ProgressLine progress(show);
  const OwnedFile directory(::open(top.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC));
  struct stat st{};
  if (!directory || ::fstat(directory.fd(), &st) != 0) return errno_error(top);
  NameVersions names = {NameVersion(0, ".", st)};
  if (Result<void> read = read_names_below(directory.fd(), names.front(), top, st.st_dev, enters, names, progress);
      !read)
    return read.error();
  return names;
}

// A number that is equal for one file in all snapshots. Their numbers differ by the same amount as those of their top
// directories (shown_number()).
uint64_t aligned_number(uint64_t shown, uint64_t top) {
  return (shown - (top & ~kLiveInodeMask)) % kFirstShownInSnapshot;
}

// The aligned numbers of these snapshot_file()s.
std::unordered_set<uint64_t> aligned_numbers(const auto& files, InodeId top) {
  const auto shown = [](uint64_t file) { return shown_number(snapshot_inode(1, file), 0); };
  std::unordered_set<uint64_t> numbers;
  for (const uint64_t file : files)
    numbers.insert(aligned_number(shown(file), shown(snapshot_file(top))));
  return numbers;
}

// Makes the numbers of one file equal in both versions. `live`: one of the versions is not a snapshot.
void align_inode_numbers(NameVersions& names, bool live) {
  const uint64_t top = names.front().file;
  const auto aligned = [=](uint64_t inode) { return live ? inode & kLiveInodeMask : aligned_number(inode, top); };
  for (NameVersion& name : names) {
    if (name.parent != 0) name.parent = aligned(name.parent);
    name.file = aligned(name.file);
  }
}

using TreeVersions = std::pair<NameVersions, NameVersions>;

Result<TreeVersions> read_both(const std::string& older, const std::string& newer, const Enters& enters,
                               const ShowProgress& show) {
  std::future<Result<NameVersions>> reading = std::async(std::launch::async, read_tree_version, older, enters, nullptr);
  Result<NameVersions> b = read_tree_version(newer, enters, show), a = reading.get();
  if (!a) return a.error();
  if (!b) return b.error();
  const bool live = !in_snapshot(inode_number(older, a->front().file, Symlink::kFollow)) ||
                    !in_snapshot(inode_number(newer, b->front().file, Symlink::kFollow));
  align_inode_numbers(*a, live);
  align_inode_numbers(*b, live);
  return TreeVersions(std::move(*a), std::move(*b));
}

std::unordered_set<uint64_t> directories_of(const NameVersions& names) {
  std::unordered_set<uint64_t> directories;
  for (const NameVersion& name : names) {
    if (name.directory()) directories.insert(name.file);
  }
  return directories;
}

// Leaves out the directories that both snapshots have, and below which nothing has changed. The first walk finds them:
// it enters only the `marked` ones. If it meets a directory that only one snapshot has, a second walk must list that.
Result<TreeVersions> read_changed_parts(const std::string& older, const std::string& newer,
                                        const std::unordered_set<uint64_t>& marked, const ShowProgress& show) {
  const auto is_marked = [&marked](uint64_t directory, uint64_t top) {
    return marked.contains(aligned_number(directory, top));
  };
  Result<TreeVersions> parts = read_both(older, newer, is_marked, show);
  if (!parts) return parts;
  const std::unordered_set<uint64_t> in_older = directories_of(parts->first);
  const std::unordered_set<uint64_t> in_newer = directories_of(parts->second);
  if (in_older == in_newer) return parts;
  const auto differs = [&](uint64_t directory, uint64_t top) {
    const uint64_t number = aligned_number(directory, top);
    return marked.contains(number) || !in_older.contains(number) || !in_newer.contains(number);
  };
  return read_both(older, newer, differs, show);
}

// Calls `pair` for names of both versions that have the same key, and removes these names.
template <class Key, class Pair>
void pair_names(NameVersions& older, NameVersions& newer, Key key, Pair pair) {
  const auto order = [&](const NameVersion& name) { return std::pair(key(name), std::string_view(name.path)); };
  std::ranges::sort(older, {}, order);
  std::ranges::sort(newer, {}, order);
  NameVersions only_older, only_newer;
  auto a = older.begin(), b = newer.begin();
  while (a != older.end() || b != newer.end()) {
    if (b == newer.end() || (a != older.end() && key(*a) < key(*b))) {
      only_older.push_back(std::move(*a++));
    } else if (a == older.end() || key(*b) < key(*a)) {
      only_newer.push_back(std::move(*b++));
    } else {
      pair(*a++, *b++);
    }
  }
  older = std::move(only_older);
  newer = std::move(only_newer);
}

bool same_permissions(const NameVersion& a, const NameVersion& b) {
  return std::tie(a.mode, a.uid, a.gid) == std::tie(b.mode, b.uid, b.gid);
}

// Those that the user may read. No value after other errors.
std::optional<std::map<std::string, std::string>> xattrs_at(const std::string& path) {
  std::vector<char> names(XATTR_LIST_MAX), value(XATTR_SIZE_MAX);
  const ssize_t bytes = ::llistxattr(path.c_str(), names.data(), names.size());
  if (bytes < 0) return std::nullopt;
  std::map<std::string, std::string> found;
  for (const char* name = names.data(); name < names.data() + bytes; name += std::string_view(name).size() + 1) {
    const ssize_t size = ::lgetxattr(path.c_str(), name, value.data(), value.size());
    if (size < 0 && errno != EACCES && errno != ENODATA) return std::nullopt;
    if (size >= 0) found[name].assign(value.data(), static_cast<size_t>(size));
  }
  return found;
}

// The old and new paths of the directories that have moved. Below them, equal paths are different places.
class MovedPaths {
 public:
  MovedPaths(const NameVersions& older, const NameVersions& newer) {
    std::unordered_map<uint64_t, const std::string*> old_paths;
    for (const NameVersion& name : older) {
      if (name.directory()) old_paths[name.file] = &name.path;
    }
    for (const NameVersion& name : newer) {
      const auto old = old_paths.find(name.file);
      if (old != old_paths.end() && *old->second != name.path) paths_.insert({*old->second, name.path});
    }
  }

  bool any_above(const std::string& path) const {
    for (size_t end = path.find('/'); !paths_.empty() && end != std::string::npos; end = path.find('/', end + 1)) {
      if (paths_.contains(path.substr(0, end))) return true;
    }
    return false;
  }

 private:
  std::unordered_set<std::string> paths_;
};

// `written`: as in Difference.
void compare_versions(const NameVersion& a, const NameVersion& b, bool renamed, std::optional<bool> written,
                      const auto& same_xattrs, std::vector<Difference>& out) {
  // A rename changes the ctime, and so does a change of a directory's entries.
  const bool touched = a.ctime != b.ctime && a.mtime == b.mtime && !renamed;
  if (renamed) out.push_back({DifferenceKind::kRenamed, b.path, b.directory(), a.path});
  if (!b.directory() && (a.size != b.size || a.mtime != b.mtime)) {
    out.push_back({DifferenceKind::kModified, b.path, false, {}, written});
  } else if (touched || written == true || !same_permissions(a, b) || (a.ctime != b.ctime && !same_xattrs(a, b))) {
    out.push_back({DifferenceKind::kAttributes, b.path, b.directory(), {}, written});
  }
}

}  // namespace

std::string_view to_string(DifferenceKind kind) {
  constexpr std::string_view kNames[] = {"removed", "added", "renamed", "replaced", "modified", "attributes"};
  return kNames[std::to_underlying(kind)];
}

Result<std::vector<Difference>> compare_trees(const std::string& older, const std::string& newer,
                                              const std::optional<ChangedInodes>& changes, const ShowProgress& show) {
  std::unordered_set<uint64_t> marked, written;
  if (changes) {
    struct stat st{};
    if (::stat(older.c_str(), &st) != 0) return errno_error(older);
    const InodeId top = inode_number(older, st.st_ino, Symlink::kFollow);
    marked = aligned_numbers(changes->changed(), top);
    marked.merge(aligned_numbers(changes->above(), top));
    written = aligned_numbers(changes->written(), top);
  }
  Result<TreeVersions> versions = changes && !changes->parents_unknown()
                                      ? read_changed_parts(older, newer, marked, show)
                                      : read_both(older, newer, [](uint64_t, uint64_t) { return true; }, show);
  if (!versions) return versions.error();
  NameVersions* const a = &versions->first;
  NameVersions* const b = &versions->second;

  std::vector<Difference> out;
  const auto is_written = [&](const NameVersion& x) {
    return changes ? std::optional(written.contains(x.file)) : std::nullopt;
  };
  const auto same_xattrs = [&](const NameVersion& x, const NameVersion& y) {
    const auto before = xattrs_at(older + '/' + x.path);
    return before && before == xattrs_at(newer + '/' + y.path);
  };
  const MovedPaths moved(*a, *b);
  const auto place = [&moved](const NameVersion& x) {
    return std::tuple(x.directory(), std::string_view(x.path), moved.any_above(x.path) ? x.parent : 0);
  };
  const auto kept = [&](const NameVersion& x, const NameVersion& y) {
    compare_versions(x, y, false, is_written(x), same_xattrs, out);
  };
  const auto renamed = [&](const NameVersion& x, const NameVersion& y) {
    compare_versions(x, y, place(x) != place(y), is_written(x), same_xattrs, out);
  };
  const auto replaced = [&](const NameVersion&, const NameVersion& y) {
    out.push_back({DifferenceKind::kReplaced, y.path, y.directory()});
  };
  pair_names(*a, *b, [](const NameVersion& x) { return std::tuple(x.file, x.parent, x.name()); }, kept);
  pair_names(*a, *b, [](const NameVersion& x) { return x.file; }, renamed);
  pair_names(*a, *b, place, replaced);
  for (const NameVersion& name : *a)
    out.push_back({DifferenceKind::kRemoved, name.path, name.directory()});
  for (const NameVersion& name : *b)
    out.push_back({DifferenceKind::kAdded, name.path, name.directory()});
  std::ranges::sort(out, {}, [](const Difference& one) { return std::tie(one.path, one.kind); });
  return out;
}

}  // namespace cairn
