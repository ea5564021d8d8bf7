// Decides which of the data directories in a chunkserver's configuration it may use.
//
// If a disk is not mounted, its directory is missing or empty. A chunkserver that took it for a new one would fill the
// disk below the mount point, and the missing disk would go unnoticed. So directories are created only on request, and
// the file DIRECTORIES in each of them lists all (docs/internals/formats.md, "Chunk store"). A directory that was in
// use and is now empty is left out until an operator marks it as new (prepare_data_folder). This needs another
// directory's list: if all are empty, only FolderRules detect a missing disk. A directory without its index is left
// out, too (index_age.h).
//
// Blocking functions, for a pool; stateless.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "common/base/result.h"
#include "common/runtime/disk.h"

namespace cairn {

struct KnownFolder {
  uint64_t store_id = 0;
  std::string folder;

  bool operator==(const KnownFolder&) const = default;
};

struct FolderRules {
  bool make_missing = true;  // for disks that cannot be unmounted, such as simulated ones
  // Returns the mount point above the directory if a disk should be mounted there but is not. May be empty.
  std::function<std::optional<std::string>(const std::string& folder)> unmounted;
  std::map<std::string, std::string> kept_out = {};  // directories that must not be used, each with the reason
};

struct ChosenFolders {
  std::vector<std::string> usable;    // in the order of the configuration
  std::vector<std::string> left_out;  // "DIRECTORY: reason", for people
  std::vector<KnownFolder> known;     // configured directories that have a store, or had one when last seen
};

// Fails if no directory is usable; the message contains the reason for each.
Result<ChosenFolders> choose_data_folders(Disk& disk, const std::vector<std::string>& folders,
                                          const FolderRules& rules);

// Saves the list of all data directories in each of `in_use`: these, and those of `known` that are not in use. Failures
// are only logged, because the other directories also have the list.
void remember_data_folders(Disk& disk, const std::vector<KnownFolder>& in_use, const std::vector<KnownFolder>& known);

// Creates the directory if it does not exist, and marks it as an empty one that may be used. kNotEmpty, kExists.
Result<void> prepare_data_folder(Disk& disk, const std::string& folder, uint64_t new_store_id);

// kNotEmpty if the directory contains anything that an interrupted first start does not leave; the message names it.
Result<void> check_is_new(Disk& disk, const std::string& folder);

}  // namespace cairn
