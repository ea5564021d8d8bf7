// CloneUser: a program of `cairn_sim --trees`. It clones a deep tree with hard links, and immediately changes the clone
// and compares it with a model. The next round clones that clone, which may still be unfilled.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "common/base/random.h"
#include "fs/client/file_system.h"

namespace cairn {

class CloneUser {
 public:
  CloneUser(FileSystem& fs, uint64_t seed) : fs_(fs), random_(make_seeded_random(seed)) {}

  // Works in directories "links*" of the root. kCorrupt if a clone differs from the model.
  Task<Result<void>> run();

 private:
  struct Name {
    std::string directory, name;  // the path of the directory ends in '/'
    size_t file = 0;              // index in `contents_`
  };
  Task<Result<void>> make_tree();
  Task<Result<void>> add_name(size_t file, InodeId inode);
  Task<Result<void>> change();
  Task<Result<InodeId>> check(Name name);

  FileSystem& fs_;
  std::unique_ptr<Random> random_;
  InodeId top_;
  std::vector<std::string> directories_;
  std::vector<Name> names_;
  std::vector<std::string> contents_;
  uint64_t next_number_ = 0;
};

}  // namespace cairn
