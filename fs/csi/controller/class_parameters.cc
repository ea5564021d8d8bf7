#include "fs/csi/controller/class_parameters.h"

#include <fmt/core.h>

#include "common/base/quantity.h"
#include "fs/admin/rates/rates.h"
#include "fs/csi/layout.h"

namespace cairn::csi_driver {
namespace {

Result<void> take_parameter(ClassParameters& parsed, const std::string& key, const std::string& value) {
  if (key == "csi.storage.k8s.io/pvc/namespace") {
    parsed.tenant = plain_name(value);
  } else if (key == "goal") {
    Result<FileGoal> goal = parse_goal(value);
    if (!goal)
      return refuse_text(value, fmt::format("is not a goal: use 1 to {} copies, as in 3 or 3@flash, or 4+2", kMaxGoal));
    if (!goal->cold) goal->cold = ColdGoal();  // otherwise the clone of a coded volume would stay coded
    parsed.goal = std::move(*goal);
  } else if (key == "maxFiles") {
    const Result<uint64_t> files = parse_typed_count(value);
    if (!files) return files.error();
    parsed.files = *files;
  } else if (key == "trashTime") {
    const Result<uint64_t> time_ms = parse_typed_duration_ms(value);
    if (!time_ms) return time_ms.error();
    parsed.trash_ms = *time_ms;
  } else if (key == "bytesPerSecond") {
    const Result<uint64_t> bytes = parse_bytes_per_second(value);
    if (!bytes) return bytes.error();
    parsed.rate.bytes_per_second = *bytes;
  } else if (key == "changesPerSecond") {
    const Result<uint64_t> changes = parse_changes_per_second(value);
    if (!changes) return changes.error();
    parsed.rate.changes_per_second = *changes;
  } else if (key == "changes") {
    const Result<uint64_t> time_ms = parse_typed_duration_ms(value);
    if (!time_ms) return time_ms.error();
    parsed.changes_ms = *time_ms;
  } else if (key == "hard") {
    if (value != "true" && value != "false") return refuse_text(value, "is neither true nor false");
    parsed.hard = value == "true";
  } else if (!is_added_by_kubernetes(key)) {
    return Error(ErrorCode::kInvalid,
                 "unknown; use goal, maxFiles, trashTime, bytesPerSecond, changesPerSecond, changes or hard");
  }
  return {};
}

}  // namespace

bool is_added_by_kubernetes(const std::string& key) {
  return key.starts_with("csi.storage.k8s.io/");
}

Result<ClassParameters> parse_class_parameters(const Parameters& parameters) {
  ClassParameters parsed;
  for (const auto& [key, value] : parameters) {
    if (Result<void> taken = take_parameter(parsed, key, value); !taken)
      return taken.error().in("the class's parameter '" + key + "'");
  }
  return parsed;
}

}  // namespace cairn::csi_driver
