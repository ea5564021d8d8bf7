// What `cairn mirror revert`, `promote` and `demote` do. They take the mirror from a running `pull`. The Site must be a
// receiver; close it after an error. Event-loop thread only.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "fs/mirror/site.h"

namespace cairn::mirror {

inline constexpr uint64_t kDefaultMaxLagMs = 15ULL * 60 * 1000;

// Takes the mirror, and waits up to `patience` while another receiver has it. `create`: as in MirrorOp.
Task<Result<SiteInfo>> take(Site& site, bool create, Duration patience);

// Brings a mirror that the site has taken to the snapshot with this epoch; 0: to the empty directory. Returns the name
// of the snapshot that keeps the previous content; after half of a round, that of the newest state if it is given up.
Task<Result<std::string>> revert_taken(Site& site, uint64_t epoch);
// The same for any mirror, by the snapshot's name; empty: the empty directory.
Task<Result<std::string>> revert(Site& site, std::string snapshot);

struct Promotion {
  MirrorState state;  // without an id if the directory was demoted, and has no final state yet
  uint64_t age_ms = 0;
  std::string handed_to;     // if it undoes a demotion: the mirror that may have got the final state
  std::string warning = {};  // of known or possible damage, with the remedy; empty: none
  std::vector<std::string> notes = {};  // see promotion_notes.h
};
// Without `force`, waits up to `patience` until the source confirms a final state. `waiting` is called meanwhile.
Task<Result<Promotion>> promote(Site& site, bool force, Duration patience, std::function<void()> waiting);

struct Demotion {
  std::string state;                        // the snapshot with the final state
  std::string mirror;                       // the one that gets it as final; empty: there is none
  bool may_be_writable = false;             // that mirror is the former source, and has not pulled since
  std::vector<std::string> with_snapshots;  // subdirectories that a round cannot remove
};
// Makes the directory read-only, unless it has hard links to outside. Returns Demotion::with_snapshots.
Task<Result<std::vector<std::string>>> begin_demotion(Site& site);
// `to`: the mirror that may be promoted; needed only if there are several, or if it is known to be writable.
Task<Result<Demotion>> demote(Site& site, std::string to);
// The same for any `successor`; empty: no mirror gets the state as final.
Task<Result<Demotion>> demote_for(Site& site, std::string successor);

}  // namespace cairn::mirror
