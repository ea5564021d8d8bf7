#include "master/namespace/trees/name_places.h"

#include <algorithm>
#include <utility>

namespace cairn {
namespace {

bool has_name_index(const Transaction& tx) {
  return tx.counters().trees.name_index != NameIndex::kOff;
}

bool stores_parents(const Transaction& tx) {
  return has_name_index(tx) || tx.cluster()->exports;
}

// A file's first name has no cookie, because the file had no list while it was the only one.
std::vector<NamePlace>::iterator find_place(InodeRecord& inode, NamePlace place) {
  auto found = std::ranges::find(inode.names, place);
  return found != inode.names.end() ? found : std::ranges::find(inode.names, NamePlace{place.directory, 0});
}

// Puts `place` into the list instead of `old`, or adds it if that is not listed.
void list_place(InodeRecord& inode, NamePlace old, NamePlace place) {
  if (auto found = find_place(inode, old); found != inode.names.end()) {
    *found = place;
  } else if (inode.names.size() < kNamePlacesMax) {
    inode.names.push_back(place);
  }
}

}  // namespace

void gain_name(const Transaction& tx, InodeRecord& inode, NamePlace place) {
  inode.nameless.reset();
  const bool directory = inode.attributes.type == FileType::kDirectory;
  if (has_name_index(tx) && directory) {
    inode.names = {place};
  } else if (has_name_index(tx) && inode.attributes.nlink > 1) {
    if (inode.attributes.nlink == 2 && inode.parent) inode.names = {{inode.parent, 0}};
    if (inode.names.size() < kNamePlacesMax) inode.names.push_back(place);
  }
  if (directory || stores_parents(tx)) inode.parent = place.directory;
}

void name_found(const Transaction& tx, InodeRecord& inode, NamePlace place) {
  if (has_name_index(tx) || inode.attributes.type == FileType::kDirectory) gain_name(tx, inode, place);
}

void lose_name(const Transaction& tx, InodeRecord& inode, NamePlace place) {
  if (inode.attributes.nlink == 0) {
    inode.names.clear();
    if (has_name_index(tx)) inode.parent = place.directory;
    return;
  }
  if (inode.parent == place.directory) inode.parent = {};
  if (auto found = find_place(inode, place); found != inode.names.end()) inode.names.erase(found);
  if (!inode.parent && !inode.names.empty()) inode.parent = inode.names.front().directory;
  if (inode.attributes.nlink == 1) inode.names.clear();
}

void move_name(const Transaction& tx, InodeRecord& inode, NamePlace from, NamePlace to) {
  if (inode.attributes.type == FileType::kDirectory) return gain_name(tx, inode, to);
  if (has_name_index(tx) && inode.attributes.nlink > 1) list_place(inode, from, to);
  if ((!inode.parent || inode.parent == from.directory) && stores_parents(tx)) inode.parent = to.directory;
}

Parents parents_of(const InodeRecord& inode) {
  const Attributes& a = inode.attributes;
  if (a.nlink == 0 || a.inode == kRootInode || is_kept_dump(a.inode)) return {};
  if (a.type == FileType::kDirectory || a.nlink == 1)
    return inode.parent ? Parents{.directories = {inode.parent}} : Parents{.directories = {}, .complete = false};
  Parents parents{.directories = {}, .complete = inode.names.size() >= a.nlink};
  for (const NamePlace& place : inode.names)
    parents.directories.push_back(place.directory);
  std::ranges::sort(parents.directories);
  parents.directories.erase(std::ranges::unique(parents.directories).begin(), parents.directories.end());
  return parents;
}

// Operations keep the places up to date from the start of this task on. So an entry may be listed already.
void index_names(Transaction& tx, uint32_t budget) {
  TreeCounters& counters = tx.counters().trees;
  std::vector<std::pair<NamePlace, InodeId>> entries;
  const std::string from = keys::cookie_start(counters.index_next.directory, counters.index_next.cookie);
  tx.scan(keys::prefix(keys::Kind::kCookie), from, [&](std::string_view key, std::string_view value) {
    CookieRecord entry;
    if (decode(value, entry)) entries.push_back({{InodeId{keys::first_id(key)}, keys::second_id(key)}, entry.inode});
    return entries.size() < budget;
  });
  for (const auto& [place, id] : entries) {
    counters.index_next = {place.directory, place.cookie + 1};
    const std::optional<InodeRecord> before = tx.inode(id);
    if (!before) continue;
    InodeRecord inode = *before;
    if (inode.attributes.type == FileType::kDirectory) {
      inode.names = {place};
    } else {
      if (inode.attributes.nlink > 1) list_place(inode, place, place);
      if (inode.attributes.nlink == 1 || !inode.parent) inode.parent = place.directory;
    }
    if (inode != *before) tx.put_inode(inode);
  }
  counters.indexed += entries.size();
  counters.name_index = entries.size() < budget ? NameIndex::kComplete : NameIndex::kBuilding;
}

}  // namespace cairn
