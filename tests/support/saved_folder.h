// SavedFolder: a copy of a directory of a simulated disk, like a snapshot of a virtual machine's disk.
#pragma once

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "common/base/check.h"
#include "common/runtime/disk.h"

namespace cairn {

class SavedFolder {
 public:
  // The directory's program may be running.
  SavedFolder(Disk& disk, const std::string& folder) : folders_{folder} {
    for (size_t i = 0; i < folders_.size(); ++i) {
      const std::string parent = folders_[i];
      const Result<std::vector<std::string>> names = disk.list(parent);
      CHECK(names);
      for (const std::string& name : *names)
        save(disk, parent + "/" + name);
    }
  }

  // Replaces the directory with the copy, durably. Its program must not be running.
  void restore(Disk& disk) const {
    CHECK(disk.remove_tree(folders_.front()));
    for (const std::string& folder : folders_)
      CHECK(disk.make_folder(folder));
    for (const auto& [path, content] : files_)
      CHECK(write_file(disk, path, content));
    for (const std::string& folder : folders_)
      CHECK(disk.sync_folder(parent_folder(folder)));
  }

 private:
  void save(Disk& disk, const std::string& path) {
    if (disk.list(path)) return folders_.push_back(path);
    Result<std::string> content = read_file(disk, path);
    CHECK(content);
    files_[path] = std::move(*content);
  }

  std::vector<std::string> folders_;  // parents first
  std::map<std::string, std::string> files_;
};

}  // namespace cairn
