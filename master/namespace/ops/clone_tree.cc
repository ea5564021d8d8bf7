// Clones of trees. A clone begins as one directory with a FillRecord. The leader has its entries copied from a snapshot
// before anything uses them, or in the background. Subdirectories get FillRecords, and files share their chunks.
//
// The copies count as if they had existed from the start: they get the stamp of the clone, so that snapshots that were
// made meanwhile show them, and filling a directory does not change its attributes.
//
// A directory is filled in two steps. The first copies its entries. The second makes the first step in all directories
// in which its files have further names. So no mount sees a file before it has all its hard links.
#include <algorithm>
#include <unordered_set>
#include <utility>
#include <vector>

#include "common/base/units.h"
#include "master/namespace/chunk_table.h"
#include "master/namespace/mirror/mirror_states.h"
#include "master/namespace/ops/ops.h"
#include "master/namespace/tree.h"
#include "master/namespace/trees/accounts.h"
#include "master/namespace/trees/history.h"
#include "master/namespace/trees/name_places.h"
#include "master/namespace/trees/snapshot_view.h"

namespace cairn {
namespace {

constexpr uint32_t kFilledAtOnce = 1024;  // entries and chunks of one command
constexpr uint32_t kDirectoryCost = 16;   // of its scans, counted as entries
constexpr uint32_t kReadsPerEntry = 4;    // reading so many directories takes as long as copying one entry
constexpr size_t kLinksAtOnce = 256;      // the first of them may already have to wait for another directory

using FillStep = FillRecord::Step;

// The key under which a directory in the step kCopy is found by its source. It has the live number, so it comes before
// the keys of the clone's files.
std::string uncopied_key(const Transaction& tx, InodeId clone, InodeId source) {
  return keys::clone_link(clone, live_inode(tx, source));
}

void erase_clone_link(Transaction& tx, std::string key) {
  if (!tx.exists(key)) return;  // damaged
  tx.erase(std::move(key));
  --tx.counters().trees.clone_links;
}

void add_unfilled(Transaction& tx, InodeId directory, const FillRecord& fill) {
  TreeCounters& counters = tx.counters().trees;
  if (counters.unfilled++ == 0) counters.fill_from = directory;  // later ones have higher numbers
  ++tx.snapshots.edit(snapshot_slot(fill.source)).unfilled;
  tx.put(keys::fill(directory), encode(fill));
  if (fill.step != FillStep::kCopy) return;
  tx.put(uncopied_key(tx, fill.clone, fill.source), encode(DentryRecord{directory, FileType::kDirectory}));
  ++counters.clone_links;
}

void finish_fill(Transaction& tx, InodeId directory, const FillRecord& fill) {
  tx.erase(keys::fill(directory));
  --tx.counters().trees.unfilled;
  if (!tx.snapshots.find(snapshot_slot(fill.source))) return;  // damaged
  SnapshotRecord& snapshot = tx.snapshots.edit(snapshot_slot(fill.source));
  if (--snapshot.unfilled == 0 && snapshot.name.empty()) (void)delete_snapshot(tx, snapshot.epoch);
}

void copy_refs(Transaction& tx, const InodeRecord& source, InodeRecord& copy) {
  std::vector<std::pair<uint64_t, ChunkRef>> refs;
  tx.each_living_ref(source, 0, chunks_in(source.attributes.size), [&](uint64_t index, const ChunkRef& ref) {
    refs.emplace_back(index, ref);
    return true;
  });
  for (auto& [index, ref] : refs) {
    ref.epoch = 0;
    ref.since = copy.stamps.since;
    ref.cold_goal = copy.cold_goal;
    reference_chunk(tx, ref);
    tx.put(keys::ref(copy.attributes.inode, index), encode(ref));
    ++copy.chunk_count;
    copy.attributes.allocated_bytes += ref.allocated_bytes;
  }
  tx.counters().allocated_bytes += copy.attributes.allocated_bytes;
}

// Creates an inode like `source`, with one name at `place`. `fill`: that of the directory; its `clone` may be 0.
InodeRecord copy_inode(Transaction& tx, const InodeRecord& source, NamePlace place, const FillRecord& fill) {
  InodeRecord copy = empty_copy(tx, source);
  Attributes& a = copy.attributes;
  copy.stamps = {.since = fill.stamp, .xattrs_since = fill.stamp, .placed = fill.stamp, .was_in = {}};
  a.size = source.attributes.size;
  if (a.type == FileType::kDirectory) {
    a.nlink = source.attributes.nlink;
    copy.next_cookie = source.next_cookie;
    if (a.size > 0)
      add_unfilled(tx, a.inode, {source.attributes.inode, 0, fill.clone ? fill.clone : a.inode, fill.stamp, fill.step});
  }
  gain_name(tx, copy, place);
  copy_refs(tx, source, copy);
  (void)add_block(tx, a.inode);
  count_change(tx, nullptr, &copy);
  tx.put(keys::inode(a.inode), encode(copy));
  return copy;
}

// Gives the copy of a file with hard links another name.
void link_copy(Transaction& tx, const InodeRecord& before, NamePlace place, uint64_t stamp) {
  InodeRecord copy = before;
  ++copy.attributes.nlink;
  ++copy.attributes.change;
  gain_name(tx, copy, place);
  if (copy.stamps.since > stamp) return tx.put_inode(copy);  // it has changed after a later snapshot
  count_change(tx, &before, &copy);
  tx.put(keys::inode(copy.attributes.inode), encode(copy));
}

class Filler {
 public:
  Filler(Transaction& tx, InodeId recalled) : tx_(tx), recalled_(recalled) {}

