#include "tests/sim/mirror/site_faults.h"

#include <utility>

namespace cairn::mirror {

namespace {
constexpr Duration kLongerThanASession = 13s;
constexpr Duration kRecoveryOfMirror = 3s;
constexpr Duration kTendEvery = 50ms;
constexpr uint64_t kFreeOnFullDisk = 128 * kMiB;  // below a store's reserve

FaultOptions with_clients(SimSite& site, FaultOptions options) {
  options.clients = {&site.cluster().mount_node(SiteFaults::kWritingMount), &site.pull_node(), &site.serve_node(),
                     &site.command_node()};
  return options;
}
}  // namespace

SiteFaults::SiteFaults(SimSite& site, Random& random, FaultedRun& run, FaultOptions options)
    : site_(site),
      simulator_(site.cluster().simulator()),
      random_(random),
      cluster_faults_(site.cluster(), random, run, with_clients(site, std::move(options))) {
  tend();
}

// In events, so that faults also heal while the test waits for one of its calls.
void SiteFaults::tend() {
  cluster_faults_.outages().run_due();
  cluster_faults_.tend();
  simulator_.after(kTendEvery, [this] { tend(); });
}

std::map<std::string, uint64_t> SiteFaults::counts() {
  std::map<std::string, uint64_t> all = counts_;
  for (const auto& [kind, count] : cluster_faults_.outages().counts())
    all[fault_names(kind)] = count;
  return all;
}

void SiteFaults::begin_one() {
  if (random_.chance(3, 4)) {
    if (disturbs_cluster_) cluster_faults_.begin_next();
  } else if (simulator_.now() >= calm_at_) {
    calm_at_ = simulator_.now() + kRecoveryOfMirror;
    const std::string fault = begin_fault_of_mirror();
    cluster_faults_.outages().run().tell("fault: " + fault + " at " + site_.name());
    ++counts_[fault];
  }
}

void SiteFaults::end_those_of_cluster() {
  if (!std::exchange(disturbs_cluster_, false)) return;
  cluster_faults_.finish();
  cluster_faults_.recover();
}

std::string SiteFaults::begin_fault_of_mirror() {
  switch (random_.below(7)) {
    case 0:
      SimSite::kill(site_.pull_node());
      return "kill-pull";
    case 1:
      SimSite::kill(site_.serve_node());
      return "kill-serve";
    case 2:
      SimSite::kill(site_.command_node());
      return "kill-command";
    case 3:
      stop_receiver(random_.chance(3, 4) ? site_.pull_node() : site_.command_node());
      return "stop-receiver";
    case 4:
      fill_all_disks();
      return "all-full";
    default:
      site_.wire().is_closed = true;
      return "cut-link";
  }
}

// Until its session has ended.
void SiteFaults::stop_receiver(SimNode& node) {
  if (!node.running() || node.paused()) return;
  node.pause();
  calm_at_ += kLongerThanASession;
  simulator_.after(kLongerThanASession, [&node] {
    if (node.paused()) node.resume();
  });
}

void SiteFaults::fill_all_disks() {
  const Duration time = some_time(random_, 3s);
  for (size_t server = 0; server < site_.cluster().servers(); ++server) {
    MemoryDisk& disk = site_.cluster().server(server).memory_disk();
    const Result<DiskSpace> space = disk.space("/");
    if (!space) continue;
    disk.set_capacity(space->total_bytes - space->free_bytes + kFreeOnFullDisk);
    simulator_.after(time, [&disk] { disk.set_capacity(SimClusterOptions{}.chunkserver_disk_bytes); });
  }
}

}  // namespace cairn::mirror
