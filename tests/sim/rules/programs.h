// Programs chooses the calls of the programs in `cairn_sim --trees --rules`. Each works mostly in one box, so that its
// mount gets exclusive leases there, and has unreported changes.
#pragma once

#include "tests/sim/rules/file_calls.h"
#include "tests/sim/rules/inspector.h"

namespace cairn::rule_sim {

// Mount 1 works in the first box, and so on. Further programs choose a box.
constexpr size_t home_of(size_t mount) {
  return kFirstBox + mount - 1;
}

class Programs {
 public:
  Programs(Scene& scene, FileCalls& calls, Inspector& inspector);

  // Each program makes so many further calls. Those of a dead mount wait for the next start() after it has returned.
  void start(size_t calls);
  void mount_has_died(size_t mount);
  bool are_idle() const;

  // Makes each kind of sync that has to report on a change, in a random order. Run it on the mount.
  Task<void> sync_everything(size_t mount);

 private:
  struct Program {
    size_t mount = 0, box = 0;
    size_t calls_left = 0;
    bool is_running = false;
  };
  Task<void> run(Program* program);
  Task<void> step(size_t mount, size_t box);
  Task<void> use_file(size_t mount, size_t box, File* file);
  // The unused files that may be in the box, or in its trash.
  std::vector<File*> files_in(size_t box);
  size_t any_directory(size_t box) { return scene_.random->chance(1, 3) ? box : inner_of(box); }
  size_t any_box() { return kFirstBox + scene_.random->below(kBoxes); }

  Scene& scene_;
  FileCalls& calls_;
  Inspector& inspector_;
  std::vector<Program> programs_;
};

}  // namespace cairn::rule_sim
