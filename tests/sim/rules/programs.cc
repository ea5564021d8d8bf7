#include "tests/sim/rules/programs.h"

#include <algorithm>
#include <utility>

namespace cairn::rule_sim {

namespace {
constexpr size_t kFilesInBoxMax = 5;
constexpr Duration kProgramPauseMax = std::chrono::milliseconds(50);
}  // namespace

Programs::Programs(Scene& scene, FileCalls& calls, Inspector& inspector)
    : scene_(scene), calls_(calls), inspector_(inspector) {
  for (size_t mount = 1; mount < kMounts; ++mount)
    programs_.push_back({.mount = mount, .box = home_of(mount)});
  programs_.push_back({.mount = 1 + scene.random->below(kMounts - 1), .box = kFirstInner - 1});
  programs_.push_back({.mount = 1 + scene.random->below(kMounts - 1), .box = any_box()});
}

void Programs::start(size_t calls) {
  for (Program& program : programs_) {
    if (!scene_.cluster.file_system(program.mount)) continue;
    program.calls_left += calls;
    if (!std::exchange(program.is_running, true)) scene_.cluster.mount_node(program.mount).spawn(run(&program));
  }
}

void Programs::mount_has_died(size_t mount) {
  for (Program& program : programs_) {
    if (program.mount == mount) program.is_running = false;
  }
}

bool Programs::are_idle() const {
  return std::ranges::none_of(programs_, &Program::is_running);
}

Task<void> Programs::run(Program* program) {
  const size_t mount = program->mount;
  for (; program->calls_left > 0 && scene_.ok(); --program->calls_left) {
    if (scene_.random->chance(2, 3)) co_await scene_.sleep(mount, kProgramPauseMax);
    while (scene_.programs_wait || scene_.resting.contains(mount))
      co_await scene_.sleep(mount, 4 * kProgramPauseMax);
    ++scene_.mounts[mount].calls;
    co_await step(mount, scene_.random->chance(1, 16) ? any_box() : program->box);
    --scene_.mounts[mount].calls;
  }
  program->is_running = false;
}

std::vector<File*> Programs::files_in(size_t box) {
  std::vector<File*> found;
  for (File& file : scene_.files) {
    const size_t directory = FileCalls::can_restore(file) ? *file.trash_of : directory_of(file.place());
    if (!file.user && file.inode && box_of(directory) == box) found.push_back(&file);
  }
  return found;
}

Task<void> Programs::step(size_t mount, size_t box) {
  Random& random = *scene_.random;
  std::vector<File*> files = files_in(box);
  const auto removed = std::ranges::partition(files, [](const File* file) { return file->place() != 0; });
  const size_t named = files.size() - removed.size();
  if (random.chance(1, 40)) return calls_.sync(mount, Witness());
  if (random.chance(1, 40)) return calls_.sync(mount, {Witness::Kind::kDirectory, any_directory(box)});
  if (!removed.empty() && random.chance(1, 16)) return calls_.restore(mount, removed[random.below(removed.size())]);
  if (named == 0 || (named < kFilesInBoxMax && random.chance(1, 5))) return calls_.create(mount, any_directory(box));
  // Mostly the newest files, whose creation may not be reported yet.
  return use_file(mount, box, files[named - 1 - random.below(1 + random.below(named))]);
}

Task<void> Programs::use_file(size_t mount, size_t box, File* file) {
  Random& random = *scene_.random;
  const uint64_t kind = random.below(file->has_sure_place() ? 32 : 23);
  if (kind < 14) return calls_.write(mount, file);
  if (kind < 18) return calls_.close(mount, file);
  if (kind < 20) return calls_.sync(mount, file->witness());
  if (kind < 21) return calls_.truncate(mount, file);
  if (kind < 23) return calls_.set_xattr(mount, file);
  if (kind < 25) return inspector_.read(mount, file);
  if (kind < 27) return calls_.move(mount, file, any_directory(box));
  if (kind < 29) return calls_.move(mount, file, any_directory(any_box()));
  for (File* other : files_in(box)) {
    if (kind == 29 && other != file && other->has_sure_place() && other->place() != 0)
      return calls_.replace(mount, file, other);
  }
  return calls_.remove(mount, file);
}

Task<void> Programs::sync_everything(size_t mount) {
  std::vector<Witness> witnesses;
  for (size_t directory = kFirstBox; directory < kDirectories; ++directory)
    witnesses.push_back({Witness::Kind::kDirectory, directory});
  for (const File& file : scene_.files) {
    if (file.inode && file.place() != 0) witnesses.push_back(file.witness());
  }
  // The other syncs would use up its report.
  if (scene_.random->chance(1, 2)) co_await calls_.sync(mount, Witness());
  while (!witnesses.empty()) {
    std::swap(witnesses.back(), witnesses[scene_.random->below(witnesses.size())]);
    const Witness witness = witnesses.back();
    witnesses.pop_back();
    const auto has_witness = [&](const File& file) { return file.history.has_witness(mount, witness); };
    if (std::ranges::any_of(scene_.files, has_witness)) co_await calls_.sync(mount, witness);
  }
}

}  // namespace cairn::rule_sim
