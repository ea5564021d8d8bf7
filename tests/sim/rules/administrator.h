// Administrator changes the rules in `cairn_sim --trees --rules` while the programs work: exports, claims, quotas,
// trash times and rate limits. It also moves boxes, removes and restores them, and makes snapshots.
//
// Its tasks run on mount 0, and send some commands through other mounts. In half of the seeds, two run at a time.
#pragma once

#include "tests/sim/rules/file_calls.h"
#include "tests/sim/rules/inspector.h"

namespace cairn::rule_sim {

class Administrator {
 public:
  Administrator(Scene& scene, FileCalls& calls, Inspector& inspector);

  // Creates the directories and the first rules.
  Task<void> prepare();
  // Runs so many further commands. `aim`: the next one concerns the box of this mount, and begins immediately.
  void start(size_t commands, std::optional<size_t> aim = {});
  bool is_idle() const { return tasks_ == 0; }
  uint64_t commands_begun() const { return begun_; }
  // Only while it is idle.
  Task<void> check_settings();
  Task<void> lift_restrictions();

 private:
  Task<void> run();
  Task<void> run_command(size_t box, size_t writer, bool restricts);
  Task<void> relax();
  size_t any_mount();

  void count_running(int& commands, int change);
  void give_up_on_troubled_mounts();
  // In a strict seed, waits until `may_open_gap` is false.
  Task<void> keep_clear_of(Gap gap, std::function<bool()> may_open_gap);
  bool is_moving_file() const;
  Task<Result<SetExportReply>> ask_for_export(SetExportRequest request);
  Task<void> set_export(size_t directory, size_t client, Export value);
  Task<void> take_claim(size_t directory, size_t mount);
  Task<void> release_claim(size_t directory);
  Task<void> set_quota(size_t directory, Quota quota);
  Task<void> set_tree(size_t directory, bool sets_trash);
  Task<void> make_snapshot(size_t zone);
  // `other`: a box that takes its place in the same call.
  Task<void> move_box(size_t box, size_t zone, std::optional<size_t> other, size_t mount);
  Task<void> move_under_rule(size_t box, size_t zone, size_t writer);
  Task<void> recycle_box(size_t box, size_t mount);
  Task<Result<void>> remove_and_restore(size_t box, size_t mount);
  Task<Result<void>> on_mount(size_t mount, Task<Result<void>> task);

  Scene& scene_;
  FileCalls& calls_;
  Inspector& inspector_;
  const size_t tasks_max_;
  // Otherwise the network always has an export of the root, so that all exports of a mount may be equal.
  const bool may_hide_root_;
  size_t tasks_ = 0, commands_left_ = 0;
  uint64_t begun_ = 0;
  std::optional<Scene::DangerId> overlap_;
  std::optional<size_t> aim_;
  std::multiset<size_t> in_use_;  // the directories of running commands
};

}  // namespace cairn::rule_sim
