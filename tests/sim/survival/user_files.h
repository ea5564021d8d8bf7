// UserFiles writes files with random goals through one mount, and reads them through another. It remembers what fsync
// has confirmed.
//
// One thread. Its functions run the simulation.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "tests/sim/cold_user.h"
#include "tests/sim/survival/operator/settings.h"
#include "tests/support/sim_cluster.h"

namespace cairn::survival {

struct UserFile {
  std::string name;
  InodeId directory, inode;
  std::string content;
  FileSystem::HandleId handle = 0;  // it stays open for writing; 0: it is closed
  bool in_snapshot = false;
};

class UserFiles {
 public:
  static constexpr size_t kMounts = 2;

  // `copies_min`: of all goals.
  UserFiles(SimCluster& cluster, ColdUser& administrator, Random& random, uint8_t copies_min, bool uses_label,
            const OperatorSettings& settings);

  // Creates the directories. Each has a goal for its new files. With an operator, the root is one of them.
  Result<void> prepare();
  const std::vector<UserFile>& all() const { return files_; }
  const std::vector<InodeId>& directories() const { return directories_; }
  // The highest that a file or directory has had.
  size_t highest_min_copies() const { return highest_min_copies_; }

  // These return what they have done, for the story. A file whose write fails is abandoned.
  Result<std::string> create(InodeId directory, size_t bytes = 0);  // at most 1 MiB; 0: a few blocks
  Result<std::string> write(InodeId inode);
  Result<std::string> write_and_keep_open(InodeId inode);
  Result<std::string> change_goal();
  Result<std::string> take_snapshot();
  Result<std::string> remove(InodeId inode);

  // As `df` shows it.
  Result<uint64_t> free_bytes(InodeId directory);

  // Reads these files at the same time, and compares their content.
  Result<void> read(const std::set<InodeId>& inodes);

  // Its content is unknown, and its chunks may have unsynced data.
  bool is_abandoned(InodeId inode) const { return abandoned_.contains(inode); }
  bool has_abandoned() const { return !abandoned_.empty(); }
  // Closes the open files, whose chunks would not move, and deletes the abandoned ones.
  Result<void> tidy_up();

 private:
  template <class T>
  Result<T> on_writer(std::function<Task<Result<T>>(FileSystem&)> call);
  Result<std::string> write(InodeId inode, size_t offset, size_t size, bool keeps_open = false);
  SetGoalOp draw_goal(InodeId inode);

  SimCluster& cluster_;
  ColdUser& administrator_;
  Random& random_;
  const uint8_t copies_min_;
  const bool uses_label_;
  const OperatorSettings settings_;
  size_t highest_min_copies_ = 0;
  InodeId top_;
  std::vector<InodeId> directories_;  // t/0, t/1, ..., and perhaps the root
  std::vector<UserFile> files_;
  std::map<InodeId, UserFile> abandoned_;
  uint64_t next_name_ = 0;
};

}  // namespace cairn::survival
