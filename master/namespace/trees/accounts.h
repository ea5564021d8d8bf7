// Accounts: the usage of trees, users and groups, and their limits (docs/decisions/021-quotas.md).
//
// An inode with a name counts once for its owner, its group, and each tree that has one of its names. A tree includes
// its top directory. Transaction::put_inode() keeps the sums up to date, so the operations need not know about them.
//
// Held bytes count against the limits, but are not usage: reservations past the end of a file, and the growth of an
// open file since it lost its last name.
//
// Mounts make changes without asking, within their escrow. Usage, held bytes and escrow together stay within the limit.
#pragma once

#include <vector>

#include "master/namespace/records.h"
#include "master/namespace/transaction.h"

namespace cairn {

// The directories with an account that contain this one, or are this one; ascending.
std::vector<InodeId> trees_above(const RecordReader& records, InodeId directory);
// The existing accounts for which the inode counts, ascending.
std::vector<AccountId> accounts_of(const RecordReader& records, const InodeRecord& inode);
Usage usage_of(const InodeRecord& inode);
uint64_t held_bytes_of(const InodeRecord& inode);
// The end of the file's reservations if that is past its last block, otherwise 0.
uint64_t reserved_to(const InodeRecord& inode);
Amount amount_of(const Usage& usage);
// The amount that counts against the limits: usage and held bytes.
Amount taken_of(const AccountRecord& account);
// The hard limit, or the soft one after its grace time. 0: none.
uint64_t present_limit(const RecordReader& records, const AccountRecord& account, uint64_t Amount::* part);
// Whether the account exists, and has limits that do not rest in a mirror (mirror_quotas.h).
bool has_acting_limits(const RecordReader& records, AccountId id);
// `sign`: 1 or -1. Sums are modulo 2^64.
void add_usage(Usage& sum, const Usage& usage, int sign);
// Whether AccountRecord::trash_files of one of TrashRecord::trees includes the entry.
bool has_counted(const AccountRecord& account, const TrashRecord& entry);

// Call this when an inode is created (no `before`), changed, or erased (no `after`).
void count_change(Transaction& tx, const InodeRecord* before, const InodeRecord* after);
// Whether a directory may move from one directory to the other: it must not enter or leave a tree with acting limits.
bool may_move_directory(const Transaction& tx, InodeId from, InodeId to);
// Like Transaction::put_inode(), for an inode that has moved out of `from`. Also moves the usage below a directory.
void put_moved_inode(Transaction& tx, const InodeRecord& inode, InodeId from);
// Call this before an open file without a name is written for the first time. Sets InodeRecord::nameless.
void limit_nameless(const Transaction& tx, InodeRecord& inode);
// Starts to count the held bytes of accounts from before UpgradeTrees. Their limits stay in force meanwhile.
void begin_counting_held(Transaction& tx);
// Continues to count new accounts, with up to `budget` inodes.
void count_accounts(Transaction& tx, uint32_t budget);
// Counts an account that was just opened, if its tree has at most about `budget` entries. Only after UpgradeTrees.
void count_small_tree(Transaction& tx, const InodeRecord& directory, uint64_t budget);
// Starts or ends the grace times, according to usage and limits.
void watch_soft_limits(const Transaction& tx, AccountRecord& account);
void erase_account(Transaction& tx, AccountId id);

// How an operation pays for what it has added (Transaction::growth).
enum class Payment : uint8_t {
  kEscrow,    // the mount has already answered its program: takes the session's escrow, and never fails
  kFree,      // must fit beside all escrow
  kOldMount,  // must fit; escrow and held bytes are ignored, because a refusal loses written data
};
// kQuota if a limit is exceeded, or escrow_in_the_way() if it would not be without escrow.
Result<void> pay(Transaction& tx, SessionId session, Payment payment);
// Likewise for an amount that is about to be added to one account.
Result<void> check_limits(const Transaction& tx, AccountId id, Amount more, bool beside_escrow);
// Likewise beside all escrow, but outside of a transaction. The account may not exist.
Result<void> check_stored_limits(const RecordReader& records, AccountId id, Amount more);
// Whether the session's escrow counts: it has not ended, or the recovery of its chunks may soon make files longer.
bool keeps_escrow(const Transaction& tx, SessionId session);
// The escrow of all such sessions.
Amount escrow_of(const Transaction& tx, const AccountRecord& account);

}  // namespace cairn
