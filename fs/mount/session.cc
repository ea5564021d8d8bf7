#include "fs/mount/session.h"

#include <algorithm>
#include <ranges>
#include <sched.h>
#include <unistd.h>
#include <utility>

#include "common/base/log.h"
#include "fs/client/ahead/sequential_reads.h"
#include "fs/fuse/kernel_mount.h"
#include "fs/mount/gate/gate_loop.h"
#include "fs/mount/restart/process_lock.h"

namespace cairn {

namespace {

std::string source_of(const MountOptions& options) {
  if (options.source.starts_with("cairn#")) return options.source;  // `mount -a` compares it with the text in fstab
  std::string masters;
  for (const Address& master : options.client.masters)
    masters += (masters.empty() ? "" : ",") + short_address(to_string(master));
  return "cairn#" + masters;
}

// libfuse splits options at commas.
std::string escaped(std::string_view text) {
  std::string out;
  for (char c : text) {
    if (c == ',' || c == '\\') out += '\\';
    out += c;
  }
  return out;
}

// "a//b/" becomes "/a/b", and "/" becomes empty.
std::string path_from_root(std::string_view subdir) {
  std::string path;
  for (const auto part : std::views::split(subdir, '/')) {
    const std::string_view name(part);
    if (!name.empty() && name != ".") path.append("/").append(name);
  }
  return path;
}

std::vector<std::string> libfuse_arguments(const MountOptions& options, bool is_on_device = false) {
  const std::string source = is_on_device ? source_as_name(source_of(options)) : source_of(options);
  std::string list =
      "subtype=cairn,default_permissions,max_read=" + std::to_string(kFuseMaxIoBytes) + ",fsname=" + escaped(source);
  if (is_on_device) list += ",blkdev,blksize=" + std::to_string(::getpagesize());
  if (options.allow_other.value_or(::geteuid() == 0)) list += ",allow_other";
  if (options.client.read_only) list += ",ro";
  if (options.no_suid) list += ",nosuid";
  if (options.no_dev) list += ",nodev";
  if (options.no_exec) list += ",noexec";
  if (options.no_atime) list += ",noatime";
  // By default, libfuse adds nosuid and nodev.
  if (::geteuid() == 0 && !options.no_suid) list += ",suid";
  if (::geteuid() == 0 && !options.no_dev) list += ",dev";
  for (const std::string& option : options.selinux_options)
    list += "," + escaped(option);
  if (!options.extra_options.empty()) list += "," + options.extra_options;
  return {"cairn", "-o", list};
}

// The replayer of an earlier process may still make a call, even if this one has other options.
std::unique_ptr<RealReplayer> replayer_for(RealWorld& world, const MountOptions& options) {
  if (options.inotify == InotifyMode::kOff && !options.client.memory->has_had_replayer()) return nullptr;
  return std::make_unique<RealReplayer>(world, options.mountpoint, options.memory_file);
}

}  // namespace

FuseSession::FuseSession(RealWorld& world, FileSystem& file_system, const MountOptions& options, InodeId root,
                         LoopWatch& watch)
    : world_(world),
      options_(options),
      replayer_(replayer_for(world, options)),
      server_(world, file_system,
              {.features = options.kernel,
               .read_only = options.client.read_only,
               .conflict_time = options.conflict_time,
               .request_timeout = options.client.request_timeout,
               .max_background = options.max_background,
               .inodes_max = options.client.cache_entries,
               .root = root,
               .root_path = path_from_root(options.subdir),
               .pages = kernel_pages(),
               .threads = options.client.threads,
               .on_reader_start =
                   [memory = options.memory_file] {
                     if (memory >= 0) ProcessLock(memory).join_for_life();
                   },
               .memory = options.client.memory,
               .replayer = replayer_.get(),
               .inotify = options.inotify},
              [this] { give_up(); }),
      loop_(watch),
      agreed_(world.executor()),
      end_(world.executor()) {}

Result<void> FuseSession::mount() {
  const Result<void> mounted = mount_with(libfuse_arguments(options_));
  return mounted ? begin_serving() : mounted;
}

// The loop must serve the device meanwhile. The thread has a working directory of its own, where the source is found.
Task<Result<void>> FuseSession::mount_on(int block_device) {
  const Result<OwnedFile> folder = name_device(block_device, source_as_name(source_of(options_)));
  if (!folder) co_return folder.error();
  auto mount_there = [this, there = folder->fd()]() -> Result<void> {
    if (::unshare(CLONE_FS) != 0 || ::fchdir(there) != 0) return errno_error("finding the loop device");
    return mount_with(libfuse_arguments(options_, /*is_on_device=*/true));
  };
  const std::unique_ptr<BlockingPool> pool = world_.make_pool("gate", 1);
  const Result<void> mounted = co_await pool->run(mount_there);
  co_return mounted ? begin_serving() : mounted;
}

Result<void> FuseSession::mount_with(std::vector<std::string> arguments) {
  Result<void> opened = server_.open(std::move(arguments));
  // Without a file, the log goes to standard error, where the user also sees the system's reason for a refusal.
  if (opened) opened = server_.mount(options_.mountpoint, /*captures_messages=*/!options_.log_file.empty());
  if (!opened && !options_.selinux_options.empty())
    return Error(opened.code(), opened.error().context + "; does SELinux run here, and know " +
                                    options_.selinux_options.front() + "?");
  return opened;
}

Result<void> FuseSession::begin_serving() {
  std::vector<KernelMount> mounts = kernel_mounts();
  auto own = std::ranges::find(mounts.rbegin(), mounts.rend(), options_.mountpoint, &KernelMount::mountpoint);
  if (own == mounts.rend()) return Error(ErrorCode::kIo, options_.mountpoint + " was unmounted immediately");
  connection_ = KernelConnection(own->device_number, options_.mountpoint);
  device_ = std::make_unique<DeviceFile>(world_, device(), loop_);
  if (replayer_) replayer_->set_device_number(own->device_number);
  Result<void> attached = device_->prepare();
  if (attached) attached = server_.attach(*device_, device());
  if (!attached) return attached;
  watch();
  return {};
}

Result<void> FuseSession::take_over(const Succession& succession, std::unique_ptr<DeviceFile> device) {
  const MountFiles& files = succession.files;
  connection_ = KernelConnection(files.device_number, options_.mountpoint, files.control);
  device_ = std::move(device);
  if (replayer_) replayer_->set_device_number(files.device_number);
  KeptRequests::Blame blame = KeptRequests::Blame::kNone;
  if (succession.own_fault)
    blame = options_.client.starts_new_session ? KeptRequests::Blame::kAll : KeptRequests::Blame::kRequests;
  Result<void> done = server_.open(libfuse_arguments(options_));
  if (done) done = server_.attach(*device_, files.device);
  if (done) done = server_.take_over(blame);
  // Programs depend on a mount that exists already, so it continues.
  if (const Result<void> fits = server_.kernel().check_version(); done && !fits)
    log_warning("mount.old_kernel", "error={}", quoted(fits.error().message()));
  if (done) watch();
  return done;
}

int FuseSession::device() {
  return server_.device();
}

Task<Result<void>> FuseSession::initialised() {
  Result<void> agreed = co_await agreed_.future();
  if (agreed) agreed = server_.kernel().check_version();
  // The default of 128 KiB needs twice as many requests. With more, the kernel would fetch much that is never read.
  if (agreed && !connection_.set_read_ahead(kKernelReadAheadBytes / kKiB))
    log_info("fuse.read_ahead_unchanged", "reason={}", quoted("/sys/class/bdi is not writable"));
  co_return agreed;
}

void FuseSession::watch() {
  watch_ = world_.watch_readable(device(), [this] { receive_requests(); });
}

void FuseSession::receive_requests() {
  if (over_) return;
  Result<FuseServer::Served> served = server_.serve();
  if (!served) {
    log_error("fuse.receive_failed", "error={}", quoted(served.error().message()));
    end(SessionEnd::kFailed);
    return;
  }
  if (server_.agreed() && !agreed_.is_set()) agreed_.set({});
  if (*served == FuseServer::Served::kEnded) {
    end(gave_up_ ? SessionEnd::kFailed : SessionEnd::kUnmounted);
  } else if (*served == FuseServer::Served::kFull) {
    watch_.reset();
    server_.when_open([this] {
      if (!over_) watch();
    });
  } else if (*served == FuseServer::Served::kReading) {
    watch_.reset();
    server_.when_read([this] { receive_requests(); });
  } else if (!watch_) {
    watch();
  }
}

void FuseSession::end(SessionEnd why) {
  if (over_) return;
  over_ = true;
  watch_.reset();
  agreed_.set(Error(ErrorCode::kIo, "the mount ended before the kernel and libfuse agreed on a protocol version"));
  end_.set(why);
}

Task<SessionEnd> FuseSession::ended() {
  Result<SessionEnd> why = co_await end_.future();
  co_return why.value_or(SessionEnd::kFailed);
}

void FuseSession::give_up() {
  gave_up_ = true;
  abort();
}

Task<void> FuseSession::stop() {
  end(SessionEnd::kFailed);  // if it has not ended, stop receiving requests
  co_await server_.stop();
}

}  // namespace cairn
