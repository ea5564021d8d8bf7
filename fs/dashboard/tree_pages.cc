#include "fs/dashboard/tree_pages.h"

#include <algorithm>
#include <filesystem>
#include <fmt/core.h>
#include <functional>
#include <ranges>
#include <tuple>
#include <utility>

#include "common/base/quantity.h"
#include "common/http/http_request.h"
#include "fs/admin/files/mounted_file.h"
#include "fs/admin/json/trees_json.h"
#include "fs/admin/trees/quotas.h"
#include "fs/admin/trees/snapshots.h"
#include "fs/admin/trees/trash_restore.h"

namespace cairn {

// A directory below the root of the mount. In the anonymous namespace, this type makes GCC 16 crash in tree_page.
struct OpenTree {
  MountedDirectory directory;
  std::filesystem::path path;  // on this machine
};

namespace {

constexpr size_t kTreesShownMax = 200;
constexpr size_t kTrashShownMax = 200;
constexpr size_t kTrashReadMax = 200'000;
constexpr size_t kTreeRequestsWaitingMax = 16;

struct MountChoice {
  std::vector<Address> masters;
  std::string mountpoint;
  bool needs_path = false;  // otherwise the default is the root
};

// The masters name quotas by their path in the cluster, so a mount of a subdirectory would mislead.
Result<void> check_mount(const std::string& mountpoint, const std::vector<Address>& masters) {
  const Result<MountedFile> root = find_file(mountpoint, to_text(masters), {.follow = true, .cached = true});
  if (!root) return root.error();
  if (root->inode == kRootInode) return {};
  return Error(ErrorCode::kInvalid, mountpoint + " is not the root directory of the cluster");
}

Result<std::string> find_mountpoint(const MountChoice& choice) {
  if (!choice.mountpoint.empty()) {
    if (const Result<void> fits = check_mount(choice.mountpoint, choice.masters); !fits) return fits.error();
    return choice.mountpoint;
  }
  std::vector<KernelMount> mounts = kernel_mounts();
  std::ranges::sort(mounts, {}, [](const KernelMount& mount) { return std::pair(mount.read_only, mount.id); });
  for (const KernelMount& mount : mounts) {
    // Mounts of other clusters may hang.
    const std::vector<Address> masters = cluster_of(mount).value_or(Cluster({})).masters;
    const bool same = std::ranges::find_first_of(masters, choice.masters) != masters.end();
    if (same && check_mount(mount.mountpoint, choice.masters)) return mount.mountpoint;
  }
  return Error(
      ErrorCode::kNotFound,
      "Quotas, snapshots and the trash need a mount of the whole cluster on the dashboard's machine. Mount it, or "
      "name one with --mount.");
}

Result<std::filesystem::path> relative_path_in(const std::string& query, const char* name) {
  const std::string text = query_value(query, name);
  const std::filesystem::path path = std::filesystem::path(text).relative_path();
  if (text.contains('\0') || std::ranges::count(path, "..") > 0)
    return refuse_text(text, "is not a path in the cluster");
  return without_trailing_slashes(path);
}

Result<OpenTree> open_tree(const MountChoice& choice, const std::string& query) {
  if (choice.needs_path && query_value(query, "path").empty())
    return Error(ErrorCode::kInvalid, "name a directory; / is the whole cluster");
  const Result<std::filesystem::path> below = relative_path_in(query, "path");
  if (!below) return below.error();
  const Result<std::string> mountpoint = find_mountpoint(choice);
  if (!mountpoint) return mountpoint.error();
  Result<MountedDirectory> directory = MountedDirectory::open(*mountpoint, nullptr);
  if (directory && !below->empty()) directory = directory->below(*below);
  if (!directory) return directory.error();
  return OpenTree{.directory = std::move(*directory), .path = without_trailing_slashes(*mountpoint / *below)};
}

// The pool makes a value, and the loop its JSON, because the names of users are not thread-safe.
template <class Value>
using TreeWork = Result<Value> (*)(const OpenTree&, const std::string& query);

template <class Value, class ToJson>
Task<PageAnswer> tree_page(BlockingPool& pool, MountChoice choice, std::string query, TreeWork<Value> work,
                           ToJson to_json) {
  if (pool.pending() >= kTreeRequestsWaitingMax) co_return Error(ErrorCode::kUnavailable, "the mount does not answer");
  const Result<Value> value = co_await pool.run([choice, query, work]() -> Result<Value> {
    const Result<OpenTree> tree = open_tree(choice, query);
    if (!tree) return tree.error();
    return work(*tree, query);
  });
  if (!value) co_return value.error();
  co_return boost::json::value(to_json(*value));
}

Result<std::vector<AccountInfo>> read_quotas(const OpenTree& tree, const std::string& /*query*/) {
  return list_quotas(tree.directory);
}

// An empty limit stays as it is.
Result<AccountInfo> change_quota(const OpenTree& tree, const std::string& query) {
  AccountId account;
  const std::string kind = query_value(query, "kind");
  if (kind == "user" || kind == "group") {
    const std::optional<uint32_t> id = parse_decimal<uint32_t>(query_value(query, "id"));
    if (!id) return Error(ErrorCode::kInvalid, "the id of the " + kind + " must be a number");
    account = {.kind = kind == "user" ? AccountKind::kUser : AccountKind::kGroup, .number = *id};
  }
  LimitChanges limits;
  for (const auto& [name, limit, parse] : {std::tuple("bytes", &limits.bytes, &parse_typed_bytes),
                                           std::tuple("files", &limits.files, &parse_typed_count)}) {
    const std::string text = query_value(query, name);
    if (text.empty()) continue;
    const Result<uint64_t> value = parse(text);
    if (!value) return value.error();
    *limit = *value;
  }
  return set_quota(tree.directory, account, limits);
}

// The directories that have snapshots, a schedule or a trash time of their own.
Result<boost::json::object> read_trees(const OpenTree& root, const std::string& /*query*/) {
  const Result<TreeInfoReply> all = root.directory.subtrees();
  if (!all) return all.error();
  std::vector<std::string> paths{""};
  for (const Subtree& subtree : all->subtrees) {
    const bool has_any = subtree.snapshots > 0 || subtree.settings.schedule || subtree.settings.trash_ms;
    if (has_any && !subtree.path.empty() && subtree.path != ".") paths.push_back(subtree.path);
  }
  std::ranges::sort(paths);
  boost::json::array trees;
  for (const std::string& path : paths | std::views::take(kTreesShownMax)) {
    const Result<MountedDirectory> directory = root.directory.below(path.empty() ? "." : path);
    const Result<TreeInfoReply> info = directory ? directory->settings_and_snapshots() : directory.error();
    if (!info) continue;  // removed meanwhile
    boost::json::object one = snapshots_json("/" + path, *info);
    one["trash_ms"] = info->trash_ms;
    trees.push_back(std::move(one));
  }
  return boost::json::object{{"trees", std::move(trees)}, {"more", paths.size() > kTreesShownMax}};
}

Result<boost::json::object> take_tree_snapshot(const OpenTree& tree, const std::string& query) {
  const Result<std::string> name = create_snapshot(tree.directory, query_value(query, "name"));
  if (!name) return name.error();
  return boost::json::object{{"name", *name}};
}

Result<boost::json::object> delete_tree_snapshot(const OpenTree& tree, const std::string& query) {
  const Result<void> done = delete_snapshot(tree.directory, query_value(query, "name"));
  if (!done) return done.error();
  return boost::json::object();
}

// The newest entries.
Result<boost::json::object> read_trash(const OpenTree& tree, const std::string& /*query*/) {
  Result<TrashSelection> selection = select_trash({.directory = tree.path, .entries_max = kTrashReadMax}, nullptr);
  if (!selection) return selection.error();
  std::vector<TrashEntry>& entries = selection->chosen;
  const size_t total = entries.size();
  entries.erase(entries.begin(), entries.end() - static_cast<ptrdiff_t>(std::min(total, kTrashShownMax)));
  boost::json::object out = trash_json(*selection);
  out["total"] = total;
  return out;
}

// A file by its `id`, or a directory with its contents by its path `entry`.
Result<boost::json::object> restore_from_trash(const OpenTree& tree, const std::string& query) {
  const Result<std::filesystem::path> entry = relative_path_in(query, "entry");
  if (!entry) return entry.error();
  const std::optional<uint64_t> id = parse_decimal<uint64_t>(query_value(query, "id"));
  if (!id && entry->empty()) return Error(ErrorCode::kInvalid, "name an entry of the trash");
  TrashFilter filter{.directory = tree.path, .with_older = false, .entries_max = kTrashReadMax};
  if (id) filter.ids = {*id};
  if (!id) filter.paths = {tree.path / *entry};
  const Result<TrashSelection> selection = select_trash(filter, nullptr);
  if (!selection) return selection.error();
  const Result<TrashRestoreReport> report =
      restore_trash(*selection, {.keep_both = true, .all_versions = id.has_value()});
  if (!report) return report.error();
  if (!report->failures.empty())
    return report->failures.front().in(fmt::format("{} not restored", report->failures.size()));
  return boost::json::object{{"files", report->files},
                             {"directories", report->directories},
                             {"renamed", boost::json::value_from(report->renamed)}};
}

}  // namespace

void add_tree_pages(ApiPages& pages, BlockingPool& pool, const std::vector<Address>& masters,
                    const std::string& mountpoint) {
  using enum ApiPage::Kind;
  const auto add = [&](const char* name, ApiPage::Kind kind, auto work, auto to_json) {
    pages[name] = {.kind = kind, .answer = [&pool, &masters, mountpoint, kind, work, to_json](std::string query) {
                     const MountChoice choice{
                         .masters = masters, .mountpoint = mountpoint, .needs_path = kind == kAction};
                     return tree_page(pool, choice, std::move(query), work, to_json);
                   }};
  };
  add("quotas", kShared, read_quotas, accounts_json);
  add("trees", kShared, read_trees, std::identity());
  add("trash", kQuery, read_trash, std::identity());
  add("set-quota", kAction, change_quota, account_json);
  add("take-snapshot", kAction, take_tree_snapshot, std::identity());
  add("delete-snapshot", kAction, delete_tree_snapshot, std::identity());
  add("restore", kAction, restore_from_trash, std::identity());
}

}  // namespace cairn
