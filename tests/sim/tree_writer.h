// TreeWriter: a program of `cairn_sim --trees`. It makes one random call after another in a directory of its own, and
// records the results in a TreeHistory. Files stay open between calls, as those of a database do.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "common/base/random.h"
#include "tests/sim/sim_files.h"
#include "tests/sim/tree_model.h"

namespace cairn {

class TreeWriter {
 public:
  // `order` counts the begins and ends of the calls of all programs.
  TreeWriter(std::string name, uint64_t seed, uint64_t& order)
      : name_(std::move(name)), random_(make_seeded_random(seed)), order_(order) {}

  Task<Result<void>> start(FileSystem& fs, InodeId top);
  // kQuota: the call had no effect.
  Task<Result<void>> step(FileSystem& fs);
  Task<Result<void>> finish(FileSystem& fs);

  const std::string& name() const { return name_; }
  const TreeHistory& history() const { return history_; }
  const std::string& last_call() const { return last_call_; }
  // What the files contained when they were removed or replaced.
  const std::map<InodeId, std::string>& removed() const { return removed_; }

 private:
  struct Place {
    InodeId directory;
    std::string name, path;
  };
  Place random_place();
  Task<Result<void>> create(FileSystem& fs, Place place, TreeState& state);
  Task<Result<void>> change(FileSystem& fs, Place place, TreeState& state);
  Task<Result<void>> remove_or_rename(FileSystem& fs, Place place, TreeState& state);
  Task<void> close(FileSystem& fs, std::string path);

  std::string name_;
  std::unique_ptr<Random> random_;
  uint64_t& order_;
  TreeHistory history_;
  std::string last_call_;
  std::vector<std::pair<std::string, InodeId>> directories_;
  std::map<std::string, OpenFile> files_;  // by path; handle 0: closed
  std::map<InodeId, std::string> removed_;
};

}  // namespace cairn
