// Inspector reads files, snapshots and settings in `cairn_sim --trees --rules`, and compares them with the models. Its
// tasks run on mount 0, unless they name a mount. No other call may be using their file (File::user).
#pragma once

#include "tests/sim/rules/scene.h"

namespace cairn::rule_sim {

inline constexpr uint64_t kTrashMs = 24 * 3600 * 1000;
Limits limits_of(Quota quota);

class Inspector {
 public:
  explicit Inspector(Scene& scene) : scene_(scene) {}

  // Afterwards the file's place and content are sure.
  Task<void> inspect(File* file);
  // As a program does. The file must have a sure place.
  Task<void> read(size_t mount, File* file);
  // The snapshot of `zone` was made during `call`, which ended at `ended`. Checks some files that no call is using.
  Task<void> check_snapshot(size_t zone, std::string name, Call call, uint64_t ended);
  // No command may be running.
  Task<void> check_settings(size_t directory);
  void check_exports(const ExportRules& listed);
  // After inspect() of all files: the directories have no other entries.
  Task<void> check_listings();

 private:
  using Values = std::vector<uint64_t>;  // of the parts from kXattr on
  Task<Result<Values>> read_values(size_t mount, File* file, InodeId inode);
  void see(File& file, const Values& values, const Call& call, uint64_t ended);
  Task<Result<uint64_t>> find_place(File* file);

  Scene& scene_;
};

}  // namespace cairn::rule_sim
