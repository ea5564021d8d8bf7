// What `cairn mirror failback` does: it makes a former source a mirror of the site that has taken over
// (docs/decisions/056-failback.md). After an interruption, the same call continues. Event-loop thread only.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "fs/mirror/service/own_changes.h"
#include "fs/mirror/service/pull.h"

namespace cairn::mirror {

struct FailbackPlan {
  std::string source;  // the other site, in words
  std::string source_name;
  bool only_pulls = false;            // the directory is a mirror that can follow it already
  std::optional<MirrorState> common;  // no value: the trees are compared
  std::optional<OwnChanges> changes;  // since `common`; no value: unknown
  Result<std::vector<DirectorySettings>> lost_settings = std::vector<DirectorySettings>();  // only in a dry run
};

struct FailbackOptions {
  bool dry_run = false;
  bool force = false;                                // although nothing shows that the other site has taken over
  bool resync = false;                               // compare the trees if they have no common state
  std::function<void(const FailbackPlan&)> planned;  // called before the first change; may be empty
  std::function<void(const Demotion&)> demoted;      // called before any file changes; may be empty
};

// Returns the snapshot that keeps the previous content; empty if this call has set nothing aside. Before any change, it
// refuses with kInvalid if the other site is not writable, kPermission if it needs `force`, and kNotFound if it needs
// `resync`.
Task<Result<std::string>> fail_back(World& world, SiteOptions site, PullOptions pull, FailbackOptions options,
                                    TaskGroup& stopper);

}  // namespace cairn::mirror
