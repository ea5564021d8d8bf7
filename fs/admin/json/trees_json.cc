#include "fs/admin/json/trees_json.h"

#include <algorithm>
#include <iterator>
#include <optional>
#include <utility>

#include "common/base/quantity.h"
#include "fs/admin/trees/quotas.h"

namespace cairn {

boost::json::object account_json(const AccountInfo& info) {
  const auto optional = [](std::optional<uint64_t> value) { return value ? boost::json::value(*value) : nullptr; };
  boost::json::object out{{"kind", account_kind_name(info.account.kind)},
                          {"id", info.account.number},
                          {"name", info.account.kind == AccountKind::kTree ? info.path : owner_name(info.account)},
                          {"counted", info.counted},
                          {"state", quota_state(info)},
                          {"files", info.usage.files},
                          {"directories", info.usage.directories},
                          {"bytes", info.usage.bytes},
                          {"stored_bytes", info.usage.stored_bytes},
                          {"counting_cold", info.counting_cold},
                          {"held_bytes", info.held_bytes},
                          {"hard_bytes", info.limits.hard.bytes},
                          {"soft_bytes", info.limits.soft.bytes},
                          {"hard_files", info.limits.hard.files},
                          {"soft_files", info.limits.soft.files},
                          {"grace_ms", info.limits.grace_ms},
                          {"bytes_grace_left_ms", optional(info.bytes_grace_ms)},
                          {"files_grace_left_ms", optional(info.files_grace_ms)}};
  if (info.account.kind != AccountKind::kTree) return out;
  out["snapshot_bytes"] = info.snapshot_bytes;
  out["trash_files"] = info.trash_files;
  out["trash_bytes"] = info.trash_bytes;
  return out;
}

boost::json::object accounts_json(const std::vector<AccountInfo>& accounts) {
  boost::json::array all;
  std::ranges::transform(accounts, std::back_inserter(all), account_json);
  return {{"accounts", std::move(all)}};
}

boost::json::value keep_rules_json(const std::vector<KeepRule>& rules) {
  boost::json::array keep;
  for (const KeepRule& rule : rules)
    keep.push_back(boost::json::object{{"for_ms", rule.for_ms}, {"every_ms", rule.every_ms}});
  return keep;
}

boost::json::value schedule_json(const Schedule& schedule) {
  if (schedule.every_ms == 0) return nullptr;
  return boost::json::object{
      {"every_ms", schedule.every_ms}, {"keep", keep_rules_json(schedule.keep)}, {"lock_ms", schedule.lock_ms}};
}

boost::json::object snapshot_json(const SnapshotInfo& snapshot) {
  return {{"name", snapshot.name},
          {"created", utc_text(snapshot.created)},
          {"kept_bytes", snapshot.kept_bytes},
          {"scheduled", snapshot.scheduled},
          {"locked_ms", snapshot.locked_ms}};
}

boost::json::object snapshots_json(const std::string& directory, const TreeInfoReply& info) {
  boost::json::array snapshots;
  std::ranges::transform(info.snapshots, std::back_inserter(snapshots), snapshot_json);
  return {{"path", directory},     {"snapshots", std::move(snapshots)},      {"schedule", schedule_json(info.schedule)},
          {"resting", info.rests}, {"owners_allowed", info.owner_snapshots}, {"unfilled_directories", info.unfilled}};
}

boost::json::object trash_json(const TrashSelection& selection) {
  boost::json::array entries;
  for (const TrashEntry& entry : selection.chosen) {
    const bool known = entry.removed_by != kUnknownUser;
    entries.push_back(boost::json::object{{"id", entry.inode.value},
                                          {"path", entry.path},
                                          {"directory", entry.directory},
                                          {"hard_link", entry.file != InodeId()},
                                          {"owner", entry.owner},
                                          {"size_bytes", entry.size},
                                          {"removed", utc_text(entry.removed)},
                                          {"removed_by", known ? boost::json::value(entry.removed_by) : nullptr},
                                          {"left_ms", entry.left_ms}});
  }
  return {{"path", selection.base_path.string()},
          {"entries", std::move(entries)},
          {"all_users", selection.sight.all_users},
          {"hidden_files", selection.sight.hidden_files}};
}

}  // namespace cairn
