#include "fs/csi/controller/class_parameters.h"

#include <fmt/core.h>

#include "common/base/quantity.h"
#include "fs/csi/layout.h"

namespace cairn::csi_driver {
namespace {

Result<void> take_parameter(ClassParameters& parsed, const std::string& key, const std::string& value) {
  if (key == "csi.storage.k8s.io/pvc/namespace") {
    parsed.tenant = plain_name(value);
  } else if (key == "goal") {
    const size_t at = value.find('@');
    const int copies = parse_decimal<int>(std::string_view(value).substr(0, at)).value_or(0);
    if (copies < 1 || copies > kMaxGoal || value.ends_with('@'))
      return refuse_text(value, fmt::format("is not a goal: use 1 to {} copies, as in 3 or 3@flash", kMaxGoal));
    parsed.goal = {.copies = copies, .label = at == std::string::npos ? "" : value.substr(at + 1)};
  } else if (key == "maxFiles") {
    const Result<uint64_t> files = parse_typed_count(value);
    if (!files) return files.error();
    parsed.files = *files;
  } else if (key == "trashTime") {
    const Result<uint64_t> time_ms = parse_typed_duration_ms(value);
    if (!time_ms) return time_ms.error();
    parsed.trash_ms = *time_ms;
  } else if (!is_added_by_kubernetes(key)) {
    return Error(ErrorCode::kInvalid, "unknown; use goal, maxFiles or trashTime");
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
