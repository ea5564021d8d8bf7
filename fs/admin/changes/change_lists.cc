#include "fs/admin/changes/change_lists.h"

#include <algorithm>
#include <iterator>

#include "common/base/quantity.h"
#include "common/namespace/change_list_limits.h"

namespace cairn {

Result<uint64_t> parse_list_keep_ms(std::string_view text) {
  Result<uint64_t> time_ms = parse_typed_duration_ms(text);
  if (!time_ms || *time_ms >= kChangesKeptMinMs) return time_ms;
  return refuse_text(text, "is less than 1 s: 'cairn changes off' ends a list");
}

Result<uint64_t> parse_list_max_bytes(std::string_view text) {
  Result<uint64_t> bytes = parse_typed_bytes(text);
  if (!bytes || *bytes >= kChangeListMinBytes) return bytes;
  return refuse_text(text, "is less than 1 MiB: use a size with a unit, as in 32MiB");
}

Result<void> turn_changes_on(const MountedDirectory& directory, uint64_t keep_ms, uint64_t max_bytes) {
  return directory.apply(SetChangeListOp{.on = true, .keep_ms = keep_ms, .max_bytes = max_bytes});
}

Result<void> turn_changes_off(const MountedDirectory& directory) {
  return directory.apply(SetChangeListOp{.on = false});
}

Result<ChangeListsReply> change_lists_of(const MountedDirectory& directory, bool below) {
  Result<ChangeListsReply> all = directory.change_lists({.below = below});
  while (all && all->next != 0) {
    Result<ChangeListsReply> page = directory.change_lists({.below = below, .after = all->next});
    if (!page) return page;
    std::ranges::move(page->lists, std::back_inserter(all->lists));
    all->next = page->next;
  }
  if (all && below) std::ranges::sort(all->lists, {}, &ChangeListInfo::path);
  return all;
}

}  // namespace cairn
