#include "tests/sim/rules/scene.h"

#include <algorithm>
#include <fmt/core.h>
#include <utility>

#include "common/sim/sim_names.h"
#include "tests/sim/footprint_check.h"
#include "tests/sim/sleep_on.h"

namespace cairn::rule_sim {

namespace {
SimClusterOptions scene_options(uint64_t seed, const WorkloadOptions& options, Random& random) {
  SimClusterOptions cluster;
  cluster.master.footprints = footprints_of(seed, options);
  cluster.server.store.hard_disk = has_hard_disks(seed);
  // Three masters take three times as long.
  const size_t masters = random.chance(1, 5) ? 3 : 1;
  cluster.masters = options.masters != 0 ? options.masters : masters;
  cluster.mounts = kMounts;
  cluster.client.names_local = random.chance(5, 6);
  return cluster;
}
}  // namespace

std::string address_of(size_t mount) {
  return mount == 0 ? "10.0.0.1" : fmt::format("10.0.1.{}", mount);
}

Scene::Scene(uint64_t seed, const WorkloadOptions& options_in)
    : options(options_in), random(make_seeded_random(seed)), cluster(seed, scene_options(seed, options, *random)) {
  for (size_t mount = 0; mount < kMounts; ++mount)
    simulator().names().set_source_address(cluster.mount_node(mount).name(), address_of(mount));
}

Task<void> Scene::sleep(size_t mount, Duration time_max) {
  return sleep_on(cluster.mount_node(mount), Duration(random->below(time_max.count())));
}

Task<Result<void>> Scene::look_up(size_t mount, const File* file) {
  const uint64_t place = file->place();
  const Result<Entry> found = co_await fs(mount).lookup(directories[directory_of(place)], file_name(place));
  if (found && found->attributes.inode != file->inode) co_return Error(ErrorCode::kNotFound, file_name(place));
  co_return outcome_of(found);
}

void Scene::fail(const std::string& why) {
  if (!ok()) return;
  result.failure = why;
  tell("FAILED: " + why);
}

void Scene::check(const std::string& what, const Result<void>& checked) {
  if (!checked) fail(what + ": " + checked.error().message());
}

void Scene::tell(const std::string& line) {
  if (!options.story) return;
  const std::chrono::duration<double> time = simulator().now().time_since_epoch();
  options.story(fmt::format("{:.4f} #{} {}", time.count(), order, line));
}

Call Scene::begin(size_t mount, std::string what) {
  result.count_call(what);
  return {mount, fmt::format("mount {}: {}", mount, what), ++order, rules.mark(), simulator().now()};
}

Verdict Scene::verdict(const Call& call, const std::function<Refusals(const Rules&)>& refusals) const {
  Verdict verdict;
  for (const Rules* possible : rules.since(call.rules_mark))
    verdict.add(refusals(*possible));
  return verdict;
}

void Scene::end(const Call& call, const Result<void>& done, const Verdict& verdict, std::optional<Witness> witness) {
  ++order;
  result.longest = std::max(result.longest, simulator().now() - call.time);
  const std::string what = fmt::format("{} from #{}", call.what, call.began);
  tell(what + ": " + (done ? "ok" : done.error().message()));
  if (done) return verdict.may_pass ? void() : fail(what + " has passed a rule");
  ++result.errors;
  if (verdict.refusals.contains(done.code())) return count(fmt::format("refusals: {}", to_string(done.code())));
  if (!witness || !mounts[call.mount].suspected.contains(*witness)) return check(what, done);
  count("reports of losses");
}

void Scene::end_danger(DangerId danger) {
  apply_dangers();
  dangers_.erase(danger);
}

void Scene::may_lose(File& file, size_t mount, uint64_t since, std::optional<Gap> gap) {
  if (gap && gaps.is_strict()) return;
  std::set<Witness> witnesses = file.history.may_lose(mount, since, gap);
  if (since == 0) witnesses.insert({file.witness(), Witness()});  // the mount may also lose times
  for (const Witness& witness : witnesses)
    mounts[mount].suspected[witness] = order;
  if (mount != file.creator || file.history.has_sure_creation()) return;
  for (const Rules* one : rules.since(file.creation_mark))
    file.may_be_mapped |= one->export_for(mount, file.first_directory) == Export::kSquashed;
}

void Scene::apply_dangers() {
  for (File& file : files) {
    for (const auto& [mount, since] : file.squashed)
      may_lose(file, mount, since, Gap::kRootMovesIntoExport);
    for (const auto& [mount, move] : std::exchange(file.moves, {})) {
      if (rules.export_varies(move.rules_mark, mount, move.directory))
        may_lose(file, mount, 0, Gap::kLossBesideExportChange);
      if (!move.has_ended || rules.export_varies(rules.mark(), mount, move.directory)) file.moves[mount] = move;
    }
  }
  for (const Danger& danger : dangers_) {
    if (simulator().now() < danger.from) continue;
    for (const size_t mount : danger.mounts) {
      for (File& file : files)
        may_lose(file, mount, danger.since, danger.gap);
    }
  }
}

void Scene::mount_has_died(size_t mount) {
  for (File& file : files) {
    if (file.user == mount) {
      file.history.end(FileHistory::Outcome::kUnknown, ++order);
      file.user.reset();
    }
    (void)file.history.may_lose(mount, 0);
    file.history.forget_witnesses(mount);
    file.moves.erase(mount);
  }
  mounts[mount] = {.is_in_trouble = true};
}

}  // namespace cairn::rule_sim