  bool goes_on() const { return used_ < kFilledAtOnce && !to_recall_ && !tx_.failed(); }
  InodeId to_recall() const { return to_recall_; }

  // Makes some progress, even if the budget runs out on the way.
  void fill(InodeId directory) {
    for (bool waited = true; waited && goes_on();) {
      InodeId first = advance(directory);
      waited = first && tx_.counters().trees.upgraded;
      while (first)
        first = advance(first);
    }
  }

 private:
  using Entries = std::vector<std::pair<uint64_t, CookieRecord>>;

  // Works on the directory, or returns another one that must advance first. That one belongs to an older clone, or is
  // in an earlier step, so the chain ends.
  InodeId advance(InodeId directory) {
    std::optional<FillRecord> fill = tx_.find<FillRecord>(keys::fill(directory));
    if (!fill) return {};
    if (fill->step == FillStep::kLink) return complete_links(directory, *fill);
    const InodeId source = live_inode(tx_, fill->source);
    if (source < directory && tx_.exists(keys::fill(source))) return source;  // the clone of an unfilled clone
    copy_entries(directory, *fill);
    return {};
  }

  size_t left() const { return kFilledAtOnce - std::min(used_, kFilledAtOnce - 1); }

  Entries read_entries(InodeId source, uint64_t first_cookie, size_t most) {
    used_ += kDirectoryCost;
    Entries entries;
    tx_.each_entry(source, first_cookie, [&](uint64_t cookie, CookieRecord entry) {
      entries.emplace_back(cookie, std::move(entry));
      return entries.size() < most;
    });
    return entries;
  }

  void copy_entries(InodeId directory, FillRecord fill) {
    const size_t most = left();
    Entries entries = read_entries(fill.source, fill.cookie, most);
    size_t copied = 0;
    for (auto& [cookie, entry] : entries) {
      if ((copied > 0 && !goes_on()) || !copy_entry({directory, cookie}, std::move(entry), fill)) break;
      fill.cookie = cookie + 1;
      ++copied;
    }
    if (copied == entries.size() && copied < most) {
      if (fill.step == FillStep::kCopy) erase_clone_link(tx_, uncopied_key(tx_, fill.clone, fill.source));
      if (fill.link_cookie == 0) return finish_fill(tx_, directory, fill);
      fill.step = FillStep::kLink;
    }
    tx_.put(keys::fill(directory), encode(fill));
  }

