#include "fs/client/names.h"

#include <algorithm>
#include <utility>

#include "common/namespace/snapshot_inodes.h"
#include "fs/client/ahead/distance.h"

namespace cairn {

namespace {
constexpr size_t kSeenMax = 64;
constexpr size_t kSearchedMax = 1024;  // entries of a listing, for each file that is read or removed
// Number of names that a listing without attributes returns in the time of one lookup.
constexpr uint64_t kNamesOfOneQuestion = 200;
constexpr uint32_t kAskedMin = 4;
constexpr uint64_t kEntriesOfOneChange = 300;  // with their attributes, in the time of one change that is logged
// Limits for listing a directory during a lookup, which waits for it.
constexpr uint64_t kListedAtOnceMax = 5'000;
constexpr uint64_t kNamedAtOnceMax = 100'000;
constexpr size_t kBucketsPerName = 3;  // in a hash table that has just grown
}  // namespace

Names::Directory& Names::directory_of(InodeId inode) {
  Directory& directory = directories_[inode];
  directory.used = ++clock_;
  return directory;
}

void Names::set_name(Directory& directory, const std::string& name, Name value) {
  value.generation = directory.generation;
  if (directory.names.insert_or_assign(name, value).second) ++names_;
}

void Names::erase_name(Directory& directory, const std::string& name) {
  names_ -= directory.names.erase(name);
}

void Names::drop_listing(Directory& directory) {
  names_ -= directory.listing.size();
  directory.listing = {};
  directory.listed = directory.listing_goes_on = false;
}

// Names that are valid under their inodes' leases stay. A program that lists the directory has just got them, and would
// have to look each of them up.
void Names::drop_names(Directory& directory) {
  drop_listing(directory);
  ++directory.generation;
  directory.complete = directory.lent = false;
}

void Names::made_directory(const Attributes& attributes) {
  forget(attributes.inode);
  Directory& directory = directory_of(attributes.inode);
  directory.change = attributes.change;
  directory.complete = true;
  make_room();
}

void Names::looked_up(const Attributes& attributes, const std::string& name, InodeId inode) {
  Directory& directory = directory_of(attributes.inode);
  if (directory.lent) drop_names(directory);         // its names may have changed meanwhile
  if (attributes.change < directory.change) return;  // this mount has changed it since
  directory.change = attributes.change;
  set_name(directory, name, Name{.inode = inode});
  make_room();
}

void Names::added(const Attributes& attributes, const std::string& name, InodeId inode) {
  if (!inode && !directories_.contains(attributes.inode)) return;
  Directory& directory = directory_of(attributes.inode);
  drop_listing(directory);  // the new name's position in it is unknown
  // If two operations set the same name at the same time, it is unknown which came last.
  bool certain = inode && attributes.change >= directory.change && !directory.lent;
  directory.change = std::max(directory.change, attributes.change);
  set_name(directory, name, Name{.certain = certain, .inode = inode});
  make_room();
}

void Names::removed(const Attributes& attributes, const std::string& name) {
  auto found = directories_.find(attributes.inode);
  if (found == directories_.end()) return;
  Directory& directory = found->second;
  directory.used = ++clock_;
  bool certain = attributes.change >= directory.change && !directory.lent;
  directory.change = std::max(directory.change, attributes.change);
  if (directory.listed && certain && directory.listing.size() <= kSearchedMax) {
    names_ -= std::erase_if(directory.listing, [&](const Listed& entry) { return entry.name == name; });
  } else {
    drop_listing(directory);
  }
  if (certain && directory.complete) {
    erase_name(directory, name);
  } else {
    set_name(directory, name, Name{.certain = certain, .inode = {}});
  }
}

std::optional<InodeId> Names::find(InodeId inode, const std::string& name) {
  auto found = directories_.find(inode);
  if (found == directories_.end()) return std::nullopt;
  Directory& directory = found->second;
  if (directory.lent) return std::nullopt;
  directory.used = ++clock_;
  auto known = directory.names.find(name);
  if (known == directory.names.end()) return directory.complete ? std::optional<InodeId>(InodeId{}) : std::nullopt;
  return directory.certain(known->second) ? std::optional<InodeId>(known->second.inode) : std::nullopt;
}

std::vector<InodeId> Names::next_inodes(InodeId inode, size_t count) {
  std::vector<InodeId> inodes;
  const auto found = directories_.find(inode);
  if (found == directories_.end()) return inodes;
  const auto& names = found->second.names;
  size_t& bucket = found->second.next_bucket;
  const size_t buckets = std::min(names.bucket_count(), kBucketsPerName * count);
  for (size_t i = 0; i < buckets && inodes.size() < count; ++i) {
    bucket = (bucket + 1) % names.bucket_count();
    for (auto name = names.begin(bucket); name != names.end(bucket); ++name) {
      if (name->second.inode) inodes.push_back(name->second.inode);
    }
  }
  return inodes;
}

void Names::placed(InodeId inode, const std::string& name, const Attributes& attributes) {
  Inode* known = inodes_.find(attributes.inode);
  bool late = !known || known->edition == 0 || known->attributes.change != attributes.change;
  // Deleting a snapshot recalls its name only from `.snapshots`.
  if (late || in_snapshot(attributes.inode)) return;
  known->parent = inode;
  Directory& directory = directory_of(inode);
  auto [entry, is_new] = directory.names.try_emplace(name, Name{.certain = false, .inode = attributes.inode});
  if (is_new) ++names_;
  if (directory.certain(entry->second) && entry->second.inode != attributes.inode) return;
  entry->second.inode = attributes.inode;
  entry->second.edition = known->edition;
  make_room();
}

std::optional<InodeId> Names::placed(InodeId inode, const std::string& name) {
  auto found = directories_.find(inode);
  if (found == directories_.end()) return std::nullopt;
  auto entry = found->second.names.find(name);
  if (entry == found->second.names.end() || entry->second.edition == 0) return std::nullopt;
  found->second.used = ++clock_;
  const Inode* known = inodes_.find(entry->second.inode);
  if (!known || known->edition != entry->second.edition) return std::nullopt;
  return entry->second.inode;
}

void Names::saw(InodeId directory, std::string name, InodeId file) {
  if (seen_.size() == kSeenMax) seen_.pop_back();
  seen_.push_front({directory, std::move(name), file});
}

InodeId Names::last_seen(InodeId directory, const std::string& name) const {
  const auto found =
      std::ranges::find_if(seen_, [&](const Seen& one) { return one.directory == directory && one.name == name; });
  return found == seen_.end() ? InodeId() : found->file;
}

// ---------------------------------------------------------------- directories that other mounts also change

void Names::lent(InodeId inode) {
  auto found = directories_.find(inode);
  if (found == directories_.end() || found->second.lent) return;
  Directory& directory = found->second;
  directory.by_turns = true;
  if (!directory.complete) return drop_names(directory);
  drop_listing(directory);
  directory.complete = false;
  directory.lent = true;
  directory.lent_at = directory.change;
}

uint64_t Names::known_at(InodeId inode) const {
  auto found = directories_.find(inode);
  if (found == directories_.end()) return 0;
  if (found->second.lent) return found->second.lent_at;
  return found->second.complete ? found->second.change : 0;
}

void Names::changed_since(const Attributes& attributes, const std::vector<std::string>& names) {
  auto found = directories_.find(attributes.inode);
  if (found == directories_.end() || !found->second.lent) return;
  Directory& directory = found->second;
  for (const std::string& name : names)
    set_name(directory, name, Name{.certain = false, .inode = {}});
  directory.change = std::max(directory.change, attributes.change);
  directory.lent = false;
  directory.complete = true;
  make_room();
}

// ---------------------------------------------------------------- listings

void Names::listed(uint64_t cookie, const ReadDirectoryReply& page) {
  Directory& directory = directory_of(page.directory.inode);
  // Another program may be reading the directory. Its pages must not spoil a listing, or the names from the last turn.
  if (cookie != 0 && (directory.listing.empty() || directory.listing.back().cookie != cookie)) return;
  if (directory.lent) drop_names(directory);
  if (page.directory.change < directory.change || directory.listed) return;
  directory.change = page.directory.change;
  if (cookie == 0) {
    drop_listing(directory);
    directory.listing_goes_on = true;
    directory.listing_change = page.directory.change;
  }
  bool follows = directory.listing_goes_on && page.directory.change == directory.listing_change;
  // In the end, each entry is stored twice: in `listing` and in `names`. placed() has already stored many names.
  size_t unnamed = directory.listing.size() - std::min(directory.listing.size(), directory.names.size());
  bool fits = names_ + 2 * page.entries.size() + unnamed < entries_max_;
  if (!follows || !fits) return drop_listing(directory);
  for (const DirectoryEntry& entry : page.entries) {
    directory.listing.push_back({.name = entry.name, .inode = entry.inode, .type = entry.type, .cookie = entry.cookie});
    ++names_;
  }
  directory.parent = page.parent;
  directory.last_cookie = page.last_cookie;
  if (!page.end) return;
  directory.listing_goes_on = false;
  directory.listed = directory.complete = true;
  names_ -= directory.names.size();
  const std::unordered_map<std::string, Name> before = std::exchange(directory.names, {});
  directory.names.reserve(directory.listing.size());
  for (const Listed& entry : directory.listing) {
    auto known = before.find(entry.name);
    bool same = known != before.end() && known->second.inode == entry.inode;
    set_name(directory, entry.name, Name{.inode = entry.inode, .edition = same ? known->second.edition : 0});
  }
  make_room();
}

std::optional<FileSystem::Listing> Names::page(InodeId inode, uint64_t cookie, uint32_t count_max) {
  auto found = directories_.find(inode);
  if (found == directories_.end() || !found->second.listed) return std::nullopt;
  Directory& directory = found->second;
  directory.used = ++clock_;
  auto next = std::ranges::upper_bound(directory.listing, cookie, {}, &Listed::cookie);
  FileSystem::Listing page{.end = true, .parent = directory.parent, .last_cookie = directory.last_cookie};
  page.entries.reserve(std::min<size_t>(count_max, static_cast<size_t>(directory.listing.end() - next)));
  for (; next != directory.listing.end(); ++next) {
    if (page.entries.size() == count_max) {
      page.end = false;
      break;
    }
    page.entries.push_back({.name = next->name, .inode = next->inode, .type = next->type, .cookie = next->cookie});
  }
  return page;
}

bool Names::is_listed(InodeId directory) const {
  const auto found = directories_.find(directory);
  return found != directories_.end() && found->second.listed;
}

std::vector<InodeId> Names::files_after(InodeId directory, InodeId inode, size_t count, FileType type) {
  auto found = directories_.find(directory);
  if (found == directories_.end() || !found->second.listed) return {};
  const std::vector<Listed>& listing = found->second.listing;
  size_t& position = found->second.position;
  size_t begin = inode ? listing.size() : 0;
  for (size_t step = 0; inode && step < std::min(listing.size(), kSearchedMax); ++step) {
    const size_t at = (position + step) % listing.size();
    if (listing[at].inode != inode) continue;
    position = at;
    begin = at + 1;
    break;
  }
  std::vector<InodeId> files;
  for (size_t i = begin; i < std::min(listing.size(), begin + kSearchedMax) && files.size() < count; ++i) {
    if (listing[i].type == type) files.push_back(listing[i].inode);
  }
  return files;
}

Names::Ask Names::ask(InodeId inode, uint64_t entries, uint64_t tenure, Duration round_trip) {
  if (names_ + 2 * entries > entries_max_) return Ask::kOne;
  Directory& directory = directory_of(inode);
  if (entries > (directory.by_turns ? kNamedAtOnceMax : kListedAtOnceMax)) return Ask::kOne;
  const uint64_t worth = directory.by_turns ? kNamesOfOneQuestion : entries_per_round_trip(round_trip);
  const uint32_t asked_min = is_far(round_trip) && !directory.by_turns && !directory.was_listed ? 1 : kAskedMin;
  if (directory.complete || directory.lent) return Ask::kOne;
  // Each lookup in a turn waits until the journal is on the masters' disks, and a listing ends this for all later
  // turns.
  const bool in_turn = directory.by_turns && tenure != 0 && std::exchange(directory.listed_in, tenure) != tenure;
  if (!in_turn && ++directory.asked < asked_min + entries / worth) return Ask::kOne;
  directory.asked = 0;
  directory.was_listed = true;
  return directory.by_turns ? Ask::kAllNames : Ask::kAll;
}

bool Names::worth_taking(InodeId inode, uint64_t entries, uint64_t tenure) {
  if (entries > kNamedAtOnceMax || names_ + 2 * entries > entries_max_) return false;
  Directory& directory = directory_of(inode);
  if (std::exchange(directory.changed_in, tenure) != tenure) directory.changed = 0;
  return ++directory.changed == 2 + entries / kEntriesOfOneChange;
}

// ---------------------------------------------------------------- invalidation

void Names::forget(InodeId inode, const std::string& name) {
  auto found = directories_.find(inode);
  if (found == directories_.end()) return;
  drop_listing(found->second);
  if (found->second.complete || found->second.lent) {
    set_name(found->second, name, Name{.certain = false, .inode = {}});
  } else {
    erase_name(found->second, name);
  }
}

void Names::forget_listing(InodeId inode) {
  auto found = directories_.find(inode);
  if (found != directories_.end()) drop_listing(found->second);
}

void Names::forget(InodeId inode) {
  auto found = directories_.find(inode);
  if (found == directories_.end()) return;
  names_ -= found->second.names.size() + found->second.listing.size();
  directories_.erase(found);
}

void Names::clear() {
  directories_.clear();
  names_ = 0;
}

// Each directory counts as one name, which also limits empty ones. Drops an eighth of the directories at a time,
// because finding the oldest means looking at all.
void Names::make_room() {
  while (names_ + directories_.size() > entries_max_ && !directories_.empty()) {
    std::vector<std::pair<uint64_t, InodeId>> ages;
    for (const auto& [inode, directory] : directories_)
      ages.emplace_back(directory.used, inode);
    auto last = ages.begin() + static_cast<ptrdiff_t>(ages.size() / 8);
    std::ranges::nth_element(ages, last);
    for (auto it = ages.begin(); it <= last; ++it)
      forget(it->second);
  }
}

}  // namespace cairn
