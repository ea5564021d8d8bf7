// ClusterPlace: the directory of a local cluster. Its configuration contains absolute paths, which users may have
// changed; after `mv` they are rewritten. A copy (cp -a) has the identity, the addresses and the paths of its original,
// so it is refused while the original exists.
//
// Unix sockets are addressed through a link to DIRECTORY/run, so that addresses stay the same after `mv`. The link also
// shows which of several copies was started last. Blocking; for commands.
#pragma once

#include <string>

#include "common/base/ids.h"
#include "common/base/result.h"

namespace cairn {

struct ClusterPlace {
  std::string directory;
  std::string home;  // the directory that the configuration names: another one after `mv` and `cp -a`
  std::string link;  // empty: made by a release up to 0.2.0, and not started since

  bool moved() const { return home != directory; }
};

// The cluster's id in the certificates of the directory; zero if there are none.
ClusterId local_cluster_id(const std::string& directory);
// The link of a new cluster: $CAIRN_RUN_DIR/local/ID, else /run/cairn/local/ID for root and ~/.local/state/cairn/ID for
// others.
std::string link_for(ClusterId cluster);
// ClusterPlace::home for a cluster of a release up to 0.2.0, which did not store it. Paths that the user has changed
// do not count.
std::string find_home(const std::string& directory);

// Returns kExists with the name of the other copy if there is one.
Result<void> refuse_copy(const ClusterPlace& place);
// Calls refuse_copy(), then points the link to this directory.
Result<void> claim_place(const ClusterPlace& place);
// Replaces `from_path` by `to_path` in the paths of config/*.toml.
Result<void> move_paths(const std::string& directory, const std::string& from_path, const std::string& to_path);

}  // namespace cairn
