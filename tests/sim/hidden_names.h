// HiddenNames: the part of `cairn_sim --trees --changes` in which an ordinary user reads a list of changes. The owner
// of /homes opens, closes and moves directories there. Names that the reader can never list begin with "secret".
//
// Its tasks run on mount 0, which must have no faults of its own. It must outlive the cluster.
#pragma once

#include <array>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "tests/sim/sim_files.h"

namespace cairn {

class HiddenNames {
 public:
  explicit HiddenNames(uint64_t seed) : random_(make_seeded_random(seed)) {}

  Task<Result<void>> start(SimCluster* cluster, uint32_t steps);
  bool is_working() const { return is_working_; }
  // Call it when the cluster is quiet. Returns what is wrong, or nothing.
  std::string check() const;

 private:
  struct Directory {
    InodeId inode;
    size_t parent = 0;
    bool is_closed = false;
  };
  struct File {
    size_t directory = 0;
    std::string name;
  };
  static constexpr size_t kInner = 3;  // lies in directory 1 or 2; 0 is the top

  FileSystem& mount() { return *cluster_->file_system(0); }
  bool is_hidden(size_t directory) const;
  std::string new_name(bool is_secret);
  Task<void> work(uint32_t steps);
  Task<Result<void>> change_file();
  Task<Result<void>> change_directory();
  Task<Result<void>> rename(File* file, size_t directory, bool is_secret);
  Task<void> read(ChangePosition position);

  std::unique_ptr<Random> random_;
  SimCluster* cluster_ = nullptr;
  std::array<Directory, kInner + 1> directories_{};
  std::vector<File> files_;
  uint64_t names_ = 0;
  std::set<std::string> unread_;  // new names in the top, which the reader must get
  bool is_working_ = false;
  std::string failure_;
};

}  // namespace cairn
