#include "tests/sim/survival/survival_run.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "tests/sim/survival/claims.h"
#include "tests/sim/survival/history.h"
#include "tests/sim/survival/operator/operator.h"
#include "tests/support/check_machine.h"

namespace cairn::survival {

namespace {

constexpr uint32_t kOperationsPerStep = 5;
constexpr Duration kCalmWithin = std::chrono::minutes(3);

void begin(Scene& scene) {
  if (!scene.cluster.start()) return scene.fail("the cluster did not start");
  for (const ServerPlan& plan : scene.layout.servers()) {
    scene.tell(fmt::format("server{} on machine{} in '{}'{}, disks {}", scene.servers.add(plan), plan.machine,
                           plan.domain, plan.has_label ? " with the label" : "", fmt::join(plan.disks, " ")));
  }
  if (!scene.simulator().run_until([&] { return scene.servers.have_all_registered(); }, std::chrono::seconds(30)))
    return scene.fail("the chunkservers did not start");
  const Result<void> prepared = scene.files.prepare();
  if (!prepared) return scene.fail("creating the directories: " + prepared.error().message());
  for (uint64_t left = 1 + scene.random->below(6); left > 0; --left) {
    const InodeId directory = scene.any_of(scene.files.directories());
    if (scene.min_copies_of(directory) > scene.servers.all().size()) continue;
    if (!scene.tell(scene.files.create(directory))) scene.fail("the first files cannot be written");
  }
}

// Otherwise masters that never claim anything would pass.
void expect_calm(Scene& scene, Claims& claims, History& history) {
  std::string difference = "it has not been compared";
  const TimePoint end = scene.simulator().now() + kCalmWithin;
  while (scene.ok() && !difference.empty()) {
    if (scene.simulator().now() > end) return scene.fail("in the calm cluster, " + difference);
    history.pass(std::chrono::seconds(2));
    difference = claims.compare_calm();
    scene.tell("calm: " + (difference.empty() ? "as promised" : difference));
  }
}

void end(Scene& scene, Claims& claims, History& history) {
  history.end_faults();
  const Result<void> tidy = scene.files.tidy_up();
  if (!tidy) scene.fail(tidy.error().message());
  expect_calm(scene, claims, history);
  if (!scene.ok()) return;
  std::set<InodeId> all;
  for (const UserFile& file : scene.files.all())
    all.insert(file.inode);
  const Result<void> read = scene.files.read(all);
  if (!read) return scene.fail("at the end: " + read.error().message());
  scene.result.coded = static_cast<uint64_t>(std::ranges::count_if(scene.chunks(), &PlacedChunk::is_coded));
  const std::string errors = testing::errors_of(testing::check_machine(scene.machine()));
  if (!errors.empty()) scene.fail("fsck: " + errors);
}

RunResult run_scene(uint64_t seed, const WorkloadOptions& options, const OperatorSettings& settings) {
  Scene scene(seed, options, settings);
  Claims claims(scene);
  History history(scene, claims);
  Operator the_operator(scene, history);
  const TimePoint began = scene.simulator().now();
  begin(scene);
  history.pass(scene.some(std::chrono::seconds(5)));
  for (uint32_t left = options.operations / kOperationsPerStep; left > 0 && scene.ok(); --left) {
    if (scene.settings.has_operator && scene.random->chance(1, 2)) {
      the_operator.step();
    } else {
      history.step();
    }
  }
  if (scene.ok() && scene.settings.has_operator) the_operator.undo_all();
  if (scene.ok()) end(scene, claims, history);
  if (!scene.cluster.fatal().empty()) scene.fail(scene.cluster.fatal());
  scene.result.masters = scene.cluster.masters();
  scene.result.trace_hash = scene.simulator().trace_hash();
  scene.result.events = scene.simulator().events();
  scene.result.simulated = scene.simulator().now() - began;
  return scene.result;
}

}  // namespace

RunResult run_survival_seed(uint64_t seed, const WorkloadOptions& options) {
  return run_scene(seed, options, {});
}

RunResult run_operator_seed(uint64_t seed, const WorkloadOptions& options) {
  return run_scene(seed, options, draw_operator_settings(seed));
}

}  // namespace cairn::survival
