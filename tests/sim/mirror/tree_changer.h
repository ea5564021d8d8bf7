// TreeChanger makes random changes of all kinds in two directories, and between them. It keeps no model and ignores
// errors, because the mirror's judge compares trees.
//
// One thread. It belongs to one process of a mount.
#pragma once

#include <array>
#include <memory>
#include <string>

#include "fs/client/file_system.h"

namespace cairn::mirror {

class TreeChanger {
 public:
  TreeChanger(FileSystem& fs, InodeId top, InodeId outside, uint64_t seed)
      : fs_(fs), roots_{top, outside}, random_(make_seeded_random(seed)) {}

  // Returns what it has tried.
  Task<std::string> step();
  // Sets or removes the quota of a subdirectory, or sets its trash time.
  Task<std::string> change_settings();
  // Closes the file that it keeps open between steps.
  Task<void> close_file();

 private:
  struct Name {
    InodeId directory;
    std::string name;
    Attributes inode;  // inode 0: the name is free
    std::string path;
  };

  Task<Name> some_name(bool used);
  uint64_t some_offset();
  Buffer some_bytes();
  Task<std::string> create(Name name);
  Task<std::string> change_data(Name name);
  Task<std::string> change_attributes(Name name);
  Task<std::string> change_names(Name name);
  Task<std::string> replace(Name name);
  Task<std::string> change_snapshots();

  FileSystem& fs_;
  const std::array<InodeId, 2> roots_;
  std::unique_ptr<Random> random_;
  FileSystem::HandleId open_ = 0;
};

// At any depth. Directories stay, and errors are ignored.
Task<Result<void>> remove_files(FileSystem& fs, InodeId directory);

}  // namespace cairn::mirror
