// Turns lists of changes on and off, and describes them (docs/watch.md). Blocking.
#pragma once

#include <cstdint>
#include <string_view>

#include "fs/admin/trees/mounted_directory.h"

namespace cairn {

// As people type them. Errors are kInvalid, with a message for the user.
Result<uint64_t> parse_list_keep_ms(std::string_view text);
Result<uint64_t> parse_list_max_bytes(std::string_view text);

// A value of 0 stays as it is, or gets the default.
Result<void> turn_changes_on(const MountedDirectory& directory, uint64_t keep_ms, uint64_t max_bytes);
// kNotFound unless the directory itself has a list.
Result<void> turn_changes_off(const MountedDirectory& directory);
// The lists that record the directory, the innermost first. With `below`: those of the directory and below it, by path.
Result<ChangeListsReply> change_lists_of(const MountedDirectory& directory, bool below);

}  // namespace cairn
