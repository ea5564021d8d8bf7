#include "tests/sim/mirror/busy_site.h"

#include <algorithm>
#include <sstream>
#include <utility>

#include "tests/sim/faults/late_return.h"
#include "tests/sim/faults/master_states.h"
#include "tests/sim/mirror/site_masters.h"
#include "tests/sim/sleep_on.h"
#include "tests/sim/tree_model.h"

namespace cairn::mirror {
namespace {

SimClusterOptions options_of_site(uint64_t seed, const WorkloadOptions& options) {
  SimClusterOptions cluster = cluster_for_faults(seed, options);
  cluster.server.store.watched = false;
  cluster.mounts = 2;
  cluster.client.names_local = seed % 8 != 0 && seed % 8 != 7;
  cluster.client.clone_min_bytes = 1;
  cluster.master.heartbeat = 125ms;                    // the default's heartbeats are a third of an idle group's events
  if (seed % 7 < 4) cluster.master.delete_grace = 3s;  // so that a dump soon refers to deleted chunks
  if (seed % 3 != 0) cluster.server.store.inline_limit_bytes = 2 * kBlockSizeBytes;  // only the value log has rot
  return cluster;
}

FaultOptions faults_of_site(uint64_t seed, uint32_t kinds) {
  kinds &= ~kPassingTrouble;  // this run does not end a master immediately after a fatal error
  return {.seed = seed, .kinds = kinds, .rough = (kinds & kRough) != 0 && seed % 4 == 3, .local_names = true};
}

}  // namespace

uint64_t seed_of_small_site(Random& random) {
  for (;;) {
    const uint64_t seed = random.next_u64();
    if (masters_of(seed) == 1 && !codes_chunks(seed) && !has_late_return(seed, kAllFaults)) return seed;
  }
}

BusySite::BusySite(Simulator& simulator, const std::string& name, uint64_t seed, RunRecord& record, FaultedRun& run)
    : SimSite(simulator, name, options_of_site(seed, record.options())),
      seed_(seed),
      record_(record),
      random_(make_seeded_random(seed ^ 0x517e)),
      faults_(*this, *random_, run, faults_of_site(seed, record.options().faults)) {}

void BusySite::prepare() {
  record_.must("starting " + name(), start());
  if (record_.ok() && seed_ % 5 == 0)
    record_.must("a trash", observe(change_trees(observer(), top(), SetTreeOp{.trash_ms = 3'600'000})));
  if (!record_.ok() || !codes_chunks(seed_)) return;
  ColdUser& cold = cold_.emplace(cluster());
  record_.must("a cold goal", cold.set_cold_goal(top(), kFourPlusTwo.number));
  cold.change_goals(seed_);
}

TreePicture BusySite::read_tree(InodeId directory) {
  if (!record_.ok()) return {};
  return record_.must("reading a tree at " + name(), picture(directory, was_recovered_));
}

Task<void> BusySite::write(std::shared_ptr<TreeChanger> writer) {
  const bool changes_settings = seed_ % 11 < 5;
  while (steps_left_ > 0) {
    --steps_left_;
    Task<std::string> step = changes_settings && random_->chance(1, 10) ? writer->change_settings() : writer->step();
    const std::string done = co_await std::move(step);
    record_.tell(name() + " " + done);
    const size_t colon = done.find(": ");
    const std::string call = colon == std::string::npos ? done : done.substr(colon + 2);
    record_.result().count_call(call.substr(0, call.find_first_of(", ")));
    co_await sleep_on(cluster().mount_node(SiteFaults::kWritingMount), 1ms * random_->below(50));
  }
  co_await writer->close_file();
}

void BusySite::tend_writer() {
  FileSystem* fs = cluster().file_system(SiteFaults::kWritingMount);
  if (fs == nullptr || steps_left_ == 0 || is_writing()) return;
  // A lost file from /outside would rightly stop the mirror.
  auto writer = std::make_shared<TreeChanger>(*fs, top(), lost_chunks_ > 0 ? top() : outside(), random_->next_u64());
  writer_ = writer;
  cluster().mount_node(SiteFaults::kWritingMount).spawn(write(std::move(writer)));
}

void BusySite::recover(const std::string& dump) {
  if (!record_.ok()) return;
  steps_left_ = 0;
  was_recovered_ = true;
  lost_chunks_ += record_.must("recovering " + name(), recover_from_dump(*this, dump));
  if (lost_chunks_ > 0) record_.count("a dump with lost chunks");
}

void BusySite::finish() {
  RunResult& result = record_.result();
  if (!cluster().fatal().empty()) record_.fail(cluster().fatal());
  const std::string wrong = record_.ok() ? MasterStates(cluster()).compare_when_caught_up() : "";
  std::istringstream findings(wrong);
  for (std::string finding; std::getline(findings, finding);) {
    if (lost_chunks_ == 0 || !finding.contains(": no-copy: ")) record_.fail(finding);
  }
  if (cold_)
    result.coded += std::ranges::count_if(cold_->chunks(), [](const auto& one) { return one.chunk.is_coded(); });
  result.masters = std::max(result.masters, cluster().wanted_masters().size());
  for (const auto& [fault, count] : faults_.counts()) {
    result.counts["fault: " + fault] += count;
    result.faults += count;
  }
}

}  // namespace cairn::mirror
