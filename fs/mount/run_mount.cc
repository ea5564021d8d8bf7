#include "fs/mount/run_mount.h"

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <fcntl.h>
#include <filesystem>
#include <fmt/format.h>
#include <fstream>
#include <poll.h>
#include <sys/prctl.h>
#include <unistd.h>
#include <utility>

#include "common/base/build_info.h"
#include "common/base/error_words.h"
#include "common/base/printable.h"
#include "common/runtime/boot_clock.h"
#include "common/runtime/posix_disk.h"
#include "fs/client/master/end_session.h"
#include "fs/fuse/kernel_mount.h"
#include "fs/mount/cache_folder.h"
#include "fs/mount/gate/gate_place.h"
#include "fs/mount/guardian.h"
#include "fs/mount/inherited_files.h"
#include "fs/mount/mount_process.h"
#include "fs/mount/mount_registry.h"
#include "fs/mount/restart/kept_credentials.h"
#include "fs/mount/restart/successor.h"
#include "fs/mount/restart/supervised_start.h"
#include "fs/mount/user_mount.h"

namespace cairn {

namespace {

// Prints an error, and returns the exit status for it.
int complain(std::string_view text) {
  std::fprintf(stderr, "cairn: %s\n", printable(text).c_str());
  return 1;
}

Result<void> check_device() {
  if (::access("/dev/fuse", R_OK | W_OK) == 0) return {};
  if (errno == ENOENT) {
    return Error(
        ErrorCode::kNotFound,
        "/dev/fuse does not exist: load the kernel module (modprobe fuse), or add the device to the container");
  }
  return Error(
      ErrorCode::kPermission,
      "this user has no permission to open /dev/fuse: restore the default permissions with 'chmod 666 /dev/fuse'");
}

// Returns an error if this is already a live Cairn mount. Unmounts one whose process is dead.
Result<void> check_existing(const std::string& mountpoint) {
  std::vector<KernelMount> mounts = kernel_mounts();
  auto own = std::ranges::find(mounts.rbegin(), mounts.rend(), mountpoint, &KernelMount::mountpoint);
  if (own == mounts.rend()) return {};
  std::unique_ptr<Disk> disk = make_posix_disk();
  Result<MountRecord> record = find_mount(*disk, mountpoint);
  bool served = record && !record->left;
  if (served || !is_dead_mount(mountpoint)) {
    std::string by = served ? " (process " + std::to_string(record->process.pid) + ")" : "";
    return Error(ErrorCode::kBusy, mountpoint + " is already a Cairn mount of " + masters_of_source(own->source) + by);
  }
  PinnedMount(mountpoint).detach();
  return {};
}

// After umount(8), a mount's process may write back data for minutes, but it renames its run file immediately.
Result<void> wait_until_left(const std::string& mountpoint) {
  constexpr int kWaitMaxMs = 10'000;
  constexpr int kLookEveryMs = 20;
  std::unique_ptr<Disk> disk = make_posix_disk();
  for (int waited_ms = 0;; waited_ms += kLookEveryMs) {
    Result<MountRecord> before = find_mount(*disk, mountpoint);
    if (!before || before->left) return {};
    if (waited_ms >= kWaitMaxMs) {
      constexpr const char* kText =
          "process {} still serves {}, which was unmounted; `cairn umount {}` waits for it, or says what uses it";
      return Error(ErrorCode::kBusy, fmt::format(kText, before->process.pid, mountpoint, mountpoint));
    }
    ::poll(nullptr, 0, kLookEveryMs);
  }
}

// A mount hides everything below its mountpoint. If the mount itself used a path there, it would wait for itself.
Result<void> check_nothing_hidden(const MountOptions& options) {
  auto hidden = [&options](const std::string& path) {
    std::error_code failed;
    std::string real = std::filesystem::weakly_canonical(path, failed).string() + "/";
    return real.starts_with(options.mountpoint + "/");
  };
  if (hidden(mount_run_folder())) {
    return Error(ErrorCode::kInvalid, "the mount would hide its own run files in " + mount_run_folder() +
                                          ": set CAIRN_RUN_DIR to a directory outside the mountpoint");
  }
  for (const Address& master : options.client.masters) {
    if (master.kind != Address::Kind::kUnix || !hidden(master.host_or_path)) continue;
    return Error(ErrorCode::kInvalid, "the master's socket " + master.host_or_path +
                                          " is below the mountpoint, which would hide it: use another mountpoint");
  }
  return {};
}

// Makes the mountpoint absolute and checks it.
Result<void> prepare(MountOptions& options) {
  if (options.mountpoint.empty()) return Error(ErrorCode::kInvalid, "no mountpoint was given");
  Result<void> device = check_device();
  if (!device) return device;
  std::error_code failed;
  std::filesystem::path absolute = std::filesystem::absolute(options.mountpoint, failed).lexically_normal();
  if (!absolute.has_filename()) absolute = absolute.parent_path();
  Result<void> existing = check_existing(absolute.string());
  if (!existing) return existing;
  if (options.makes_mountpoint) std::filesystem::create_directories(absolute, failed);
  std::filesystem::path real = std::filesystem::canonical(absolute, failed);
  if (failed) {
    return errno_error("mountpoint " + absolute.string(), failed);
  }
  if (!std::filesystem::is_directory(real, failed)) {
    return Error(ErrorCode::kNotDirectory, "mountpoint " + real.string() + " is not a directory");
  }
  options.mountpoint = real.string();
  Result<void> may = check_user_mount(options.mountpoint, options.allow_other.value_or(false));
  if (may) may = check_nothing_hidden(options);
  if (may && real != absolute) may = check_existing(options.mountpoint);
  return may ? wait_until_left(options.mountpoint) : may;
}

Result<std::shared_ptr<Credentials>> secure(RealWorld& world, const MountOptions& options) {
  const int file = options.kept_credentials;
  const bool planned = options.succession && options.succession->planned;  // a remount may move to other files
  Result<std::shared_ptr<Credentials>> secured = use_tls(world, options.tls, PeerRole::kClient, options.tls_folders,
                                                         planned ? std::nullopt : kept_credentials(file));
  if (!secured || !*secured) return secured;
  keep_credentials(file, (*secured)->pems());
  (*secured)->on_loaded([file](const TlsPems& pems) { keep_credentials(file, pems); });
  return secured;
}

int serve(MountOptions options, GuardianLink& guardian, Readiness& readiness) {
  std::unique_ptr<RealWorld> world = RealWorld::make({.poll = options.poll, .io_threads = options.client.threads});
  set_build_info(world->metrics(), options.client.program);
  Result<std::shared_ptr<Credentials>> secured = secure(*world, options);
  if (!secured) {
    readiness.failed(in_words(secured.error()));
    return 1;
  }
  DiskCacheOptions& cache = options.client.disk_cache;
  cache.prepare = [folder = std::make_shared<CacheFolder>(cache.folder, options.mountpoint)] { return folder->open(); };
  MountProcess process(*world, std::move(options), std::move(*secured), guardian, readiness);
  return world->run(process.run());
}

// For the watchdog's last action after a mount has died. Limited, because callers wait for the watchdog to exit.
constexpr Duration kEndSessionWait = std::chrono::seconds(5);

Task<int> end_session_of(World* world, const MountOptions* options, SessionId session) {
  Result<void> ended = co_await end_session(*world, options->client.masters, session, kEndSessionWait);
  if (ended) {
    log_info("mount.session_ended", "session={}", session);
  } else {
    log_warning("mount.session_not_ended", "session={} error={}", session, cairn::quoted(ended.error().message()));
  }
  co_return 0;
}

void end_dead_session(const MountOptions& options, SessionId session) {
  if (options.connect) return;  // tests have no cluster
  std::unique_ptr<RealWorld> world = RealWorld::make({});
  Result<std::shared_ptr<Credentials>> secured = secure(*world, options);
  if (!secured) {
    log_warning("mount.session_not_ended", "session={} error={}", session, cairn::quoted(secured.error().message()));
    return;
  }
  world->run(end_session_of(world.get(), &options, session));
}

// A successor must not open a log on its own mount, which it does not serve yet.
bool logs_to_mount(const MountOptions& options) {
  return options.log_file.starts_with(options.mountpoint + "/");
}

// Describes the mount for its watchdog, and sets `kept_credentials`. `options` must outlive the result.
GuardedMount guarded(MountOptions& options, MountKeeper* keeper) {
  GuardedMount mount{.mountpoint = options.mountpoint,
                     .loop_stands_at_most = options.loop_stands_at_most,
                     .end_session = [&options](SessionId session) { end_dead_session(options, session); },
                     .arguments = {"cairn", "mount", options.source, options.mountpoint},
                     .succession = options.succession};
  const int own_namespace = options.succession ? options.succession->mount_namespace : -1;
  mount.mount_namespace = own_namespace >= 0 ? own_namespace : open_mount_namespace().release();
  if (!options.restart || options.source.empty()) return mount;
  Result<int> memory =
      options.succession ? options.succession->files.memory : StateMemory::create(options.client.write_buffer_bytes);
  if (!memory) {
    log_warning("mount.no_restarts", "error={}", cairn::quoted(memory.error().message()));
    return mount;
  }
  mount.memory = *memory;
  const int inherited = options.succession ? options.succession->credentials : -1;
  options.kept_credentials = mount.credentials = inherited >= 0 ? inherited : create_kept_credentials();
  mount.keeper = keeper;
  mount.is_standby = options.is_standby;
  mount.reopens_log = !logs_to_mount(options);
  mount.arguments.insert(mount.arguments.end(), options.arguments.begin(), options.arguments.end());
  mount.standby_arguments.assign(mount.arguments.begin() + 2, mount.arguments.end());
  if (!options.log_file.empty()) mount.arguments.push_back("--log-file=" + options.log_file);
  if (keeper && options.stay > Duration::zero()) {
    mount.stay = options.stay;
    mount.arguments.push_back(fmt::format("--stay={}", options.stay / std::chrono::seconds(1)));
    if (options.makes_mountpoint) mount.arguments.emplace_back("--mkdir");
  }
  return mount;
}

void warn_of_kernel_settings(const MountOptions& options) {
  auto setting = [](const char* name) {
    std::ifstream file("/proc/sys/" + std::string(name));
    std::string text;
    std::getline(file, text);
    return text;
  };
  for (const std::string& warning :
       {request_timeout_warning(setting("fs/fuse/max_request_timeout"), setting("fs/fuse/default_request_timeout")),
        options.client.hard ? hung_task_warning(setting("kernel/hung_task_panic")) : std::string()}) {
    if (!warning.empty()) std::fprintf(stderr, "cairn: warning: %s\n", warning.c_str());
  }
}

// Waits for the message that Readiness sends.
int wait_until_ready(int fd) {
  std::string said;
  char part[512];
  for (;;) {
    ssize_t got = ::read(fd, part, sizeof part);
    if (got < 0 && errno == EINTR) continue;
    if (got <= 0) break;
    said.append(part, static_cast<size_t>(got));
    if (said == "ready\n") return 0;
  }
  if (said.ends_with('\n')) said.pop_back();
  return complain(said.empty() ? "the mount's process died before it was ready" : said);
}

// Closes all descriptors except `ready`, and redirects the standard ones.
void leave_terminal(const std::string& log_file, int ready) {
  // The caller may have files open. A lock on one, for example, would be held as long as the mount exists.
  for (const int fd : further_descriptors()) {
    if (fd != ready) ::close(fd);
  }
  [[maybe_unused]] int changed = ::chdir("/");  // do not keep a directory busy
  int null = ::open("/dev/null", O_RDWR | O_CLOEXEC);
  int log = ::open(log_file.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0644);
  ::dup2(null, STDIN_FILENO);
  ::dup2(null, STDOUT_FILENO);
  ::dup2(log >= 0 ? log : null, STDERR_FILENO);  // for messages of a crash
  if (null > STDERR_FILENO) ::close(null);
  if (log > STDERR_FILENO) ::close(log);
}

int run_in_background(MountOptions options) {
  if (options.log_file.empty()) options.log_file = new_mount_record(options.mountpoint, {}).log_file;
  std::error_code failed;
  options.log_file = std::filesystem::absolute(options.log_file, failed).string();
  std::filesystem::create_directories(std::filesystem::path(options.log_file).parent_path(), failed);
  // Stays open until the mount is ready: the reader of a FIFO would take a close for the end.
  const OwnedFile log(::open(options.log_file.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0644));
  if (!log) complain("warning: the mount has no log: " + errno_error(options.log_file).context);
  int ends[2];
  if (::pipe2(ends, O_CLOEXEC) != 0) {
    std::perror("cairn: pipe");
    return 1;
  }
  pid_t pid = ::fork();
  if (pid < 0) {
    std::perror("cairn: fork");
    return 1;
  }
  if (pid > 0) {
    ::close(ends[1]);
    int status = wait_until_ready(ends[0]);
    ::close(ends[0]);
    return status;
  }
  ::close(ends[0]);
  leave_terminal(options.log_file, ends[1]);
  if (options.wants_gate) leave_user_slice();
  start_logging("cairn-mount", options.log_level, options.log_file);
  GuardedMount mount = guarded(options, nullptr);
  mount.leaves_session = true;
  int status = run_guarded(mount, [&options, &ends](GuardianLink& guardian) {
    Readiness readiness(ends[1]);
    return serve(std::move(options), guardian, readiness);
  });
  ::_exit(status);
}

// Also for a watchdog in the background that has executed this program: it has left its terminal before.
int run_in_place(MountOptions options, MountKeeper* keeper) {
  start_logging("cairn-mount", options.log_level,
                options.succession && logs_to_mount(options) ? std::string() : options.log_file);
  return run_guarded(guarded(options, keeper), [&options](GuardianLink& guardian) {
    Readiness readiness(-1);
    int status = serve(std::move(options), guardian, readiness);
    if (!readiness.untold().empty()) complain(readiness.untold());
    return status;
  });
}

// Sets `succession` if the keeper has the mount. Otherwise prepares a new one.
Result<void> find_or_prepare(MountOptions& options, MountKeeper* keeper) {
  if (keeper) {
    Result<std::optional<Succession>> held = take_held_mount(options, *keeper);
    if (!held) return held.error();
    options.succession = std::move(*held);
    if (options.succession) return {};
  }
  if (options.is_standby) return Error(ErrorCode::kNotFound, options.mountpoint + ": the mount has ended");
  const std::string held_as = options.mountpoint;
  if (Result<void> prepared = prepare(options); !prepared) return prepared;
  // Resolving it would access the mount while no process serves it.
  if (keeper && held_as != options.mountpoint) {
    const std::string real = std::exchange(options.mountpoint, held_as);
    return Error(ErrorCode::kInvalid, "with --hold, use " + real + " instead of a symlink to it");
  }
  warn_of_kernel_settings(options);
  return {};
}

}  // namespace

int run_mount(MountOptions options) {
  if (options.only_check) {
    Result<void> able = check_successor(options, options.succession->files.memory);
    if (able) std::puts("ready");
    return able ? 0 : complain(able.error().context);
  }
  std::unique_ptr<MountKeeper> keeper;
  // The kernel has named the process after the descriptor or link that was executed.
  if (options.succession || options.is_idle || options.is_standby) ::prctl(PR_SET_NAME, "cairn");
  if (options.succession) {
    for (int fd : options.succession->descriptors())
      ::fcntl(fd, F_SETFD, FD_CLOEXEC);
    if (!options.hold.empty()) keeper = MountKeeper::make(options.hold, options.mountpoint, options.succession->keeper);
    return run_in_place(std::move(options), keeper.get());
  }
  if (!options.hold.empty()) {
    options.mountpoint = absolute_mountpoint(options.mountpoint);
    keeper = MountKeeper::make(options.hold, options.mountpoint, -1);
    if (options.is_idle && !wait_until_needed(*keeper)) return 0;
  }
  const TimePoint until = boot_time_now() + options.stay;
  for (std::string reported;;) {
    const Result<void> found = find_or_prepare(options, keeper.get());
    if (found) break;
    if (std::exchange(reported, found.error().context) != found.error().context) complain(reported);
    if (boot_time_now() >= until) return 1;
    if (!pause_before_retry()) return 0;
  }
  return options.foreground ? run_in_place(std::move(options), keeper.get()) : run_in_background(std::move(options));
}

}  // namespace cairn
