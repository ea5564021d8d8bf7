#include "fs/admin/trees/trash_removals.h"

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string_view>
#include <unordered_map>
#include <unordered_set>

namespace cairn {

namespace {

constexpr int64_t kNsInSecond = 1'000'000'000;
// A longer pause ends a removal: a file manager runs for days, and process ids are reused. Above a failover's pause.
constexpr int64_t kPauseMaxNs = 120 * kNsInSecond;
// Likewise if the remover is unknown, as in entries from 0.3.0. The pause is the only sign then.
constexpr int64_t kUnknownPauseMaxNs = kNsInSecond;
// `rm DIRECTORY/*` and a following `rmdir DIRECTORY` count as one removal within this time.
constexpr int64_t kEmptiedWithinNs = 10 * kNsInSecond;
// The processes of `find -exec rm` or of a loop follow each other within this time.
constexpr int64_t kNextProcessWithinNs = kNsInSecond;

using EntryList = std::vector<const TrashEntry*>;

// When the removal began that has removed `last`. `earlier`: the entries before it, newest first. Sets `has_files` if
// the removal has removed more than directories.
int64_t removal_began(const TrashEntry& last, std::span<const TrashEntry* const> earlier, bool& has_files) {
  int64_t began = last.removed;
  has_files = !last.directory;
  for (const TrashEntry* entry : earlier) {
    if (began - entry->removed > (last.removal == 0 ? kUnknownPauseMaxNs : kPauseMaxNs)) break;
    if (entry->removal != last.removal) continue;
    began = entry->removed;
    has_files = has_files || !entry->directory;
  }
  return began;
}

class OlderEntries {
 public:
  OlderEntries(const std::vector<TrashEntry>& entries, const std::vector<TrashEntry>& parents) {
    for (const TrashEntry& parent : parents)
      parents_.insert(&parent);
    for (const std::vector<TrashEntry>* list : {&entries, &parents}) {
      for (const TrashEntry& entry : *list)
        by_path_.emplace(entry.path, &entry);
    }
    // A directory comes before everything below it.
    for (auto first = by_path_.begin(); first != by_path_.end(); first = by_path_.upper_bound(first->first)) {
      if (const TrashEntry* directory = newest_undecided_directory(first->first)) decide_below(*directory);
    }
  }

  // No value: no removed directory decides about the entry.
  std::optional<bool> is_older(const TrashEntry& entry) const {
    const auto found = is_older_.find(&entry);
    return found == is_older_.end() ? std::nullopt : std::optional(found->second);
  }

 private:
  const TrashEntry* newest_undecided_directory(std::string_view path) const {
    const TrashEntry* newest = nullptr;
    for (auto [at, end] = by_path_.equal_range(path); at != end; ++at) {
      const TrashEntry* entry = at->second;
      if (entry->directory && !is_older_.contains(entry) && (!newest || entry->removed > newest->removed))
        newest = entry;
    }
    return newest;
  }

  // The entries at and below the directory's path that were removed up to its own removal, newest first.
  EntryList earlier_entries(const TrashEntry& directory) const {
    EntryList found;
    const auto add = [&](auto at, auto end) {
      for (; at != end; ++at) {
        if (at->second != &directory && at->second->removed <= directory.removed) found.push_back(at->second);
      }
    };
    const std::string& path = directory.path;
    if (path.empty()) {
      add(by_path_.begin(), by_path_.end());
    } else {
      add(by_path_.lower_bound(path), by_path_.upper_bound(path));
      add(by_path_.lower_bound(path + '/'), by_path_.lower_bound(path + static_cast<char>('/' + 1)));
    }
    std::ranges::sort(found, std::greater<>(), &TrashEntry::removed);
    return found;
  }

  void decide_below(const TrashEntry& directory) {
    const EntryList earlier = earlier_entries(directory);
    bool has_files = false;
    int64_t began = removal_began(directory, earlier, has_files);
    // The files of a parent may only be invisible: they are restored already, or belong to another user.
    if (!has_files && !parents_.contains(&directory)) began = emptied_at(earlier, began);
    is_older_[&directory] = false;
    for (const TrashEntry* entry : earlier)
      is_older_[entry] = entry->removed < began || (entry->under_lock && entry->removal != directory.removal);
  }

  // When the removal of the files began, if the last one went shortly before `began`; otherwise `began`. A series of
  // processes counts as one removal, back to a program that removed something under a lock.
  static int64_t emptied_at(const EntryList& earlier, int64_t began) {
    const auto file = std::ranges::find_if(earlier, [](const TrashEntry* one) { return !one->directory; });
    if (file == earlier.end() || began - (*file)->removed > kEmptiedWithinNs) return began;
    bool has_files = false;
    began = std::min(began, removal_began(**file, std::span(file + 1, earlier.end()), has_files));
    std::unordered_set<uint64_t> lockers;
    for (const TrashEntry* entry : earlier) {
      if (entry->under_lock) lockers.insert(entry->removal);
    }
    for (const TrashEntry* entry : earlier) {
      if (entry->removed >= began) continue;
      if (began - entry->removed > kNextProcessWithinNs || lockers.contains(entry->removal)) break;
      began = entry->removed;
    }
    return began;
  }

  std::multimap<std::string_view, const TrashEntry*, std::less<>> by_path_;
  std::unordered_set<const TrashEntry*> parents_;
  std::unordered_map<const TrashEntry*, bool> is_older_;
};

}  // namespace

std::vector<TrashEntry> name_parents(const std::vector<TrashEntry>& entries, const std::vector<TrashEntry>& parents) {
  std::map<InodeId, const TrashEntry*> unnamed;
  for (const TrashEntry& parent : parents)
    unnamed.emplace(parent.inode, &parent);
  std::vector<TrashEntry> named;
  for (const TrashEntry& entry : entries) {
    std::string path = entry.path;
    for (auto found = unnamed.find(entry.parent); found != unnamed.end(); found = unnamed.find(named.back().parent)) {
      const bool is_in_successor = found->second->path == ".";
      if (!path.contains('/') && !is_in_successor) break;
      path.resize(path.contains('/') ? path.rfind('/') : 0);
      named.emplace_back(*found->second).path = path;
      unnamed.erase(found);
      if (is_in_successor) path += "/.";  // the next directory has the same path
    }
  }
  return named;
}

void erase_older_entries(std::vector<TrashEntry>& entries, const std::vector<TrashEntry>& parents,
                         const std::vector<std::string>& named) {
  const OlderEntries older(entries, parents);
  const std::set<std::string_view> named_paths(named.begin(), named.end());
  std::vector<TrashEntry> kept;
  for (const TrashEntry& entry : entries) {
    const bool is_named = !entry.directory && named_paths.contains(entry.path);
    if (is_named || !older.is_older(entry).value_or(entry.under_lock)) kept.push_back(entry);
  }
  entries = std::move(kept);
}

}  // namespace cairn
