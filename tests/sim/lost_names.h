// The random workload's model of names, and LostNames, which judges the last changes of dead mounts (--names). If a
// mount dies, all its changes up to some point must have survived, and none after it.
//
// Plain values; no threads.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "common/base/ids.h"
#include "common/base/result.h"
#include "fs/client/file_system.h"
#include "tests/sim/file_model.h"
#include "tests/sim/time_model.h"

namespace cairn {

// A file or directory.
struct ModelObject {
  uint64_t number = 0;
  bool directory = false;
  InodeId inode;  // none: its creation got no reply
  FileModel model;
  TimeModel times;
  bool busy = false;
  bool frozen = false;  // see LostNames::lose()
  bool unsure = false;  // after a crash or an error: its contents must be checked
  TimePoint changed{};
  std::optional<size_t> owner;  // the mount that wrote last
  struct Open {
    FileSystem::HandleId handle = 0;
    uint64_t life = 0;
  };
  std::array<Open, 2> open;
};

struct ModelName {
  size_t folder = 0;
  std::string name;
  std::shared_ptr<ModelObject> now;
  bool busy = false;
  bool frozen = false;
  TimePoint changed{};    // when it became `now`
  size_t changed_by = 0;  // the mount that changed it
};
std::string path(const ModelName& name);

struct NameChange {
  ModelName* slot = nullptr;
  std::shared_ptr<ModelObject> before;
  std::shared_ptr<ModelObject> after;
};
using NameChanges = std::vector<NameChange>;  // of one operation

// Returns whether an object may be the file that was found under its name. `inode` 0: its creation got no reply.
bool may_be_there(InodeId inode, const Attributes& found);

class LostNames {
 public:
  using Found = std::map<ModelName*, Attributes>;
  using Names = std::map<ModelName*, std::shared_ptr<ModelObject>>;

  // A mount has died. `made`: its changes that may not have reached the masters, the oldest first. `unanswered`: its
  // changes without a reply. Their names, and the files that had one of them, are frozen: not used until resolve().
  // `follows`: for each of `made`, how many of them had ended when it began; it may overtake the others. Empty: all.
  void lose(std::vector<NameChanges> made, std::vector<NameChanges> unanswered, std::vector<size_t> follows = {});
  // Call it after a change by a living mount. Returns true if the result depends on a dead mount's changes, and is only
  // known after resolve().
  bool meets(const NameChanges& changes);
  // `found`: what each frozen name is. Returns the objects that these names must be. The others may be anything.
  Result<Names> resolve(const Found& found);

 private:
  struct Lost {  // by one mount
    std::vector<NameChanges> made;
    std::vector<NameChanges> unanswered;
    std::vector<size_t> follows;
  };
  static std::vector<size_t> overtaking(const Lost& lost, size_t count);
  static Names names_after(const Lost& lost, size_t count, size_t also);
  static std::string describe(const Lost& lost, const Found& found);
  std::optional<Names> names_that_are(const Lost& lost, const Found& found) const;
  void freeze(const NameChange& change);

  std::vector<Lost> lost_;
  std::set<ModelName*> anything_may_be_at_;  // names that several mounts changed at the same time
};

}  // namespace cairn
