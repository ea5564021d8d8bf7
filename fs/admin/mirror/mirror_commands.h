// What `cairn send`, `receive`, `mirror` and `snapshot checksum` do (docs/mirror.md). Each has its own session with the
// masters. Blocking; SIGINT and SIGTERM end them in an orderly way. Streams use standard input and output.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "common/base/result.h"
#include "fs/mirror/service/failback.h"
#include "fs/mirror/service/prune.h"
#include "fs/mirror/service/pull.h"
#include "fs/mirror/service/roles.h"
#include "fs/mirror/service/stored_streams.h"

namespace cairn {

struct MirrorPlace {
  std::string path;     // on a mount; with `masters`, in the cluster
  std::string masters;  // --master
  std::function<void(const ReplacedDirectory&)> replaced = {};  // as in SiteOptions
};

// These two take the path of a snapshot. `dry_run`: writes nothing. Returns the size of the stream.
Result<uint64_t> send_stream(const MirrorPlace& snapshot, const std::string& since, bool dry_run);
Result<std::string> checksum_of_snapshot(const MirrorPlace& snapshot);

// These two create a directory on a mount if it is missing.
Result<void> receive_stream(const MirrorPlace& place, const std::function<void(const std::string& snapshot)>& received);
struct PullCommand {
  std::vector<std::string> from;
  std::string link;  // a symbolic link to keep at the newest snapshot; empty: none
  mirror::PullOptions options;
  std::function<void(const std::string& snapshot, uint64_t bytes)> received;
};
// Returns whether the mirror was promoted.
Result<bool> pull_mirror(const MirrorPlace& place, PullCommand command);

// These two are described in fs/mirror/service/standby.h and failback.h.
Result<void> stand_by_mirror(const MirrorPlace& place, PullCommand command,
                             const std::function<void(const std::string& reason)>& waiting);
Result<std::string> fail_back_mirror(const MirrorPlace& place, PullCommand command,
                                     const mirror::FailbackOptions& options);

Result<void> check_stream(const std::function<void(const mirror::Begin&, uint64_t bytes)>& checked);
Result<void> serve_mirror(const MirrorPlace& place);
Result<std::string> keep_mirror_state(const MirrorPlace& place, const std::string& snapshot, bool release);
Result<mirror::Pruned> prune_mirror_states(const MirrorPlace& place, const mirror::PruneOptions& options);
Result<std::string> revert_mirror(const MirrorPlace& place, const std::string& snapshot);
Result<std::string> resync_mirror(const MirrorPlace& place, bool adopt, const std::string& source);
Result<mirror::Promotion> promote_mirror(const MirrorPlace& place, bool force, uint64_t wait_ms,
                                         const std::function<void()>& waiting);
Result<mirror::Demotion> demote_source(const MirrorPlace& place, const std::string& to);
Result<MirrorPin> forget_mirror(const MirrorPlace& place, const std::string& name, bool force);
Result<void> accept_mirror_damage(const MirrorPlace& place);
// Without a path, all of the cluster's. Otherwise kNotFound if the directory is neither a mirror nor a source.
Result<std::vector<MirrorStatus>> mirror_statuses(const MirrorPlace& place);

}  // namespace cairn