  // Returns a directory whose entries must be copied before this can continue, or 0.
  InodeId complete_links(InodeId directory, FillRecord fill) {
    const size_t most = std::min(left(), kLinksAtOnce);
    const Entries entries = read_entries(fill.source, fill.link_cookie, most);
    InodeId first;
    size_t complete = 0;
    for (const auto& [cookie, entry] : entries) {
      if (complete > 0 && !goes_on()) break;
      ++used_;
      const std::optional<DentryRecord> link = tx_.find<DentryRecord>(keys::clone_link(fill.clone, entry.inode));
      if (link && awaits_names(tx_, link->inode)) {
        first = next_directory_for(fill.clone, entry.inode, link->inode);
        if (first) break;
        erase_clone_link(tx_, linked_copy_key(link->inode));
      }
      fill.link_cookie = cookie + 1;
      ++complete;
    }
    if (complete == entries.size() && complete < most) {
      finish_fill(tx_, directory, fill);
    } else {
      tx_.put(keys::fill(directory), encode(fill));
    }
    return first;
  }

  // A directory in the step kCopy in or below which the copy of a file may get another name. 0: it has all its names.
  InodeId next_directory_for(InodeId clone, InodeId source_id, InodeId copy_id) {
    const std::optional<InodeRecord> source = tx_.inode(source_id), copy = tx_.inode(copy_id);
    if (!source || !copy) return {};  // damaged
    if (awaits_names(tx_, live_inode(tx_, source_id))) return any_uncopied(clone);
    if (copy->attributes.nlink == source->attributes.nlink) return {};
    if (source->names.size() < source->attributes.nlink) return any_uncopied(clone);
    InodeId found;
    std::unordered_set<InodeId> seen;
    const uint64_t slot = snapshot_slot(source_id);
    for (auto name = source->names.begin(); name != source->names.end() && !found; ++name) {
      tx_.each_above(inode_in_slot(tx_, slot, name->directory), [&](InodeId above) {
        if (snapshot_slot(above) != slot || !seen.insert(above).second) return false;
        found = uncopied_at(uncopied_key(tx_, clone, above));
        return !found;
      });
    }
    used_ += static_cast<uint32_t>(seen.size() / kReadsPerEntry);
    return found;
  }

  InodeId any_uncopied(InodeId clone) {
    used_ += kDirectoryCost;
    const std::string prefix = keys::prefix(keys::Kind::kCloneLink, clone.value);
    const std::vector<std::string> first = tx_.keys_from(prefix, prefix, 1);
    return first.empty() ? InodeId() : uncopied_at(first.front());
  }

  InodeId uncopied_at(const std::string& key) const {
    const std::optional<DentryRecord> link = tx_.find<DentryRecord>(key);
    const std::optional<FillRecord> fill = link ? tx_.find<FillRecord>(keys::fill(link->inode)) : std::nullopt;
    return fill && fill->step == FillStep::kCopy ? link->inode : InodeId();
  }

  // False if the leader must first recall a file, because its link count changes. Mounts can know such a file only
  // with kCopyOnly.
  bool copy_entry(NamePlace place, CookieRecord entry, FillRecord& fill) {
    const std::optional<InodeRecord> source = tx_.inode(entry.inode);
    if (!source) return true;  // damaged
    // In an unfilled clone, the link count of the source may still be too low.
    const bool linked = entry.type != FileType::kDirectory &&
                        (source->attributes.nlink > 1 || awaits_names(tx_, live_inode(tx_, entry.inode)));
    const std::string link_key = linked ? keys::clone_link(fill.clone, entry.inode) : std::string();
    const std::optional<DentryRecord> link = linked ? tx_.find<DentryRecord>(link_key) : std::nullopt;
    std::optional<InodeRecord> copy = link && awaits_names(tx_, link->inode) ? tx_.inode(link->inode) : std::nullopt;
    if (copy && copy->attributes.nlink > 0 && copy->attributes.nlink < kMaxLinks) {
      const bool cached = fill.step == FillStep::kCopyOnly && link->inode.value < first_new_;
      if (cached && link->inode != recalled_) to_recall_ = link->inode;
      if (to_recall_) return false;
      link_copy(tx_, *copy, place, fill.stamp);
    } else {
      copy = copy_inode(tx_, *source, place, fill);
      if (linked) {
        tx_.counters().trees.clone_links += link ? 1 : 2;
        tx_.put(link_key, encode(DentryRecord{copy->attributes.inode, entry.type}));
        tx_.put(linked_copy_key(copy->attributes.inode), {});
      }
      used_ += copy->chunk_count + copy->xattr_count;
    }
    ++used_;
    if (linked && fill.step == FillStep::kCopy && fill.link_cookie == 0) fill.link_cookie = place.cookie;
    put_entry(tx_, place.directory, entry.name, {copy->attributes.inode, entry.type, place.cookie, fill.stamp});
    return true;
  }

