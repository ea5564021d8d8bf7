#include "fs/mount/gate/gate_place.h"

#include <cstdlib>
#include <fcntl.h>
#include <fmt/format.h>
#include <poll.h>
#include <string>
#include <sys/stat.h>
#include <unistd.h>

#include "fs/fuse/callers/proc_file.h"

namespace cairn {

namespace {
constexpr ino_t kFirstPidNamespace = 0xEFFFFFFC;  // PROC_PID_INIT_INO
constexpr int kScopeWaitMs = 5000;

bool runs_in_user_slice() {
  return is_in_user_slice(read_proc(0, "cgroup"));
}

// Otherwise this process's id would name another process there.
bool shares_pids_with_systemd() {
  return read_proc(1, "comm") == "systemd\n" && read_proc(0, "stat").starts_with(std::to_string(::getpid()) + " ");
}
}  // namespace

// Only the line of cgroup v2 counts: systemd freezes nothing under v1.
bool is_in_user_slice(std::string_view cgroups) {
  constexpr std::string_view kLine = "\n0::/user.slice/";
  return cgroups.starts_with(kLine.substr(1)) || cgroups.contains(kLine);
}

// The scope stops like cairn-mount@.service: after its users, before the network and the machine's servers, and with
// time for its data. It survives an OOM kill of one process; before version 253, systemd refuses that property.
void leave_user_slice() {
  if (::geteuid() != 0 || !runs_in_user_slice() || !shares_pids_with_systemd()) return;
  const std::string command = fmt::format(
      "start() {{ busctl call --timeout=5 org.freedesktop.systemd1 /org/freedesktop/systemd1 "
      "org.freedesktop.systemd1.Manager "
      "StartTransientUnit 'ssa(sv)a(sa(sv))' cairn-mount-{0}.scope fail \"$@\" PIDs au 1 {0} Slice s system.slice "
      "Description s 'Cairn mount' After as 3 network.target network-online.target cairn-servers.target "
      "Before as 2 remote-fs.target systemd-user-sessions.service TimeoutStopUSec t 330000000 "
      "CollectMode s inactive-or-failed 0 >/dev/null; }}; start 8 OOMPolicy s continue 2>/dev/null || start 7",
      ::getpid());
  // NOLINTNEXTLINE(bugprone-command-processor,cert-env33-c,concurrency-mt-unsafe): a fixed command, before any thread
  if (std::system(command.c_str()) != 0) return;
  for (int waited_ms = 0; waited_ms < kScopeWaitMs && runs_in_user_slice(); ++waited_ms)
    ::poll(nullptr, 0, 1);
}

Result<void> check_gate_place() {
  if (::geteuid() != 0) return Error(ErrorCode::kPermission, "only root can use loop devices");
  if (runs_in_user_slice())
    return Error(ErrorCode::kNotSupported, "the mount runs in user.slice, which systemd freezes before a suspend");
  return {};
}

bool is_in_pid_namespace() {
  struct stat found{};
  return ::stat("/proc/self/ns/pid", &found) != 0 || found.st_ino != kFirstPidNamespace;
}

OwnedFile open_mount_namespace() {
  return OwnedFile(::open("/proc/self/ns/mnt", O_RDONLY | O_CLOEXEC));
}

}  // namespace cairn
