#include "tests/support/listed_tree.h"

#include <fmt/core.h>
#include <utility>

#include "master/changes/change_page.h"

namespace cairn {
namespace {

std::string key_of(const std::string& path, FileType type) {
  return type == FileType::kDirectory ? path + '/' : path;
}

void add_names(const Machine& machine, InodeId directory, const std::string& path, ListedTree::Names& names) {
  const auto listing = machine.read_directory(directory, 0, 1'000'000, false, ReadMode::kMayBlock);
  for (const DirectoryEntry& entry : listing.value().entries) {
    names[key_of(path + entry.name, entry.type)] = entry.inode;
    if (entry.type == FileType::kDirectory) add_names(machine, entry.inode, path + entry.name + '/', names);
  }
}

}  // namespace

bool ListedTree::is_unknown(const std::string& path) const {
  for (size_t slash = path.find('/'); slash != std::string::npos && slash + 1 < path.size();
       slash = path.find('/', slash + 1)) {
    const auto above = names_.find(path.substr(0, slash + 1));
    if (above != names_.end() && unlisted_.contains(above->second)) return true;
  }
  return false;
}

ListedTree::Names ListedTree::take(const std::string& path, const std::string& to) {
  Names taken;
  auto name = names_.find(path);
  while (name != names_.end() && (name->first == path || (path.ends_with('/') && name->first.starts_with(path)))) {
    taken[to + name->first.substr(path.size())] = name->second;
    name = names_.erase(name);
  }
  return taken;
}

std::string ListedTree::add(const std::string& path, const ListedChange& change) {
  const size_t slash = path.rfind('/');
  if (slash != std::string::npos && !names_.contains(path.substr(0, slash + 1))) return "its directory does not exist";
  InodeId replaced;
  for (const std::string& key : {path, path + '/'}) {
    if (const Names gone = take(key, key); !gone.empty()) replaced = gone.begin()->second;
  }
  names_[key_of(path, change.type)] = change.inode;
  return replaced == change.replaced ? "" : "it replaces another inode than it names";
}

std::string ListedTree::apply(const ListedChange& change) {
  const std::string key = key_of(change.path, change.type);
  const std::string from = change.kind == ChangeKind::kMoved ? key_of(change.from, change.type) : key;
  const bool needs_name = change.kind != ChangeKind::kCreated && change.kind != ChangeKind::kSnapshot &&
                          !change.name_unknown && change.path != "." && !is_unknown(from);
  std::string wrong;
  if (change.kind == ChangeKind::kGap) {
    wrong = change.text;
  } else if (needs_name && (!names_.contains(from) || names_.at(from) != change.inode)) {
    wrong = "the inode does not have this name";
  } else if (change.kind == ChangeKind::kRemoved) {
    take(key, key);
  } else if (change.kind == ChangeKind::kCreated || change.kind == ChangeKind::kMoved) {
    Names moved = change.kind == ChangeKind::kMoved ? take(from, key) : Names();
    if (change.with_content || (change.kind == ChangeKind::kMoved && moved.empty())) unlisted_.insert(change.inode);
    if (is_unknown(key)) return "";
    wrong = add(change.path, change);
    names_.merge(moved);
  }
  if (wrong.empty()) return wrong;
  return fmt::format("change {}-{} of kind {} at {}: {}", change.record, change.item, std::to_underlying(change.kind),
                     change.path, wrong);
}

std::string ListedTree::compare(const Names& real) const {
  for (const auto& [path, inode] : real) {
    if (!is_unknown(path) && (!names_.contains(path) || names_.at(path) != inode)) return "the list lacks " + path;
  }
  for (const auto& [path, inode] : names_) {
    if (!real.contains(path)) return "only the list has " + path;
  }
  return "";
}

ListedTree::Names walk_names(const Machine& machine, InodeId top) {
  ListedTree::Names names;
  add_names(machine, top, "", names);
  return names;
}

std::string check_change_list(const Machine& machine, InodeId top) {
  ListedTree tree;
  ReadChangesRequest request{.directory = top, .user = {.admin = true}};
  const Result<ListedPage> end = read_change_page(machine, request, std::nullopt);
  if (!end) return end.error().message();
  for (request.after = {end->reply.next.list, 0, 0}; request.after != end->reply.next;) {
    const Result<ListedPage> page = read_change_page(machine, request, std::nullopt);
    if (!page) return page.error().message();
    for (const ListedChange& change : page->reply.changes) {
      if (std::string wrong = tree.apply(change); !wrong.empty()) return wrong;
    }
    request.after = page->reply.next;
  }
  return tree.compare(walk_names(machine, top));
}

}  // namespace cairn
