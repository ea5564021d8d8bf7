#include "fs/admin/doctor/machine_checks.h"

#include <array>
#include <fcntl.h>
#include <fmt/core.h>
#include <fmt/ranges.h>
#include <sstream>
#include <sys/utsname.h>
#include <unistd.h>

#include "common/base/quantity.h"
#include "common/runtime/resource_limits.h"
#include "fs/admin/doctor/tool_output.h"
#include "fs/admin/local/local_cluster.h"
#include "fs/admin/mounts/mount_tools.h"

namespace cairn {

namespace {

constexpr uint64_t kMountFilesMin = 4096;
constexpr uint64_t kMountMemoryMinBytes = 512 * kMiB;

struct KernelGain {
  std::string_view feature;  // see KernelChannel::missing_features()
  std::string_view since;
  std::string_view without;
};
constexpr auto kKernelGains = std::to_array<KernelGain>({
    {.feature = "kill_privileges", .since = "5.12", .without = "each write needs a further request"},
    {.feature = "expire_only",
     .since = "6.5",
     .without = "removing a file that another mount has just used waits up to half a second"},
    {.feature = "direct_mmap",
     .since = "6.6",
     .without = "files that several mounts write cannot bypass the page cache if they are mapped"},
    {.feature = "idmap", .since = "6.12", .without = "containers cannot use idmapped mounts"},
    {.feature = "prune", .since = "6.18", .without = "the size of a mount's cache is not a firm limit"},
});

// Judges by the kernel's offer to the mounts. Its version says little, because distributions port features back.
void check_kernel(const MachineFacts& facts, Diagnosis& diagnosis) {
  std::vector<std::string> costs;
  for (const auto& [feature, since, without] : kKernelGains) {
    if (facts.missing_features.contains(feature)) costs.push_back(fmt::format("{} (before {})", without, since));
  }
  if (costs.empty()) return;
  diagnosis.findings.push_back(
      {"machine", "kernel", false,
       fmt::format("mounts on this Linux {} lack features: {}", facts.kernel, fmt::join(costs, "; ")),
       "Cairn works with it; a newer kernel is faster"});
}

std::vector<std::string> failed_units() {
  std::vector<std::string> units;
  if (::access("/run/systemd/system", F_OK) != 0) return units;
  std::istringstream lines(tool_output("systemctl list-units --failed --plain --no-legend 'cairn*'"));
  for (std::string line; std::getline(lines, line);)
    units.push_back(line.substr(0, line.find(' ')));
  return units;
}

}  // namespace

MachineFacts look_at_machine() {
  MachineFacts facts{
      .files_max = usable_files(), .memory_bytes = usable_memory_bytes(), .failed_units = failed_units()};
  if (utsname names{}; ::uname(&names) == 0) facts.kernel = static_cast<const char*>(names.release);
  if (!OwnedFile(::open("/dev/fuse", O_RDWR | O_CLOEXEC))) facts.fuse_error = errno_error("/dev/fuse").context;
  facts.lacks_fusermount = ::geteuid() != 0 && !find_program("fusermount3");
  facts.request_timeout_warning = request_timeout_warning(file_end("/proc/sys/fs/fuse/max_request_timeout", kKiB),
                                                          file_end("/proc/sys/fs/fuse/default_request_timeout", kKiB));
  const std::string panics = hung_task_warning(file_end("/proc/sys/kernel/hung_task_panic", kKiB));
  for (const KernelMount& mount : kernel_mounts()) {
    const std::optional<MountRecord> record = record_of(mount);
    if (record) facts.missing_features += record->missing_features + ',';
    if (record && record->mountpoint == mount.mountpoint && !record->why_sync_names.empty())
      facts.slow_mounts.emplace_back(mount.mountpoint, record->why_sync_names);
    const Result<void> runs = record ? check_not_stopped(*record) : Result<void>();
    if (!runs) facts.stopped_mounts.push_back(mount.mountpoint + ": " + runs.error().context);
    if (!panics.empty() && record && runs && is_on_hard_mount(mount.mountpoint)) facts.hung_task_warning = panics;
    if (!record && is_dead_mount(mount.mountpoint)) facts.dead_mounts.push_back(mount.mountpoint);
  }
  return facts;
}

void check_machine(const MachineFacts& facts, Diagnosis& diagnosis) {
  diagnosis.checked.emplace_back("machine");
  const auto add = [&diagnosis](const char* check, bool problem, std::string text, std::string remedy) {
    diagnosis.findings.push_back({"machine", check, problem, std::move(text), std::move(remedy)});
  };
  // A server needs no FUSE, so these are only notes.
  if (!facts.fuse_error.empty()) {
    add("fuse", false, "this user cannot mount here: " + facts.fuse_error,
        "run 'modprobe fuse' and 'chmod 666 /dev/fuse'; give a container '--device /dev/fuse'");
  }
  if (facts.lacks_fusermount)
    add("fusermount", false, "only root can mount: fusermount3 is missing", "install the package fuse3");
  check_kernel(facts, diagnosis);
  if (!facts.request_timeout_warning.empty())
    add("request_timeout", true, facts.request_timeout_warning, "set both sysctls fs.fuse.*_request_timeout to 0");
  if (!facts.hung_task_warning.empty())
    add("hung_task_panic", true, facts.hung_task_warning,
        "set the sysctl kernel.hung_task_panic to 0, or mount with -o soft");
  if (facts.files_max < kMountFilesMin) {
    add("open_files", true,
        fmt::format("a process may open only {} files, which limits a mount's connections", facts.files_max),
        "raise the hard limit (ulimit -Hn, LimitNOFILE) to 65536 or more");
  }
  if (facts.memory_bytes < kMountMemoryMinBytes) {
    add("memory", false,
        fmt::format("a process may use only {}, so a mount caches and buffers little", human_bytes(facts.memory_bytes)),
        "give the machine or the container 1 GiB or more");
  }
  for (const std::string& unit : facts.failed_units)
    add("unit", true, "the unit " + unit + " has failed", "'journalctl -u " + unit + "' shows why");
  for (const std::string& path : facts.dead_mounts)
    add("dead_mount", true, "the process of the mount " + path + " has ended", "mount it again with 'cairn mount'");
  for (const std::string& text : facts.stopped_mounts)
    add("stopped_mount", true, text, "continue its processes with 'kill -CONT'");
  for (const auto& [path, why] : facts.slow_mounts) {
    add("durable_close", false,
        fmt::format("on {}, each close and each new name waits for the servers' disks, because {}", path, why),
        "for faster small files, let root mount on the host; or use '-o names=local', and always end with 'cairn "
        "umount'");
  }
}

}  // namespace cairn
