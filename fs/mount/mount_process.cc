#include "fs/mount/mount_process.h"

#include <algorithm>
#include <csignal>
#include <cstdlib>
#include <fmt/format.h>
#include <iterator>
#include <sys/prctl.h>
#include <unistd.h>
#include <utility>

#include "common/base/error_words.h"
#include "common/base/log.h"
#include "common/base/log_thread.h"
#include "common/rpc/masters_file.h"
#include "common/runtime/backoff.h"
#include "common/runtime/notify_ready.h"
#include "fs/fuse/caches/kernel_inode.h"
#include "fs/fuse/callers/own_users.h"
#include "fs/fuse/kernel_mount.h"

namespace cairn {

namespace {

// How long after SIGTERM programs can still use open files. Then they get ENOTCONN.
constexpr Duration kDetachGrace = std::chrono::seconds(3);

// One request to end may arrive as several signals: a service manager signals each process, and the watchdog passes its
// signal on. If the watchdog is killed, one signal comes for each of its threads.
constexpr Duration kOneRequest = std::chrono::seconds(1);
constexpr Duration kLastAttempt = std::chrono::seconds(5);  // after `flush_timeout`
constexpr Duration kLookForSignal = std::chrono::milliseconds(200);
constexpr size_t kUnsyncedLogged = 20;
constexpr Duration kFlushForSuccessor = std::chrono::seconds(4);
constexpr std::chrono::milliseconds kLogWaitAtHandOver(20);
// Stands for the directory of `subdir` until a master has answered. No file has this number.
constexpr InodeId kUnknownRoot{uint64_t{1} << 61};
constexpr Duration kFindRootAgain = std::chrono::seconds(1);
constexpr Duration kListenAgain = std::chrono::seconds(1);

Task<Result<std::unique_ptr<FileSystem>>> connect_file_system(World& world, const MountOptions& options) {
  return options.connect ? options.connect(world, options.client) : FileSystem::connect(world, options.client);
}

// Finds the directory at this path of the cluster. Does not follow symlinks, which may lead anywhere.
Task<Result<InodeId>> find_root(FileSystem* file_system, std::string path) {
  InodeId found = kRootInode;
  for (size_t begin = 0; begin < path.size();) {
    size_t end = std::min(path.find('/', begin), path.size());
    std::string name = path.substr(begin, end - begin);
    begin = end + 1;
    if (name.empty() || name == ".") continue;
    if (name == "..") co_return Error(ErrorCode::kInvalid, "subdir " + path + ": the path must not contain '..'");
    Result<Entry> entry = co_await file_system->lookup(found, name);
    if (!entry) co_return entry.error().in("subdir " + path);
    std::string upto = path.substr(0, end);
    if (!entry->attributes.inode) co_return Error(ErrorCode::kNotFound, "subdir " + upto + " does not exist");
    if (entry->attributes.type != FileType::kDirectory)
      co_return Error(ErrorCode::kNotDirectory, "subdir " + upto + " is not a directory");
    found = entry->attributes.inode;
  }
  co_await file_system->set_subdir(found);
  co_return found;
}

// How often the run file is compared with the current masters.
constexpr Duration kNoteMastersInterval = std::chrono::seconds(1);

std::string text_of(const std::vector<Address>& masters) {
  std::string text;
  for (const Address& master : masters) {
    if (!text.empty()) text += ',';
    text += to_string(master);
  }
  return text;
}

}  // namespace

void Readiness::tell(const std::string& text) {
  if (!pipe_) return;
  [[maybe_unused]] ssize_t written = ::write(pipe_.fd(), text.data(), text.size());  // the reader may be gone
  pipe_ = {};
}

void Readiness::ready() {
  if (pipe_) {
    ::setsid();  // see GuardedMount::leaves_session
  } else {
    notify_ready();  // a foreground mount may be a systemd service
  }
  tell("ready\n");
}

void Readiness::failed(const std::string& why) {
  if (!pipe_) untold_ = why;
  tell(why + "\n");
}

MountProcess::MountProcess(RealWorld& world, MountOptions options, std::shared_ptr<const Credentials> credentials,
                           GuardianLink& guardian, Readiness& readiness)
    : world_(world),
      options_(std::move(options)),
      credentials_(std::move(credentials)),
      guardian_(guardian),
      readiness_(readiness),
      record_(new_mount_record(options_.mountpoint, text_of(options_.client.masters))),
      pool_(world.make_pool("mount", 2)),
      run_files_(world),
      syncs_(world, options_,
             [this](const std::string& why) {
               record_.why_sync_names = why;
               record_outdated_ = true;
             }),
      control_(world.executor(), world.clock(), world.transport(),
               {.keep_alive = false, .accept_failed_event = "control.accept_failed"}),
      monitoring_(world.executor(), world.clock(), world.plain_transport()),
      changed_(world.executor()),
      tasks_(world.executor(), world.clock()),
      endless_tasks_(world.executor(), world.clock()) {
  record_.log_file = options_.log_file;
  if (credentials_) {
    const std::string certificate = credentials_->files().certificate;
    record_.tls_folder = certificate.substr(0, certificate.rfind('/'));
  }
  options_.client.mountpoint = options_.mountpoint;
  options_.client.saves_files_as = {.uid = own_users().outside(::geteuid()), .gid = own_groups().outside(::getegid())};
}

Task<int> MountProcess::run() {
  guardian_.loop().begin();
  endless_tasks_.spawn(count_passes());
  endless_tasks_.spawn(watch_signals());
  Result<void> started = co_await start();
  if (!started) {
    readiness_.failed(reason_of(started.error()));
    log_error("mount.failed", "mountpoint={} error={}", quoted(options_.mountpoint), quoted(started.error().message()));
    if (options_.succession) {  // the mount and its session must stay for the next attempt
      flush_log(std::chrono::seconds(1));
      std::_Exit(1);
    }
  } else {
    readiness_.ready();
    log_info("mount.ready", "mountpoint={} masters={} device={}", quoted(options_.mountpoint),
             text_of(options_.client.masters), device_text(session_->connection().device_number()));
    while (!over_ && signals_ == 0)
      co_await changed_.wait();
  }
  co_await detach();
  int status = co_await finish();
  co_return started ? status : 1;
}

Task<Result<void>> MountProcess::start() {
  // While the kernel writes back pages of our own mount, memory allocations here must not wait for it.
  ::prctl(PR_SET_IO_FLUSHER, 1, 0, 0, 0);  // ignores a missing permission: the flag is optional
  Result<void> done = open_memory();
  if (!done) co_return done;
  co_await syncs_.open_gate();
  // This process must not overtake the previous one's last answers to SETATTR or LINK, and does not know their files.
  // The wait cannot come later: a connected client may need to drop the kernel's pages at any time.
  if (options_.succession) {
    const TimePoint at_most = options_.succession->since + KernelInode::kTakenWithin;
    (void)co_await tasks_.sleep_until(std::min(options_.client.memory->late_answers_until(), at_most));
  }
  Result<std::unique_ptr<FileSystem>> connected = co_await connect_file_system(world_, options_);
  if (!connected) co_return connected.error();
  file_system_ = std::move(*connected);
  if (signals_ > 0) file_system_->soften();
  if (options_.succession) {
    done = take_over();
  } else {
    done = co_await mount_new();
  }
  if (!done) co_return done;
  record_.cluster = file_system_->cluster();
  record_.device_number = session_->connection().device_number();
  record_.missing_features = session_->missing_features();
  if (guardian_.memory() >= 0) record_.watchdog_socket = watchdog_socket(record_.guardian.pid);
  done = co_await run_files_.write(record_);
  // Programs depend on a mount that exists already, so it continues even if the run directory is full.
  record_outdated_ = !done;
  recorded_ = done || options_.succession;
  if (!done && recorded_) log_warning("mount.run_file", "error={}", quoted(done.error().message()));
  // The previous process still has its socket open if the kernel holds it up while it exits.
  const MountRecord socket{.socket = record_.socket};
  if (options_.succession) co_await run_files_.remove(socket);
  if (recorded_) done = serve_control_socket();
  if (!done && !options_.succession) co_return done;
  if (!done) log_warning("mount.run_file", "error={}", quoted(done.error().message()));
  tasks_.spawn(note_masters());
  if (options_.http) tasks_.spawn(serve_monitoring(*options_.http));
  if (InodeId(kept_.root) == kUnknownRoot) tasks_.spawn(find_root_later());
  orders_ = world_.watch_readable(guardian_.socket(), [this] { hear_watchdog(); });
  guardian_.ready();
  co_return Result<void>();
}

Task<Result<void>> MountProcess::mount_new() {
  if (signals_ > 0) co_return Error(ErrorCode::kCancelled, "stopped by a signal");
  if (options_.inotify != InotifyMode::kOff && options_.client.read_only)
    co_return Error(ErrorCode::kInvalid,
                    "the kernel raises no events for 'inotify' with 'ro': use a read-only bind mount");
  Result<InodeId> root = options_.subdir.empty() ? kRootInode : kUnknownRoot;
  if (file_system_->session()) {
    root = co_await find_root(file_system_.get(), options_.subdir);
  } else {
    log_warning("mount.without_masters", "mountpoint={} masters={}", quoted(options_.mountpoint), record_.masters);
  }
  if (!root) co_return root.error();
  kept_.root = root->value;
  keep_mount();
  create_session();
  Result<void> mounted = co_await syncs_.mount(*session_);
  if (!mounted) co_return mounted;
  guardian_.mounted(session_->connection(), session_->device(), syncs_.gate_files());
  tell_session();
  tasks_.spawn(watch_session());
  Result<void> initialised = co_await session_->initialised();
  if (initialised) co_await syncs_.refuse_syncfs(*pool_);
  co_return initialised;
}

void MountProcess::create_session() {
  session_ = std::make_unique<FuseSession>(world_, *file_system_, options_, InodeId(kept_.root), guardian_.loop());
  syncs_.connect(*file_system_, *session_);
  if (InodeId(kept_.root) == kUnknownRoot) session_->set_root_finder([this] { return learn_root(); });
}

// Runs once for each waiting call, so that each has its own timeout. The first result counts.
Task<Result<void>> MountProcess::learn_root() {
  const Result<InodeId> root = co_await find_root(file_system_.get(), options_.subdir);
  if (InodeId(kept_.root) != kUnknownRoot) co_return Result<void>();
  if (!root) co_return root.error();
  kept_.root = root->value;
  keep_mount();
  session_->set_root(*root);
  co_return Result<void>();
}

// The mount stays even if the directory does not exist: otherwise programs would write below the mountpoint.
Task<void> MountProcess::find_root_later() {
  for (std::string reported; InodeId(kept_.root) == kUnknownRoot && !tasks_.stop_requested();) {
    const Result<void> found = co_await learn_root();
    if (found) co_return;
    if (file_system_->session() && std::exchange(reported, found.error().message()) != found.error().message())
      log_error("mount.no_subdir", "mountpoint={} error={}", quoted(options_.mountpoint), quoted(reported));
    (void)co_await tasks_.sleep_for(kFindRootAgain);
  }
}

// ---------------------------------------------------------------- the previous process, and the next one

Result<void> MountProcess::open_memory() {
  ClientOptions& client = options_.client;
  client.memory = std::make_shared<StateMemory>();
  Counter& restarts = world_.metrics().counter("cairn_mount_restarts_total", "times that the process was replaced");
  if (guardian_.memory() < 0) return {};
  if (options_.succession)
    inherited_device_ = std::make_unique<DeviceFile>(world_, options_.succession->files.device, guardian_.loop());
  Result<std::shared_ptr<StateMemory>> opened =
      StateMemory::open(guardian_.memory(), [this](uint64_t request) { return inherited_device_->awaits(request); });
  if (!opened) return opened.error();
  client.memory = std::move(*opened);
  options_.memory_file = guardian_.memory();
  if (!options_.succession) client.memory->require_format(kStateFormatOfGates);
  if (!options_.succession) return {};
  std::vector<StateMemory::Found<KeptMount>> found = client.memory->take<KeptMount>();
  if (found.empty()) return Error(ErrorCode::kCorrupt, "the state of the previous process is damaged");
  kept_ = found.front().value;
  kept_record_ = std::move(found.front().record);
  record_.masters = found.front().tail;
  add_masters(client.masters, record_.masters);
  restarts.add(static_cast<double>(++kept_.restarts));
  keep_mount();
  client.mount_anyway = true;  // it is mounted, with or without a session
  client.starts_new_session = options_.succession->failed_starts >= Succession::kFailedStartsTrusted;
  client.restarts = {.count = static_cast<uint32_t>(kept_.restarts),
                     .reason = options_.succession->reason,
                     .planned = options_.succession->planned,
                     .ago_ms = 0,
                     .program = client.program};
  return {};
}

void MountProcess::keep_mount() {
  options_.client.memory->put(kept_record_, kept_, record_.masters);
}

Result<void> MountProcess::take_over() {
  create_session();
  Result<void> taken = session_->take_over(*options_.succession, std::move(inherited_device_));
  if (!taken) return taken;
  if (InodeId(kept_.root) != kUnknownRoot) tasks_.spawn(file_system_->set_subdir(InodeId(kept_.root)));
  tell_session();
  tasks_.spawn(watch_session());
  return {};
}

void MountProcess::hear_watchdog() {
  const GuardianLink::Order order = guardian_.hear();
  if (order == GuardianLink::Order::kHandOver) tasks_.spawn(hand_over());
  if (order != GuardianLink::Order::kNone) orders_.reset();
}

// Ends like a crash, so that both need only one path. Requests are served until then.
Task<void> MountProcess::hand_over() {
  log_info("mount.handing_over", "mountpoint={} pid={}", quoted(options_.mountpoint), ::getpid());
  const TimePoint deadline = world_.clock().now() + kFlushForSuccessor;
  tasks_.spawn(flush_for_successor(deadline));
  for (Result<void> in_time; !flushed_ && in_time;)
    in_time = co_await changed_.wait_until(world_.clock(), deadline);
  co_await session_->stop_reader();
  if (over_ || signals_ > 0) co_return;
  flush_log(kLogWaitAtHandOver);
  options_.client.memory->commit();
  guardian_.handed_over();
  std::_Exit(0);
}

Task<void> MountProcess::flush_for_successor(TimePoint deadline) {
  (void)co_await file_system_->drain(deadline);  // the successor does the rest
  flushed_ = true;
  changed_.notify_all();
}

// ---------------------------------------------------------------- while mounted

void MountProcess::tell_session() {
  if (file_system_->session() == session_told_) return;
  session_told_ = file_system_->session();
  guardian_.session(session_told_);
}

Task<void> MountProcess::count_passes() {
  for (;;) {
    Result<void> slept = co_await endless_tasks_.sleep_for(LoopWatch::kCountEvery);
    if (!slept) co_return;
    guardian_.loop().count_pass();
  }
}

// The mountpoint is free, but writing back the remaining data may take minutes. The files of this mount get other
// names, so that the next mount there can use the usual ones immediately.
Task<void> MountProcess::leave_mountpoint() {
  if (!recorded_) co_return;
  MountRecord before = std::exchange(record_, left_mount_record(record_));
  Result<void> recorded = co_await run_files_.write(record_);
  if (recorded) recorded = serve_control_socket();
  if (!recorded) log_warning("mount.run_file", "error={}", quoted(recorded.error().message()));
  co_await run_files_.remove(before);
}

// The masters may change while the filesystem is mounted, and the cluster is unknown until one has answered. Commands
// that find the cluster through this mount need both.
Task<void> MountProcess::note_masters() {
  for (;;) {
    Result<void> slept = co_await tasks_.sleep_for(kNoteMastersInterval);
    if (!slept) co_return;
    tell_session();
    std::string masters = text_of(file_system_->masters());
    const bool changed = !masters.empty() && (masters != record_.masters || file_system_->cluster() != record_.cluster);
    if (!changed && !record_outdated_) continue;
    if (changed) record_.masters = std::move(masters);
    if (changed) endless_tasks_.spawn(remember_for_next_mount());
    record_.cluster = file_system_->cluster();
    keep_mount();
    Result<void> written = co_await run_files_.write(record_);
    record_outdated_ = !written;
    if (!written && changed) log_warning("mount.run_file", "error={}", quoted(written.error().message()));
  }
}

// Includes the given addresses: the next mount uses the file only if it has one of them.
Task<void> MountProcess::remember_for_next_mount() {
  if (!credentials_ || credentials_->identity().cluster != file_system_->cluster()) co_return;
  std::vector<Address> known = file_system_->masters();
  std::ranges::copy(options_.client.masters, std::back_inserter(known));
  auto store = [folder = record_.tls_folder, known = std::move(known)]() -> Result<void> {
    remember_masters(folder, known);
    return {};
  };
  (void)co_await pool_->run(std::move(store));
}

Task<void> MountProcess::watch_signals() {
  for (;;) {
    Task<int> next = options_.foreground ? world_.next_stop_signal() : world_.next_signal();
    const int signal = co_await std::move(next);
    if (signal == SIGHUP && !options_.foreground) {  // like daemons; a foreground mount ends with its terminal
      reopen_log();
      continue;
    }
    const TimePoint now = world_.clock().now();
    if (signals_ > 0 && now < asked_to_end_ + kOneRequest) continue;
    asked_to_end_ = now;
    ++signals_;
    guardian_.ending();
    log_info("mount.signal", "signal={} count={}", signal, signals_);
    if (file_system_) file_system_->soften();
    changed_.notify_all();
    const bool waits_for_masters = !file_system_ && !options_.succession;  // nothing is mounted yet
    if (signals_ < 2 && !waits_for_masters) continue;
    // The second request means immediately. The watchdog unmounts.
    if (waits_for_masters) readiness_.failed("stopped by a signal");
    log_unsynced();
    flush_log(std::chrono::seconds(1));
    std::_Exit(1);
  }
}

Task<void> MountProcess::watch_session() {
  end_ = co_await session_->ended();
  over_ = true;
  changed_.notify_all();
}

// Unmounts. The session ends when the last file is closed, or after kDetachGrace.
Task<void> MountProcess::detach() {
  if (!session_ || over_) co_return;
  // Unmounting may wait until the kernel has written back dirty pages to this mount, so it must not run on the loop.
  tasks_.spawn(detach_on_pool());
  TimePoint end = world_.clock().now() + kDetachGrace;
  while (!over_ && world_.clock().now() < end) {
    Result<void> changed = co_await changed_.wait_until(world_.clock(), end);
    if (!changed) break;
  }
  // The abort would drop all stores into mappings that the kernel has not written back yet.
  if (!over_) co_await write_mappings();
  if (!over_) log_info("mount.still_used", "mountpoint={} action=abort", quoted(options_.mountpoint));
  end_ = SessionEnd::kUnmounted;
}

// Without a master, each dirty page would wait for its own timeout. So this gives up when one request has timed out.
Task<void> MountProcess::write_mappings() {
  TaskGroup writing(world_.executor(), world_.clock());
  writing.spawn(file_system_->write_mappings());
  const TimePoint slow = world_.clock().now() + kDetachGrace;  // clean pages need no master, and take less
  for (Backoff pauses(10ms, 1s); writing.size() > 0;) {
    (void)co_await writing.sleep_for(pauses.next());
    if (writing.size() == 0 || world_.clock().now() < slow) continue;
    const Result<StatFsReply> answer = co_await file_system_->stat_fs(kRootInode);
    if (answer || answer.error().as_errno() != EIO || writing.size() == 0) continue;
    log_error("mount.not_flushed", "error={} pid={}", quoted("no master answers: stores into mappings are lost"),
              ::getpid());
    session_->abort();
    break;
  }
  co_await writing.stop();
}

Task<void> MountProcess::detach_on_pool() {
  Result<void> detached = co_await pool_->run([session = session_.get()]() -> Result<void> {
    session->detach();
    return {};
  });
  if (!detached) log_debug("mount.detach", "error={}", quoted(detached.error().message()));
}

Task<int> MountProcess::finish() {
  bool clean = end_ == SessionEnd::kUnmounted;
  guardian_.ending();
  orders_.reset();
  const TimePoint deadline = world_.clock().now() + options_.flush_timeout;
  TaskGroup limit(world_.executor(), world_.clock());
  if (file_system_) limit.spawn(give_up_after_signal(deadline, &limit));
  if (session_ && (!over_ || !clean)) session_->abort();
  co_await syncs_.stop();
  if (session_) {
    co_await detach_on_pool();  // still mounted unless the kernel ended the session
    guardian_.unmounted();
    co_await leave_mountpoint();
    co_await session_->stop();
  }
  Result<void> closed, complete;
  if (file_system_) {
    size_t unsynced = file_system_->unsynced().size();
    if (unsynced > 0) log_info("mount.flushing", "files={}", unsynced);
    closed = co_await file_system_->close(signals_ > 0 ? deadline : kNever);
    // An earlier loss fails `cairn umount`, but not this process: its supervisor would mount again.
    complete = closed;
    if (complete) complete = co_await file_system_->report_losses();
    if (!complete) {
      log_error("mount.not_flushed", "error={} pid={}", quoted(complete.error().message()), ::getpid());
      log_unsynced();
    }
  }
  co_await limit.stop();
  const char* connection_error = clean ? "" : "the connection to the kernel has failed";
  outcome_.set(complete ? connection_error : reason_of(complete.error()));
  co_await control_.stop();
  co_await tasks_.stop();
  co_await monitoring_.stop();
  if (recorded_) co_await run_files_.remove(record_);
  guardian_.ended_cleanly();
  log_info("mount.ended", "mountpoint={} clean={} pid={}", quoted(options_.mountpoint), clean && complete.has_value(),
           ::getpid());
  co_return clean&& closed ? 0 : 1;
}

// An unmount may be automatic, so only a signal permits dropping data. The watchdog cleans up.
Task<void> MountProcess::give_up_after_signal(TimePoint deadline, TaskGroup* tasks) {
  Result<void> slept = co_await tasks->sleep_until(deadline);
  if (slept && signals_ == 0) {
    log_warning("mount.keeps_data", "mountpoint={} files={} pid={}", quoted(options_.mountpoint),
                file_system_->unsynced().size(), ::getpid());
  }
  while (slept && signals_ == 0)
    slept = co_await tasks->sleep_for(kLookForSignal);
  if (slept) slept = co_await tasks->sleep_for(kLastAttempt);
  if (!slept) co_return;
  const size_t files = file_system_->unsynced().size();
  const std::string data = files == 0 ? "" : fmt::format("the unsynced data of {} file(s), and ", files);
  const std::string reason =
      fmt::format("the servers did not answer in time, so {}the last changes of names and times may be lost; see {}",
                  data, options_.log_file.empty() ? "the mount's log" : options_.log_file);
  log_error("mount.not_flushed", "error={} pid={}", quoted(reason), ::getpid());
  log_unsynced();
  outcome_.set(reason);
  flush_log(std::chrono::seconds(1));
  std::_Exit(1);
}

void MountProcess::log_unsynced() {
  if (!file_system_) return;
  std::vector<FileSystem::Unsynced> lost = file_system_->unsynced();
  for (size_t i = 0; i < lost.size() && i < kUnsyncedLogged; ++i)
    log_error("mount.not_written", "inode={} bytes={}", lost[i].inode, lost[i].bytes);
  if (lost.size() > kUnsyncedLogged) log_error("mount.not_written", "further_files={}", lost.size() - kUnsyncedLogged);
}

void MountProcess::add_monitoring_pages(HttpServer& server) {
  server.handle("/metrics", metrics_page(world_.metrics(), [this] {
                  if (session_) session_->collect();
                }));
  // Without a valid certificate, the mount returns EIO after its next reconnection.
  server.handle("/health", health_page([this] {
                  return credentials_ ? credentials_->still_valid(world_.clock().wall()) : Result<void>();
                }));
}

// The previous process may still have the port. Programs depend on the mount, so it runs without the port meanwhile.
Task<void> MountProcess::serve_monitoring(Address address) {
  add_monitoring_pages(monitoring_);
  for (bool logged = false;; logged = true) {
    const Result<void> listening = monitoring_.listen(address);
    if (listening) co_return;
    if (!logged) log_warning("mount.no_http", "error={}", quoted(listening.error().message()));
    const Result<void> slept = co_await tasks_.sleep_for(kListenAgain);
    if (!slept) co_return;
  }
}

Result<void> MountProcess::serve_control_socket() {
  add_monitoring_pages(control_);
  control_.handle_action("/sync", [this] { return answer_sync(); });
  return control_.listen(control_address(record_));
}

Task<HttpResponse> MountProcess::answer_sync() {
  Result<void> synced = co_await file_system_->sync_mount(world_.clock().now() + options_.flush_timeout);
  if (!synced) co_return HttpResponse{.status = 500, .body = synced.error().message()};
  co_return HttpResponse{.body = "ok\n"};
}

}  // namespace cairn
