// AccountCheck compares the trash with its inodes, and the accounts with a full count
// (master/namespace/trees/accounts.h). Internal to master/check.
#pragma once

#include <map>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "master/check/counted_objects.h"
#include "master/check/findings.h"

namespace cairn {

class AccountCheck {
 public:
  AccountCheck(CountedObjects& objects, Findings& findings, TreeCounters& totals)
      : objects_(objects), findings_(findings), totals_(totals) {}

  // Second pass.
  void count_trash(std::string_view key, std::string_view value);

  // Third pass, then finish().
  void count_inode(std::string_view key, std::string_view value);
  void finish();

 private:
  struct Counted {
    Usage usage;
    uint64_t trash_files = 0, trash_bytes = 0, held_bytes = 0;
  };

  const std::vector<AccountId>& trees_above(InodeId directory);
  void judge(AccountId id, const AccountRecord& account);

  CountedObjects& objects_;
  Findings& findings_;
  TreeCounters& totals_;
  std::map<AccountId, Counted> counted_;
  std::unordered_map<InodeId, std::vector<AccountId>> trees_;  // answers of trees_above()
};

}  // namespace cairn
