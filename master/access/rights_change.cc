#include "master/access/rights_change.h"

#include <algorithm>
#include <set>
#include <unordered_map>
#include <utility>

#include "master/access/judge.h"

namespace cairn {

namespace {
constexpr size_t kInodesAtOnce = 1000;  // on the loop, if the records are in memory

struct RuleChange {
  const ExportRule* was = nullptr;
  const ExportRule* is = nullptr;
};

// The rules that apply to a directory. They belong to the ClientAccess objects.
Result<RuleChange> rules_for(const Machine& machine, ReadMode mode, const ClientAccess& was, const ClientAccess& is,
                             InodeId directory) {
  Result<MaybeInode> old_begin = export_above(machine, mode, was, directory);
  if (!old_begin) return old_begin.error();
  Result<MaybeInode> new_begin = export_above(machine, mode, is, directory);
  if (!new_begin) return new_begin.error();
  return RuleChange{.was = *old_begin ? was.rule_of(**old_begin) : nullptr,
                    .is = *new_begin ? is.rule_of(**new_begin) : nullptr};
}

Result<bool> differs(const Machine& machine, ReadMode mode, const ClientAccess& was, const ClientAccess& is,
                     InodeId directory) {
  Result<RuleChange> rules = rules_for(machine, mode, was, is, directory);
  if (!rules) return rules.error();
  if (!same_rights(rules->was, rules->is)) return true;
  if (rules->was) return false;
  // Above the exports, the client sees only what leads to them.
  Result<std::set<InodeId>> old_ways = ways_down(machine, mode, was, directory);
  if (!old_ways) return old_ways.error();
  Result<std::set<InodeId>> new_ways = ways_down(machine, mode, is, directory);
  if (!new_ways) return new_ways.error();
  return *old_ways != *new_ways;
}

// One page of concerned(). Includes files that may have names elsewhere, because their rights are determined only when
// they are used.
Result<std::vector<InodeId>> concerned_of(const Machine& machine, ReadMode mode, const ClientAccess& was,
                                          const ClientAccess& is, const std::vector<InodeId>& held) {
  std::vector<InodeId> found;
  std::unordered_map<InodeId, bool> known;  // by directory
  for (InodeId inode : held) {
    Result<InodeRecord> record = machine.inode(inode, mode);
    if (!record && !record.failed_with(ErrorCode::kStale)) return record.error();
    if (!record) continue;
    const bool is_directory = record->attributes.type == FileType::kDirectory;
    const InodeId directory = is_directory ? inode : record->parent;
    const bool placed = is_directory || (directory && record->attributes.nlink == 1);
    auto entry = known.find(directory);
    if (placed && entry == known.end()) {
      Result<bool> other = differs(machine, mode, was, is, directory);
      if (!other) return other.error();
      entry = known.emplace(directory, *other).first;
    }
    if (!placed || entry->second) found.push_back(inode);
  }
  return found;
}

std::shared_ptr<const ClientAccess> access_by(const std::shared_ptr<const ExportRules>& rules,
                                              const ClientName& client) {
  return std::make_shared<const ClientAccess>(rules ? *rules : ExportRules{open_to_all()}, client);
}
}  // namespace

RightsChange::RightsChange(MasterCore& core, const ClientName& client, const std::shared_ptr<const ExportRules>& before,
                           const std::shared_ptr<const ExportRules>& after)
    : core_(core), was_(access_by(before, client)), is_(access_by(after, client)) {}

Task<bool> RightsChange::takes_away() const {
  auto look = [was = was_, is = is_](Machine& machine, ReadMode mode) -> Result<bool> {
    std::set<InodeId> places;
    for (const auto& access : {was, is}) {
      for (const auto& [directory, rule] : access->rules())
        places.insert(directory);
    }
    for (InodeId place : places) {
      Result<RuleChange> rules = rules_for(machine, mode, *was, *is, place);
      if (!rules) return rules.error();
      if (is_narrower(rules->was, rules->is)) return true;
    }
    return false;
  };
  Result<bool> less = co_await core_.read(std::move(look));
  co_return !less || *less;
}

Task<std::vector<InodeId>> RightsChange::concerned(std::vector<InodeId> held) const {
  std::vector<InodeId> found;
  for (size_t begin = 0; begin < held.size(); begin += kInodesAtOnce) {
    const size_t end = std::min(begin + kInodesAtOnce, held.size());
    std::vector<InodeId> some(held.begin() + static_cast<ptrdiff_t>(begin), held.begin() + static_cast<ptrdiff_t>(end));
    auto look = [was = was_, is = is_, some](Machine& machine, ReadMode mode) {
      return concerned_of(machine, mode, *was, *is, some);
    };
    Result<std::vector<InodeId>> page = co_await core_.read(std::move(look));
    if (!page) page = std::move(some);  // assume that all are affected
    found.insert(found.end(), page->begin(), page->end());
  }
  co_return found;
}

}  // namespace cairn
