// The parameters of a StorageClass (docs/kubernetes.md). Pure.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "common/base/result.h"
#include "fs/admin/files/goals.h"

namespace cairn::csi_driver {

using Parameters = std::map<std::string, std::string>;

struct ClassParameters {
  std::string tenant = "default";  // the claim's namespace
  std::optional<FileGoal> goal;    // no value: inherited, like `trash_ms`
  uint64_t files = 0;              // 0: no limit
  std::optional<uint64_t> trash_ms;
  RateLimit rate;
  uint64_t changes_ms = 0;  // how long the volume's list of changes keeps them; 0: it has none
  bool hard = false;        // only nodes with a hard mount may publish the volume
};

// Whether Kubernetes has added the parameter itself.
bool is_added_by_kubernetes(const std::string& key);

// kInvalid names the parameter and the remedy.
Result<ClassParameters> parse_class_parameters(const Parameters& parameters);

}  // namespace cairn::csi_driver
