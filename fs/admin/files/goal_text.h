// Goals as people write them: "3", "3@flash", "4+2", "4+2@disk". Pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "common/base/error.h"
#include "common/proto/messages.h"

namespace cairn {

// How cold data is stored.
struct ColdGoal {
  Goal form;          // copies or a code, without a label; not set: like other data
  std::string label;  // of the preferred disks; empty: none
  bool operator==(const ColdGoal&) const = default;
};

// In a change, 0 and nullopt mean that a value stays as it is.
struct FileGoal {
  int copies = 0;
  std::string label;   // of the preferred disks; empty: none
  int min_copies = 0;  // that fsync requires
  std::optional<ColdGoal> cold;
  bool now = false;  // the present chunks count as cold at once
};

// A code sets only the cold goal. kInvalid, with a message that shows the valid forms.
Result<FileGoal> parse_goal(std::string_view text);
// Also takes "none".
Result<ColdGoal> parse_cold_goal(std::string_view text);

std::string to_string(const ColdGoal& goal);
// "goal 3@flash, at least 2, 4+2@disk when cold".
std::string describe_goal(const FileGoal& goal);
FileGoal goal_of(const InfoReply& info);
// If the file at `path` has no cold goal although its directory has one: a line that explains this, and names the
// remedy. Otherwise empty.
std::string describe_missing_cold_goal(const FileGoal& file, const FileGoal& directory, std::string_view path);

}  // namespace cairn
