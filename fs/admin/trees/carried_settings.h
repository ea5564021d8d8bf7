// CarriedSettings: the quotas, trash times, schedules and owners' rights below a directory that is rolled back. The
// rollback replaces each subdirectory by a clone, which gets the settings of the directory with the same path.
// Blocking; for commands.
#pragma once

#include <filesystem>
#include <map>
#include <string>
#include <vector>

#include "fs/admin/trees/mounted_directory.h"

namespace cairn {

// How the names of a rollback's two directories begin. An interrupted rollback leaves both behind.
inline constexpr char kCloneStem[] = ".restoring-";
inline constexpr char kPreviousStem[] = ".before-";

class CarriedSettings {
 public:
  // Changes nothing. kPermission if the user could not set them all.
  static Result<CarriedSettings> read(const MountedDirectory& live, const MountedDirectory& snapshot);

  // The subdirectories with a list of changes, an export, a claim or a mirror, which a clone cannot get.
  const std::vector<std::string>& irreplaceable() const { return irreplaceable_; }

  Result<void> apply_to(const MountedDirectory& clone) const;
  // Ends the schedules in the previous content. Returns a line for each thing that has stayed with it.
  std::vector<std::string> leave(const MountedDirectory& previous) const;

 private:
  TreeInfoReply live_;
  std::vector<std::string> irreplaceable_;
  std::map<std::string, Subtree> carried_;  // by the path in the snapshot
};

}  // namespace cairn
