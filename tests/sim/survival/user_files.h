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
  UserFiles(SimCluster& cluster, ColdUser& administrator, Random& random, uint8_t copies_min, bool uses_label);

  // Creates the directories. Each has a goal for its new files.
  Result<void> prepare();
  const std::vector<UserFile>& all() const { return files_; }

  // These return what they have done, for the story. A file whose write fails is abandoned.
  Result<std::string> create();
  Result<std::string> write(InodeId inode);
  Result<std::string> change_goal();
  Result<std::string> take_snapshot();

  // Reads these files at the same time, and compares their content.
  Result<void> read(const std::set<InodeId>& inodes);

  // Its content is unknown, and its chunks may have unsynced data.
  bool is_abandoned(InodeId inode) const { return abandoned_.contains(inode); }
  // Closes the open files, whose chunks would not move, and deletes the abandoned ones.
  Result<void> tidy_up();

 private:
  template <class T>
  Result<T> on_writer(std::function<Task<Result<T>>(FileSystem&)> call);
  Result<std::string> write(InodeId inode, size_t offset, size_t size);
  SetGoalOp draw_goal(InodeId inode);

  SimCluster& cluster_;
  ColdUser& administrator_;
  Random& random_;
  const uint8_t copies_min_;
  const bool uses_label_;
  InodeId top_;
  std::vector<InodeId> directories_;  // t/0, t/1, ...
  std::vector<UserFile> files_;
  std::map<InodeId, UserFile> abandoned_;
  uint64_t next_name_ = 0;
};

}  // namespace cairn::survival
