#include "master/check/tree_check.h"

#include <algorithm>
#include <fmt/core.h>

#include "common/base/units.h"
#include "common/proto/messages.h"
#include "master/namespace/trees/name_places.h"

namespace cairn {
namespace {

using Kind = RepairMetadata::Kind;

uint64_t sum_of_entry(uint64_t cookie, InodeId inode, FileType type, std::string_view name) {
  return mixed(cookie, inode.value, static_cast<uint64_t>(type), mixed(name));
}

std::string differences(const InodeRecord& record, const InodeRecord& wanted) {
  const Attributes &a = record.attributes, &w = wanted.attributes;
  std::string out;
  const bool directory = a.type == FileType::kDirectory;
  compare(out, "link count", a.nlink, w.nlink);
  if (directory) compare(out, "entries", a.size, w.size);
  compare(out, "chunks", record.chunk_count, wanted.chunk_count);
  compare(out, "allocated bytes", a.allocated_bytes, w.allocated_bytes);
  compare(out, "extended attributes", record.xattr_count, wanted.xattr_count);
  compare(out, "bytes of extended attributes", record.xattr_bytes, wanted.xattr_bytes);
  compare(out, "bytes of their names", record.xattr_name_bytes, wanted.xattr_name_bytes);
  if (!directory && a.size != w.size)
    add_difference(out, fmt::format("size {}, but there is data up to {}", a.size, w.size));
  if (record.trash_due_ms != wanted.trash_due_ms)
    add_difference(out, "it has a name, but is marked as being in the trash");
  if (record.names != wanted.names || (!directory && record.parent != wanted.parent))
    add_difference(out, "its record does not have the places of its names");
  if (directory && record.parent != wanted.parent)
    add_difference(out, fmt::format("\"..\" is inode {}, but its name is in {}", record.parent, wanted.parent));
  return out;
}

// True if the record of a file only lacks some of the places. That happens after it has had too many names.
bool has_only_real_places(const InodeRecord& file, const std::vector<NamePlace>& places) {
  std::map<InodeId, size_t> left;
  for (const NamePlace& place : places)
    ++left[place.directory];
  if (file.parent && !left.contains(file.parent)) return false;
  return std::ranges::all_of(file.names, [&](const NamePlace& place) { return left[place.directory]-- > 0; });
}

}  // namespace

CountedInode* TreeCheck::directory_of(std::string_view key) {
  const uint64_t id = keys::first_id(key);
  if (!last_parent_ || last_parent_->id != id) last_parent_ = objects_.inodes.find(id);
  return last_parent_ && last_parent_->type == FileType::kDirectory ? last_parent_ : nullptr;
}

// ---------------------------------------------------------------- second pass

void TreeCheck::count_name(std::string_view key, std::string_view value) {
  DentryRecord entry;
  if (!findings_.read(key, value, entry)) return;
  const InodeId parent{keys::first_id(key)};
  const std::string_view name = keys::name_of(key);
  CountedInode* inode = objects_.inodes.find(entry.inode.value);
  const bool folder = (inode ? inode->type : entry.type) == FileType::kDirectory;

  if (CountedInode* directory = directory_of(key)) {
    ++directory->entries;
    directory->folders += folder;
    directory->listing += sum_of_entry(entry.cookie, entry.inode, entry.type, name);
  } else if (last_parent_) {
    findings_.add({.what = "not-a-directory",
                   .text = "a name inside an inode that is not a directory",
                   .inode = parent,
                   .name = std::string(name)});
  } else {
    LostInode& lost = objects_.lost[parent];
    ++lost.entries;
    lost.folders += folder;
    lost.next_cookie = std::max(lost.next_cookie, entry.cookie + 1);
  }

  const bool led_here = inode && inode->parent == parent.value;
  // A directory may have only one name.
  const bool second = folder && led_here && inode->is(CountedInode::kNamedByParent);
  if (!inode || entry.inode == kRootInode || (folder && !led_here) || second)
    odd_names_.push_back({parent, std::string(name), entry.inode, entry.type});
  if (!inode) return;
  if (folder && led_here && entry.inode != kRootInode) inode->set(CountedInode::kNamedByParent);
  ++inode->names;
  inode->places += mixed({parent, entry.cookie}, inode->type);
  if (inode->type == entry.type) return;
  findings_.add({.what = "entry-type",
                 .text = "the name has a different file type than its inode",
                 .inode = parent,
                 .name = std::string(name),
                 .repair = RepairMetadata{.kind = Kind::kName, .inode = parent, .name = std::string(name)},
                 .remedy = "corrects the type of the name"});
}

void TreeCheck::count_listing(std::string_view key, std::string_view value) {
  CookieRecord place;
  if (!findings_.read(key, value, place)) return;
  if (CountedInode* directory = directory_of(key))
    directory->listing -= sum_of_entry(keys::second_id(key), place.inode, place.type, place.name);
}

void TreeCheck::count_xattr(std::string_view key, std::string_view value) {
  const InodeId id{keys::first_id(key)};
  const auto name_bytes = static_cast<uint32_t>(keys::name_of(key).size());
  const auto bytes = name_bytes + static_cast<uint32_t>(value.size());
  if (!objects_.inodes.find(id.value)) {
    if (objects_.removing.contains(id)) return;
    objects_.lost.try_emplace(id);
  }
  CountedXattrs* state = xattrs_.find(id.value);
  if (!state) state = &xattrs_.add(id.value);
  ++state->count;
  state->bytes += bytes;
  state->name_bytes += name_bytes + 1;
}

void TreeCheck::correct_xattrs(InodeId id, InodeRecord& wanted) {
  const CountedXattrs* xattrs = xattrs_.find(id.value);
  wanted.xattr_count = xattrs ? xattrs->count : 0;
  wanted.xattr_bytes = xattrs ? xattrs->bytes : 0;
  wanted.xattr_name_bytes = xattrs ? xattrs->name_bytes : 0;
}

void TreeCheck::conclude() {
  report_odd_names();
  report_lost_inodes();
  find_circles();
  if (!objects_.has_name_index) return;
  objects_.inodes.for_each([this](const CountedInode& inode) { any_misplaced_ = any_misplaced_ || inode.places != 0; });
}

void TreeCheck::report_odd_names() {
  for (const Name& odd : odd_names_) {
    Finding finding{.inode = odd.directory, .name = odd.name};
    const RepairMetadata drop{.kind = Kind::kDropName, .inode = odd.directory, .name = odd.name};
    CountedInode* inode = objects_.inodes.find(odd.inode.value);
    if (!inode) {
      auto lost = objects_.lost.find(odd.inode);
      if (lost != objects_.lost.end() && lost->second.has_content()) continue;  // the inode will be restored
      finding.what = "dangling-name";
      finding.text = "the name refers to inode " + to_string(odd.inode) + ", which does not exist";
      finding.repair = drop;
      finding.remedy = "removes the name";
    } else if (!inode->is(CountedInode::kNamedByParent) && odd.inode != kRootInode) {
      // The directory that ".." refers to has no name for this one. So the directory with a name for it is its parent;
      // judge_inode() reports the difference.
      inode->parent = odd.directory.value;
      inode->set(CountedInode::kNamedByParent);
      continue;
    } else {
      finding.what = "second-name";
      finding.text =
          "directory " + to_string(odd.inode) + " has another name, in the directory that its \"..\" refers to";
      if (inode->parent != odd.directory.value) {
        finding.repair = drop;
        finding.remedy = "removes this name";
      }
    }
    findings_.add(std::move(finding));
  }
}

void TreeCheck::report_lost_inodes() {
  std::map<InodeId, std::vector<const Name*>> names;
  for (const Name& odd : odd_names_)
    names[odd.inode].push_back(&odd);
  for (const auto& [id, lost] : objects_.lost) {
    Finding finding{.what = "inode-missing"};
    const std::vector<const Name*>& leading = names[id];
    if (!leading.empty()) {
      finding.inode = leading.front()->directory;
      finding.name = leading.front()->name;
    }
    const std::string inode = "inode " + to_string(id);
    if (!lost.has_content()) {
      finding.text = inode + " does not exist, but has extended attributes";
      finding.repair = RepairMetadata{.kind = Kind::kRemains, .inode = id};
      finding.remedy = "removes them";
      findings_.add(std::move(finding));
      continue;
    }
    InodeRecord wanted;
    Attributes& a = wanted.attributes;
    const bool directory = lost.entries > 0;
    a.type = directory ? FileType::kDirectory : FileType::kRegular;
    a.mode = directory ? 0700 : 0600;
    a.nlink = directory ? 2 + lost.folders : std::max<uint32_t>(1, static_cast<uint32_t>(leading.size()));
    a.size = directory ? lost.entries : lost.data_end;
    a.change = a.data_change = 1;
    a.allocated_bytes = lost.allocated;
    wanted.next_cookie = lost.next_cookie;
    wanted.chunk_count = lost.refs;
    correct_xattrs(id, wanted);
    finding.text =
        "the record of " + inode + " is missing, but its content remains: " +
        (directory ? std::to_string(lost.entries) + " names" : std::to_string(lost.refs) + " chunks of data");
    finding.repair = RepairMetadata{.kind = Kind::kLostInode,
                                    .inode = id,
                                    .number = finding.inode.value,
                                    .name = finding.name,
                                    .wanted = encode(wanted)};
    finding.remedy = leading.empty() ? "restores it with a name in /lost+found, accessible only to root"
                                     : "restores it under its name, accessible only to root";
    findings_.add(std::move(finding));
  }
}

// Follows each directory up to the root, or to one that was followed before. Marks one directory in each cycle.
void TreeCheck::find_circles() {
  objects_.inodes.for_each([this](CountedInode& start) {
    if (start.type != FileType::kDirectory || start.is(CountedInode::kReached)) return;
    std::vector<CountedInode*> way;
    CountedInode* at = &start;
    while (at && !at->is(CountedInode::kReached) && !at->is(CountedInode::kWalking)) {
      at->set(CountedInode::kWalking);
      way.push_back(at);
      const bool top = at->id == kRootInode.value || !at->is(CountedInode::kNamedByParent);
      at = top ? nullptr : objects_.inodes.find(at->parent);
      if (at && at->type != FileType::kDirectory) at = nullptr;
    }
    if (at && !at->is(CountedInode::kReached)) {
      auto lowest = std::ranges::min_element(std::ranges::find(way, at), way.end(), {}, &CountedInode::id);
      (*lowest)->set(CountedInode::kInCircle);
    }
    for (CountedInode* passed : way)
      passed->set(CountedInode::kReached);
  });
}

// ---------------------------------------------------------------- third pass

// The record as it should be.
InodeRecord TreeCheck::wanted(CountedInode& state, const InodeRecord& record) {
  InodeRecord wanted = record;
  Attributes& a = wanted.attributes;
  correct_xattrs(InodeId{state.id}, wanted);
  if (state.names > 0) wanted.trash_due_ms = 0;
  if (a.type == FileType::kDirectory) {
    const bool removed = state.is(CountedInode::kTrashed) && state.names == 0;
    // An unfilled directory already counts the entries that it will get.
    const bool unfilled = state.is(CountedInode::kUnfilled);
    a.nlink = removed ? 0 : std::max(2 + state.folders, unfilled ? a.nlink : 0);
    a.size = std::max<uint64_t>(state.entries, unfilled ? a.size : 0);
    wanted.parent = a.inode == kRootInode ? kRootInode : InodeId{state.parent};
    return wanted;
  }
  a.nlink = state.names;
  if (a.type != FileType::kRegular) return wanted;
  const size_t loose = chunks_.loose_chunks(a.inode);
  if (loose > 0 && record.chunk_count == state.entries + loose) {
    state.set(CountedInode::kLoose);  // its counts are correct when these are back
  } else {
    wanted.chunk_count = state.entries;
    a.allocated_bytes = state.allocated + record.reserved_bytes;
  }
  // No chunk may be entirely past the end of the file. But after a large truncate, such chunks are removed gradually.
  const bool beyond = state.data_end > 0 && (state.data_end - 1) / kChunkSizeBytes * kChunkSizeBytes >= a.size;
  if (beyond && record.cuts.empty()) a.size = state.data_end;
  return wanted;
}

// Corrects `parent` and `names` (master/namespace/trees/name_places.h). Returns true if they were only incomplete.
bool TreeCheck::correct_places(InodeRecord& wanted) {
  auto found = misplaced_.find(wanted.attributes.inode);
  if (found == misplaced_.end()) return false;
  std::vector<NamePlace>& places = found->second;
  if (wanted.attributes.type == FileType::kDirectory) {
    std::erase_if(places, [&](const NamePlace& place) { return place.directory != wanted.parent; });
    if (places.size() == 1) wanted.names = places;  // otherwise its second name is reported
    return false;
  }
  const bool incomplete = has_only_real_places(wanted, places);
  if (incomplete && wanted.names.size() == kNamePlacesMax) return false;
  wanted.parent = places.front().directory;
  places.resize(places.size() == 1 ? 0 : std::min(places.size(), kNamePlacesMax));
  wanted.names = places;
  return incomplete;
}

void TreeCheck::judge_inode(std::string_view key, std::string_view value) {
  InodeRecord record;
  const InodeId id{keys::first_id(key)};
  CountedInode* state = objects_.inodes.find(id.value);
  if (!state || !findings_.read(key, value, record)) return;
  record.attributes.inode = id;
  if (is_kept_dump(id)) return;
  CounterRecord& counted = report_.counted;
  ++counted.inodes;
  counted.allocated_bytes += record.attributes.allocated_bytes;
  counted.reserved_bytes += record.reserved_bytes;
  counted.next_inode = std::max(counted.next_inode, id.value + 1);
  auto promised = objects_.promised.upper_bound(id.value);
  if (promised != objects_.promised.begin() && id.value < (--promised)->second.end) {
    findings_.add({.what = "numbers",
                   .text = "session " + to_string(promised->second.session) +
                           " may still create another file with this inode number: unmount it",
                   .inode = id});
  }

  const bool orphan = state->is(CountedInode::kOrphan);
  const bool unnamed = state->names == 0 && !orphan && !state->is(CountedInode::kTrashed) && id != kRootInode;
  if (unnamed || state->is(CountedInode::kInCircle)) {
    findings_.add({.what = unnamed ? "unnamed" : "circle",
                   .text = unnamed ? "no name refers to inode " + to_string(id)
                                   : "directory " + to_string(id) + " is inside itself",
                   .inode = unnamed ? InodeId{} : id,
                   .repair = RepairMetadata{.kind = Kind::kUnnamed, .inode = id, .seen = std::string(value)},
                   .remedy = "gives it a name in /lost+found"});
    return;
  }

  if (record.attributes.type == FileType::kDirectory && !state->is(CountedInode::kTrashed)) ++report_.directories;
  InodeRecord wanted = this->wanted(*state, record);
  const bool counts_match = wanted == record;
  const bool incomplete = correct_places(wanted);
  if (wanted != record) {
    const bool links = wanted.attributes.nlink != record.attributes.nlink;
    findings_.add(
        {.weight = counts_match && incomplete ? Finding::Weight::kNote : Finding::Weight::kError,
         .what = links          ? "link-count"
                 : counts_match ? "name-places"
                                : "inode-counts",
         .text = differences(record, wanted),
         .inode = id,
         .repair =
             RepairMetadata{.kind = Kind::kInode, .inode = id, .seen = std::string(value), .wanted = encode(wanted)},
         .remedy = "corrects its record"});
  }
  if (orphan && state->names > 0) {
    findings_.add({.what = "orphan",
                   .text = "it has a name, but is listed among the unlinked files",
                   .inode = id,
                   .repair = RepairMetadata{.kind = Kind::kOrphan, .inode = id},
                   .remedy = "removes it from that list"});
  }
  if (!record.cuts.empty() && !objects_.cutting.contains(id)) {
    findings_.add({.what = "cut",
                   .text = "truncated data would never be deleted",
                   .inode = id,
                   .repair = RepairMetadata{.kind = Kind::kCuts, .inode = id, .seen = std::string(value)},
                   .remedy = "deletes it"});
  }
}

void TreeCheck::judge_name(std::string_view key, std::string_view value) {
  const CountedInode* directory = directory_of(key);
  DentryRecord entry;
  if (!directory || (directory->listing == 0 && !any_misplaced_) || !findings_.read(key, value, entry)) return;
  const InodeId id{directory->id};
  const CountedInode* inode = any_misplaced_ ? objects_.inodes.find(entry.inode.value) : nullptr;
  if (inode && inode->places != 0) misplaced_[entry.inode].push_back({id, entry.cookie});
  if (directory->listing == 0) return;
  const std::string name(keys::name_of(key));
  auto [place, is_free] = places_.try_emplace({id, entry.cookie}, Name{id, name, entry.inode, entry.type});
  if (is_free) return;
  findings_.add({.what = "listing",
                 .text = "the name has the same position in directory listings as '" + place->second.name + "'",
                 .inode = id,
                 .name = name,
                 .repair = RepairMetadata{.kind = Kind::kName, .inode = id, .name = name},
                 .remedy = "gives it a position of its own"});
}

void TreeCheck::judge_listing(std::string_view key, std::string_view value) {
  const CountedInode* directory = directory_of(key);
  CookieRecord listed;
  if (!directory || directory->listing == 0 || !findings_.read(key, value, listed)) return;
  const InodeId id{directory->id};
  const uint64_t cookie = keys::second_id(key);
  auto place = places_.find({id, cookie});
  if (place == places_.end()) {
    findings_.add({.what = "listing",
                   .text = "directory listings show the name '" + listed.name + "', which does not exist",
                   .inode = id,
                   .repair = RepairMetadata{.kind = Kind::kListing, .inode = id, .number = cookie},
                   .remedy = "removes it from the listings"});
    return;
  }
  const Name& name = place->second;
  const bool same = name.name == listed.name && name.inode == listed.inode && name.type == listed.type;
  if (same) places_.erase(place);  // finish() reports those that remain
}

void TreeCheck::finish() {
  for (const auto& [place, name] : places_) {
    findings_.add({.what = "listing",
                   .text = "directory listings do not show the name correctly",
                   .inode = name.directory,
                   .name = name.name,
                   .repair = RepairMetadata{.kind = Kind::kName, .inode = name.directory, .name = name.name},
                   .remedy = "corrects its entry in the listings"});
  }
}

}  // namespace cairn