  Transaction& tx_;
  const InodeId recalled_;
  const uint64_t first_new_ = tx_.counters().next_inode;  // no mount knows inodes from here on
  InodeId to_recall_;
  uint32_t used_ = 0;
};

}  // namespace

Result<void> check_no_limits(const RecordReader& records, const CloneTreeOp& clone) {
  std::vector<AccountId> accounts{{AccountKind::kUser, clone.user.uid}, {AccountKind::kGroup, clone.user.gid}};
  for (InodeId tree : trees_above(records, clone.directory))
    accounts.push_back({AccountKind::kTree, tree.value});
  for (AccountId id : accounts) {
    const AccountRecord* account = records.accounts.find(id);
    if (account && account->limits.any() && !clone.user.admin)
      return Error(ErrorCode::kPermission, "only root may clone a tree where a quota applies: use 'cp -a'");
  }
  return {};
}

Result<MutationReply> apply_op(OpContext& op, const CloneTreeOp& clone) {
  Transaction& tx = op.tx;
  Result<InodeRecord> source = find_directory(tx, clone.source);
  if (!source) return source.error();
  if (in_snapshot(clone.source) && snapshot_slot(clone.source) == 0)
    return Error(ErrorCode::kInvalid, "this is the list of snapshots: name one of them");
  Result<InodeRecord> parent = directory_for_name(tx, clone.user, clone.directory, clone.name);
  if (!parent) return parent.error();
  Result<void> allowed = may_snapshot(tx, clone.user, *source);
  if (allowed) allowed = check_no_limits(tx, clone);
  if (allowed && !in_snapshot(clone.source))
    allowed = check_outside_mirrors(tx, clone.source, "it may be between two states: clone one of its snapshots");
  if (allowed) allowed = check_name_index(tx);
  if (allowed) allowed = check_frozen(tx, clone.sessions_below);
  if (!allowed) return allowed.error();
  if (!in_snapshot(clone.source) && source->attributes.size > 0) {
    Result<uint64_t> epoch = make_snapshot(tx, clone.source, {}, false);
    if (!epoch) return epoch.error();
    source = find_directory(tx, inode_in_slot(tx, *epoch % kSnapshotSlots, clone.source));
    if (!source) return source.error();
  }
  const FillStep step = tx.counters().trees.upgraded ? FillStep::kCopy : FillStep::kCopyOnly;
  const InodeRecord copy = copy_inode(tx, *source, {clone.directory, parent->next_cookie},
                                      {.source = {}, .clone = {}, .stamp = current_stamp(tx), .step = step});
  add_entry(tx, *parent, clone.name, copy.attributes.inode, FileType::kDirectory);
  add_name(parent->attributes, FileType::kDirectory, op.now);
  tx.put_inode(*parent);
  return MutationReply{.attributes = copy.attributes, .parent = parent->attributes};
}

Reply apply_command(Transaction& tx, const FillDirectory& fill) {
  Filler filler(tx, fill.recalled);
  std::vector<InodeId> directories{fill.directory};
  if (!fill.directory) {
    directories.clear();
    TreeCounters& counters = tx.counters().trees;
    const std::string from = keys::fill(counters.fill_from);
    for (const std::string& key : tx.keys_from(keys::prefix(keys::Kind::kFill), from, kFilledAtOnce / kDirectoryCost))
      directories.emplace_back(keys::first_id(key));
    if (directories.empty()) return Error(ErrorCode::kNotFound, "no directory is left to fill");
    counters.fill_from = directories.front();
  }
  for (InodeId directory : directories) {
    if (filler.goes_on()) filler.fill(directory);
  }
  return ReplyBody{MutationReply{.attributes = {.inode = filler.to_recall()}}};
}

}  // namespace cairn
