#include "master/check/account_check.h"

#include <algorithm>
#include <string>

#include "master/namespace/trees/accounts.h"
#include "master/namespace/trees/name_places.h"

namespace cairn {
namespace {

std::string label_of(AccountId id) {
  if (id.kind == AccountKind::kTree) return "the usage of this tree";
  return std::string("the usage of ") + (id.kind == AccountKind::kUser ? "user " : "group ") +
         std::to_string(id.number);
}

}  // namespace

void AccountCheck::count_trash(std::string_view key, std::string_view value) {
  const uint64_t due_ms = keys::first_id(key);
  const InodeId id{keys::second_id(key)};
  if (totals_.trash_entries++ == 0) totals_.trash_from_ms = due_ms;
  if (const TrashedInode* trashed = objects_.trashed.find(id.value); trashed && trashed->due_ms == due_ms) {
    objects_.inodes.find(id.value)->set(CountedInode::kTrashed);
  } else {
    findings_.add({.weight = Finding::Weight::kNote,
                   .what = "trash",
                   .text = "the trash has a useless entry for inode " + to_string(id) + " until its time ends"});
  }
  TrashRecord entry;
  if (!findings_.read(key, value, entry)) return;
  totals_.trash_stored_bytes += entry.stored_bytes;
  for (InodeId tree : entry.trees) {
    auto account = objects_.tables.accounts.find({AccountKind::kTree, tree.value});
    if (account == objects_.tables.accounts.end() || !has_counted(account->second, entry)) continue;
    ++counted_[account->first].trash_files;
    counted_[account->first].trash_bytes += entry.bytes;
  }
}

// Goes up to the first directory whose answer is known, and computes the others on the way back. A cycle ends at the
// empty answer that the way up leaves for each directory.
const std::vector<AccountId>& AccountCheck::trees_above(InodeId directory) {
  std::vector<InodeId> way;
  InodeId at = directory;
  while (trees_.try_emplace(at).second) {
    way.push_back(at);
    const CountedInode* inode = objects_.inodes.find(at.value);
    if (inode && inode->type == FileType::kDirectory) at = InodeId{inode->parent};
  }
  std::vector<AccountId> trees = way.empty() ? std::vector<AccountId>() : trees_[at];
  for (auto below = way.rbegin(); below != way.rend(); ++below) {
    if (const AccountId id{AccountKind::kTree, below->value}; objects_.tables.accounts.contains(id))
      trees.push_back(id);
    trees_[*below] = trees;
  }
  return trees_[directory];
}

void AccountCheck::count_inode(std::string_view key, std::string_view value) {
  InodeRecord inode;
  if (objects_.tables.accounts.empty() || !findings_.read(key, value, inode)) return;
  Attributes& a = inode.attributes;
  a.inode = InodeId{keys::first_id(key)};
  std::vector<AccountId> accounts{
      {AccountKind::kTree, a.inode.value}, {AccountKind::kUser, a.uid}, {AccountKind::kGroup, a.gid}};
  for (InodeId directory : parents_of(inode).directories) {
    const std::vector<AccountId>& trees = trees_above(directory);
    accounts.insert(accounts.end(), trees.begin(), trees.end());
  }
  for (InodeId tree : inode.nameless ? inode.nameless->trees : std::vector<InodeId>()) {
    auto account = objects_.tables.accounts.find({AccountKind::kTree, tree.value});
    if (account != objects_.tables.accounts.end() && inode.nameless->counts_for(account->second))
      accounts.push_back(account->first);
  }
  std::ranges::sort(accounts);
  accounts.erase(std::ranges::unique(accounts).begin(), accounts.end());
  for (AccountId id : accounts) {
    auto account = objects_.tables.accounts.find(id);
    if (account == objects_.tables.accounts.end()) continue;
    if (a.inode.value < account->second.counted_below) add_usage(counted_[id].usage, usage_of(inode), 1);
    if (a.inode.value < account->second.held_below.value_or(0)) counted_[id].held_bytes += held_bytes_of(inode);
  }
}

void AccountCheck::judge(AccountId id, const AccountRecord& account) {
  const InodeId directory{id.kind == AccountKind::kTree ? id.number : 0};
  const CountedInode* inode = objects_.inodes.find(directory.value);
  if (directory && (!inode || inode->type != FileType::kDirectory || inode->is(CountedInode::kTrashed))) {
    findings_.add(
        {.what = "account", .text = "directory " + to_string(directory) + " does not exist, but has an account"});
    return;
  }
  const Counted& counted = counted_[id];
  std::string text;
  compare(text, "files", account.usage.files, counted.usage.files);
  compare(text, "directories", account.usage.directories, counted.usage.directories);
  compare(text, "bytes", account.usage.bytes, counted.usage.bytes);
  compare(text, "bytes with copies", account.usage.stored_bytes, counted.usage.stored_bytes);
  compare(text, "held bytes", account.held_bytes, counted.held_bytes);
  compare(text, "files in the trash", account.trash_files, counted.trash_files);
  compare(text, "bytes in the trash", account.trash_bytes, counted.trash_bytes);
  if (text.empty()) return;
  findings_.add(
      {.what = "usage",
       .text = label_of(id) + ": " + text + ". To count it again, remove its quota or accounting and set it again",
       .inode = directory});
}

void AccountCheck::finish() {
  for (const auto& [id, account] : objects_.tables.accounts) {
    totals_.counting += account.is_counting();
    if (account.limits.any()) ++(id.kind == AccountKind::kTree ? totals_.limited_trees : totals_.limited_owners);
    judge(id, account);
  }
}

}  // namespace cairn
