#include "fs/mount/restart/successor.h"

#include <algorithm>
#include <cstdio>
#include <fmt/format.h>
#include <poll.h>
#include <sys/wait.h>
#include <unistd.h>
#include <utility>

#include "common/base/error_words.h"
#include "common/base/log.h"
#include "common/base/printable.h"
#include "common/runtime/boot_clock.h"
#include "common/runtime/posix_disk.h"
#include "fs/client/state/state_memory.h"
#include "fs/mount/mount_registry.h"
#include "fs/mount/restart/process_lock.h"

namespace cairn {

namespace {
// The previous process is killed with its watchdog, which takes a moment.
constexpr Duration kPreviousExitWait = std::chrono::seconds(10);
// Below the time that the watchdog gives a check, so that a failure names the masters.
constexpr Duration kCheckConnectWait = std::chrono::seconds(25);

Task<int> try_masters(World* world, ClientOptions options, Result<ClusterId>* outcome) {
  Result<std::unique_ptr<FileSystem>> connected = co_await FileSystem::connect(*world, std::move(options));
  *outcome = connected ? Result<ClusterId>((*connected)->cluster()) : connected.error();
  if (connected) (void)co_await (*connected)->close(world->clock().now() + std::chrono::seconds(2));
  co_return 0;
}

// This process must stay without threads.
bool passes_check(const MountOptions& options, int memory) {
  const pid_t child = ::fork();
  if (child == 0) {
    Result<void> able = check_successor(options, memory);
    if (!able) std::fprintf(stderr, "cairn: %s\n", printable(able.error().context).c_str());
    ::_exit(able ? 0 : 1);
  }
  int status = 1;
  return child > 0 && ::waitpid(child, &status, 0) == child && status == 0;
}

bool previous_process_ends(int memory) {
  ProcessLock lock(memory);
  for (const TimePoint until = boot_time_now() + kPreviousExitWait; lock.is_held(); ::poll(nullptr, 0, 2)) {
    if (boot_time_now() > until) return false;
  }
  return true;
}
// Returns whether the previous watchdog has handed the mount over.
Result<bool> claim_mount(const MountOptions& options, MountKeeper& keeper, const MountKeeper::Offer& offer) {
  if (Result<void> readable = StateMemory::check(offer.files.memory); !readable) return readable.error();
  if (offer.served && !options.is_standby && !passes_check(options, offer.files.memory))
    return Error(ErrorCode::kIo, options.mountpoint + " stays with its previous process");
  return keeper.claim(options.is_standby);
}

}  // namespace

Result<void> check_successor(const MountOptions& options, int memory) {
  Result<void> able = StateMemory::check(memory);
  if (!able) return able;
  ClientOptions client = options.client;
  client.mountpoint.clear();  // a session like that of a command
  client.mount_anyway = false;
  client.disk_cache = {};  // its disk may hang
  client.connect_timeout = std::min(client.connect_timeout, kCheckConnectWait);
  Result<std::vector<MountRecord>> mounts = list_mounts(*make_posix_disk());
  for (const MountRecord& record : mounts.value_or(std::vector<MountRecord>())) {
    if (record.mountpoint == options.mountpoint) add_masters(client.masters, record.masters);
  }
  std::unique_ptr<RealWorld> world = RealWorld::make({});
  Result<std::shared_ptr<Credentials>> secured = use_tls(*world, options.tls, PeerRole::kClient, options.tls_folders);
  if (!secured) return Error(secured.code(), in_words(secured.error()));
  Result<ClusterId> reached = ClusterId();
  world->run(try_masters(world.get(), std::move(client), &reached));
  if (!reached) return reached.error();
  // A remount has the mount's own list of masters, in which an old address may belong to another cluster by now.
  const ClusterId own(options.only_check ? 0 : StateMemory::cluster_of(memory));
  if (!own || own == *reached) return {};
  return Error(ErrorCode::kWrongCluster,
               fmt::format("{0} is a mount of cluster {1}, but these masters belong to cluster {2}: correct their "
                           "addresses. To change the cluster, stop the mount's programs, and run 'umount -l {0}'",
                           options.mountpoint, own, *reached));
}

Result<std::optional<Succession>> take_held_mount(const MountOptions& options, MountKeeper& keeper) {
  Result<std::optional<MountKeeper::Offer>> looked = keeper.look();
  if (!looked) return looked.error();
  std::optional<MountKeeper::Offer>& offer = *looked;
  if (!offer) return std::optional<Succession>();
  MountFiles& files = offer->files;
  if (files.memory < 0 || !files.connected()) {
    if (files.memory >= 0 && files.device < 0) log_error("mount.not_kept", "mountpoint={}", quoted(options.mountpoint));
    keeper.release(files);
    files.close();
    return std::optional<Succession>();
  }
  Result<bool> handed_over = claim_mount(options, keeper, *offer);
  if (handed_over && !previous_process_ends(files.memory))
    handed_over = Error(ErrorCode::kBusy, "the previous process of " + options.mountpoint + " still exists: kill it");
  if (!handed_over) {
    if (options.hold == "systemd") files.gate.abort();  // systemd keeps it without a limit, and `sync` would wait
    files.close();
    return handed_over.error();
  }
  return std::optional(
      Succession{.files = files,
                 .reason = *handed_over ? "handed over to a new 'cairn mount'" : "killed: its watchdog",
                 .planned = *handed_over,
                 .since = boot_time_now()});
}

}  // namespace cairn
