#include "fs/mount/guardian.h"

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <fcntl.h>
#include <poll.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>
#include <utility>

#include "common/base/log.h"
#include "common/base/log_thread.h"
#include "common/runtime/boot_clock.h"
#include "fs/mount/exec_arguments.h"
#include "fs/mount/hang_watch.h"
#include "fs/mount/inherited_files.h"
#include "fs/mount/mount_registry.h"
#include "fs/mount/process_id.h"
#include "fs/mount/restart/process_lock.h"
#include "fs/mount/restart/remounts.h"

namespace cairn {

namespace {

using std::chrono::milliseconds;

constexpr milliseconds kLogWait(2000);  // at the end: the log's filesystem may not respond
constexpr milliseconds kLogWaitInPause(50);
constexpr milliseconds kExitWait(200);
constexpr Duration kLastExitWait = std::chrono::seconds(2);
// The loop counts a pass every second, so a hang is noticed after 3 to 5 s. The session then still has 2 s or more.
constexpr int kLooksUntilReplaced = 4;
// If the process of a remount crashes earlier, the previous program returns.
constexpr Duration kProbation = std::chrono::seconds(10);
constexpr int kWatchedSignals[] = {SIGCHLD, SIGTERM, SIGINT, SIGHUP};

sigset_t watched_signals() {
  sigset_t signals;
  ::sigemptyset(&signals);
  for (int signal : kWatchedSignals)
    ::sigaddset(&signals, signal);
  return signals;
}

class Guardian {
 public:
  Guardian(const GuardedMount& mount, pid_t child, int link, LoopWatch& loop)
      : mount_(mount),
        looks_max_(static_cast<int>(mount.loop_stands_at_most / HangWatch::kLookPeriod)),
        child_(child),
        loop_(loop),
        ear_(link, mount.mountpoint),
        hang_(loop, child, mount.mountpoint, restarts() ? kLooksUntilReplaced : looks_max_ / 2) {
    if (restarts()) lock_.emplace(mount.memory);
    if (!mount.succession) return;
    const MountFiles& files = mount.succession->files;
    heard_.device = OwnedFile(files.device);
    heard_.gate = files.gate;
    heard_.connection.emplace(files.device_number, mount.mountpoint, files.control);
    heard_.session = mount.succession->session;
    previous_program_ = OwnedFile(mount.succession->previous_program);
    remount_.requester = OwnedFile(mount.succession->requester);
  }

  int watch() {
    const sigset_t signals = watched_signals();
    const OwnedFile signalled(::signalfd(-1, &signals, SFD_CLOEXEC | SFD_NONBLOCK));
    for (TimePoint next_look = boot_time_now() + HangWatch::kLookPeriod;;) {
      wait_for_events(signalled.fd(), next_look);
      take_signals(signalled.fd());
      std::optional<int> status = reap();
      const bool exiting = status || is_exiting();
      ear_.hear();  // after its end no message is missed; otherwise the next round reads the rest
      if (heard_.ready && !ready_since_) became_ready();
      if (heard_.unmounted) let_go();
      if ((exiting || heard_.handed_over) && !heard_.ended_cleanly && !cleared_) {
        if (leaving_ && has_keeper()) return leave();
        // Repeated failures would give up the state, although a regular `cairn mount` may still succeed.
        if (mount_.is_standby && !heard_.ready && is_replaceable() && has_keeper()) return 1;
        if (!status && !heard_.handed_over) status = reap_soon();
        replace_process(status);
        clear_away(status);
      }
      if (exiting && !status && (heard_.ended_cleanly || cleared_)) status = give_up_on_exit();
      if (status) {
        // Only now can none of its requests reach the masters any more. Programs were released before.
        if (!heard_.ended_cleanly && heard_.session) mount_.end_session(heard_.session);
        return WIFEXITED(*status) && !hung_ && !cleared_ ? WEXITSTATUS(*status) : 1;
      }
      take_requests();
      if (boot_time_now() < next_look) continue;
      next_look = boot_time_now() + HangWatch::kLookPeriod;
      if (!exiting) look_at_loop();
    }
  }

 private:
  bool restarts() const { return mount_.memory >= 0; }
  // Whether another process could continue the mount.
  bool is_replaceable() const {
    return restarts() && (heard_.ready || mount_.succession) && heard_.device && !heard_.ending && !asked_to_end_;
  }
  MountFiles files() const {
    return {.device = heard_.device.fd(),
            .memory = mount_.memory,
            .control = heard_.connection->files(),
            .device_number = heard_.connection->device_number(),
            .gate = heard_.gate};
  }

  // ---------------------------------------------------------------- events

  void wait_for_events(int signalled, TimePoint until) {
    std::vector<pollfd> all{{signalled, POLLIN, 0}, {ear_.socket(), POLLIN, 0}};
    if (mount_.keeper) all.push_back({mount_.keeper->connection(), POLLIN, 0});
    if (remounts_) all.push_back({remounts_->descriptor(), POLLIN, 0});
    const milliseconds wait = std::chrono::ceil<milliseconds>(until - boot_time_now());
    ::poll(all.data(), all.size(), static_cast<int>(std::max<int64_t>(wait.count(), 0)));
  }

  void take_signals(int signalled) {
    signalfd_siginfo info{};
    while (::read(signalled, &info, sizeof info) == sizeof info) {
      const int signal = static_cast<int>(info.ssi_signo);
      if (signal == SIGCHLD) continue;
      if (signal == SIGHUP && mount_.reopens_log) reopen_log();  // no effect if the log is standard error
      const bool may_leave = signal != SIGHUP && mount_.keeper && is_replaceable();
      if (may_leave && mount_.stay > Duration::zero()) {
        stop_by_ = stop_by_.value_or(boot_time_now() + mount_.stay);
      } else if (may_leave && mount_.keeper->outlasts_stop()) {
        hand_to_keeper();
        deferred_signals_.push_back(signal);  // in case the keeper ends first
      } else if ((mount_.succession && !heard_.ready) || (remount_.program && is_replaceable())) {
        deferred_signals_.push_back(signal);  // the next process must first take over, and can then unmount cleanly
      } else {
        pass_on(signal);
      }
    }
  }

  void pass_on(int signal) {
    asked_to_end_ = asked_to_end_ || signal != SIGHUP;
    ::kill(child_, signal);
  }

  // Returns the child's status if it has ended.
  std::optional<int> reap() {
    int status = 0;
    if (::waitpid(child_, &status, WNOHANG) == child_) return status;
    // Checks for remounts, and previous processes that the kernel has held up. They lead their own process groups.
    siginfo_t other{};
    while (::waitid(P_ALL, 0, &other, WEXITED | WNOHANG | WNOWAIT) == 0 && other.si_pid != 0 &&
           other.si_pid != child_ && ::getpgid(other.si_pid) == other.si_pid)
      ::waitpid(std::exchange(other.si_pid, 0), nullptr, 0);
    return std::nullopt;
  }

  // The process will never run again, but has not ended. The kernel may hold it until its mount is served or gone. It
  // then sends no SIGCHLD.
  bool is_exiting() {
    if (is_replaceable() && hang_.is_dumping()) return true;
    return lock_ && loop_.passes() > 0 ? !lock_->is_held() : is_zombie(child_);
  }

  // Usually a process that exits has ended a moment later, and its status tells why.
  std::optional<int> reap_soon() {
    const TimePoint until = boot_time_now() + kExitWait;
    std::optional<int> status = reap();
    for (; !status && boot_time_now() < until; status = reap())
      ::poll(nullptr, 0, 1);
    return status;
  }

  // The mount has ended. A thread that waits for a hung disk keeps the process from ending, but will never run again.
  std::optional<int> give_up_on_exit() {
    if (!exiting_since_) exiting_since_ = boot_time_now();
    if (hang_.is_dumping() || boot_time_now() < *exiting_since_ + kLastExitWait) return std::nullopt;
    log_warning("mount.held_in_kernel", "mountpoint={} pid={}", quoted(mount_.mountpoint), child_);
    return W_EXITCODE(heard_.exit_status, 0);
  }

  void take_requests() {
    if (mount_.keeper && mount_.keeper->is_claimed()) hand_to_keeper();
    if (stop_by_ && ready_since_) stop_if_possible();
    if (ready_since_ && boot_time_now() > *ready_since_ + kProbation) previous_program_ = {};
    std::optional<Remounts::Request> request = remounts_ ? remounts_->step() : std::nullopt;
    if (!request) return;
    remounts_.reset();
    remount_ = std::move(*request);
    ear_.ask_to_hand_over();
  }

  // With --stay, SIGTERM unmounts only if no keeper appears in time.
  void stop_if_possible() {
    if (mount_.keeper->outlasts_stop()) return hand_to_keeper();
    if (!leaving_ && !asked_to_end_ && boot_time_now() >= *stop_by_) pass_on(SIGTERM);
  }

  void look_at_loop() {
    const int still = hang_.look();
    // `umount -f` aborts only the mount's own connection, and then waits for the gate.
    if (heard_.gate && !files().connected() && is_stopped(child_)) heard_.gate.abort();
    if (is_replaceable() && still == kLooksUntilReplaced) return kill_process("restart");
    if (still == looks_max_ && heard_.connection && !heard_.ended_cleanly) {
      hung_ = asked_to_end_ = true;
      heard_.gate.abort();
      if (!heard_.connection->abort()) return kill_process("kill");
      log_error("mount.hangs", "mountpoint={} pid={} action=abort", quoted(mount_.mountpoint), child_);
    }
    // The connection has ended, so only the process itself can be the cause.
    if (still == 2 * looks_max_ && !hang_.is_dumping()) kill_process("kill");
  }

  void kill_process(const char* action) {
    hung_ = true;
    log_error("mount.hangs", "mountpoint={} pid={} action={}", quoted(mount_.mountpoint), child_, action);
    ::kill(child_, SIGKILL);
  }

  // ---------------------------------------------------------------- the process is ready

  void became_ready() {
    ready_since_ = boot_time_now();
    for (int signal : leaving_ ? std::vector<int>() : std::exchange(deferred_signals_, {}))
      pass_on(signal);
    if (!restarts()) return;
    if (mount_.keeper) mount_.keeper->keep(files(), !mount_.succession);
    if (mount_.keeper) mount_.keeper->set_standby(mount_.standby_arguments);
    const std::string path = watchdog_socket(::getpid());
    Result<OwnedFile> listener = listen_for_messages(path);
    if (listener) remounts_.emplace(std::move(*listener), path, mount_.arguments, files());
    if (!listener) log_warning("mount.run_file", "error={}", quoted(listener.error().message()));
    if (!mount_.succession) return;
    const Succession& before = *mount_.succession;
    const int64_t pause_ms = (*ready_since_ - before.since) / milliseconds(1);
    log_at(before.planned ? LogLevel::kInfo : LogLevel::kWarning, "mount.restarted",
           "mountpoint={} pid={} reason={} pause_ms={}", quoted(mount_.mountpoint), child_, quoted(before.reason),
           pause_ms);
    tell_requester(before.planned ? "done " + std::to_string(pause_ms) : "failed " + before.reason);
  }

  void tell_requester(const std::string& outcome) {
    if (remount_.requester) send_message(std::exchange(remount_.requester, {}).fd(), outcome);
  }

  // ---------------------------------------------------------------- the process has died

  std::string how_it_ended(std::optional<int> status) const {
    if (status && WIFSIGNALED(*status)) return "signal " + std::to_string(WTERMSIG(*status));
    if (status) return "exit status " + std::to_string(WEXITSTATUS(*status));
    return hang_.is_dumping() ? "core dump" : "held in the kernel";
  }

  // Returns only if there is no successor.
  void replace_process(std::optional<int> status) {
    if (!is_replaceable()) return;
    const TimePoint now = boot_time_now();
    const bool killed = status ? WIFSIGNALED(*status) && WTERMSIG(*status) == SIGKILL : !hang_.is_dumping();
    const Death death{.own_fault = !heard_.handed_over && (hung_ || !killed),
                      .was_ready = heard_.ready,
                      .worked = now - ready_since_.value_or(now) - hang_.still() * HangWatch::kLookPeriod};
    Succession next{.files = files(),
                    .reason = hung_ ? "hang" : (killed ? "killed: " : "crash: ") + how_it_ended(status),
                    .own_fault = death.own_fault,
                    .since = now,
                    .session = heard_.session,
                    .requester = remount_.requester.fd(),
                    .keeper = mount_.keeper ? mount_.keeper->connection() : -1,
                    .credentials = mount_.credentials,
                    .mount_namespace = mount_.mount_namespace};
    next.failed_starts = count_failed_starts(mount_.succession ? mount_.succession->failed_starts : 0, death);
    const OwnedFile own(::open("/proc/self/exe", O_PATH | O_CLOEXEC));
    if (leaving_ && heard_.handed_over) next.reason = "'cairn hold' has ended";
    if (remount_.program) {
      Succession remount = next;
      remount.reason = "remount";
      remount.planned = true;
      remount.previous_program = own.fd();
      execute(remount_.program.fd(), remount);
      next.reason = "the new program could not be executed";
    } else {
      log_error("mount.died", "mountpoint={} pid={} how={} action=restart", quoted(mount_.mountpoint), child_,
                quoted(how_it_ended(status)));
    }
    if (previous_program_ && !remount_.program && (death.own_fault || !death.was_ready)) {
      next.reason = "the new program has failed (" + next.reason + "), and the previous one runs again";
      execute(previous_program_.fd(), next);
    }
    if (next.failed_starts >= Succession::kFailedStartsMax) return;
    // A process that was ready has crashed at a request, and waiting does not change that.
    if (!death.was_ready)
      ::poll(nullptr, 0, static_cast<int>(pause_before_start(next.failed_starts) / milliseconds(1)));
    execute(own.fd(), next);
  }

  // Signals stay blocked, so none is lost.
  void execute(int program, const Succession& next) {
    remounts_.reset();
    for (int signal : std::exchange(deferred_signals_, {}))
      ::kill(::getpid(), signal);
    if (stop_by_) ::kill(::getpid(), SIGTERM);
    for (int fd : next.descriptors())
      ::fcntl(fd, F_SETFD, 0);
    std::vector<std::string> arguments = mount_.arguments;
    arguments.push_back("--take-over=" + to_text(next));
    flush_log(kLogWaitInPause);
    // The same path as in the check of a remount. On Debian's kernels, fexecve(3) fails if /dev/fd is missing.
    ::execv(("/proc/self/fd/" + std::to_string(program)).c_str(), argument_pointers(arguments).data());
    log_error("mount.not_restarted", "mountpoint={} error={}", quoted(mount_.mountpoint),
              quoted(errno_error("exec").message()));
  }

  void hand_to_keeper() {
    if (!is_replaceable() || std::exchange(leaving_, true)) return;
    remounts_.reset();
    ear_.ask_to_hand_over();
  }

  // If the keeper has ended meanwhile, leaving would lose the mount and its unwritten data.
  bool has_keeper() {
    (void)mount_.keeper->is_claimed();  // notices its end
    return mount_.keeper->outlasts_stop();
  }

  int leave() {
    if (heard_.handed_over) mount_.keeper->leave();
    log_info("mount.left", "mountpoint={}", quoted(mount_.mountpoint));
    if (mount_.stay == Duration::zero() || stop_by_) return 0;
    // If it exited, its supervisor would restart it, and it would take the mount back.
    std::vector<std::string> arguments = mount_.arguments;
    arguments.emplace_back("--idle");
    flush_log(kLogWait);
    for (const int fd : further_descriptors())
      ::fcntl(fd, F_SETFD, FD_CLOEXEC);
    ::execv("/proc/self/exe", argument_pointers(arguments).data());
    return 0;
  }

  // Without these descriptors, the kernel ends the connection when the process exits.
  void let_go() {
    remounts_.reset();
    leaving_ = false;
    if (mount_.keeper && heard_.device) mount_.keeper->release(files());
    heard_.device = {};
    heard_.gate.abort();
    heard_.gate.close();
    tell_requester("failed the mount has ended");
  }

  void clear_away(std::optional<int> status) {
    if (!heard_.connection) return;
    cleared_ = true;
    heard_.connection->abort();
    let_go();
    heard_.connection->detach();
    log_error("mount.died", "mountpoint={} pid={} how={} action=abort", quoted(mount_.mountpoint), child_,
              quoted(how_it_ended(status)));
  }

  const GuardedMount& mount_;
  const int looks_max_;
  const pid_t child_;
  LoopWatch& loop_;
  GuardianEar ear_;
  GuardianEar::Heard& heard_ = ear_.heard();
  HangWatch hang_;
  std::optional<ProcessLock> lock_;
  std::optional<TimePoint> ready_since_;
  std::optional<TimePoint> exiting_since_;
  std::optional<Remounts> remounts_;
  Remounts::Request remount_;  // under way
  OwnedFile previous_program_;
  std::vector<int> deferred_signals_;
  std::optional<TimePoint> stop_by_;  // with --stay, after SIGTERM
  bool asked_to_end_ = false;
  bool leaving_ = false;  // the mount stays with the keeper
  bool hung_ = false;
  bool cleared_ = false;
};

[[noreturn]] void run_child(const GuardedMount& mount, int fd, LoopWatch& loop, pid_t guardian,
                            const std::function<int(GuardianLink&)>& child) {
  const sigset_t signals = watched_signals();
  ::sigprocmask(SIG_UNBLOCK, &signals, nullptr);
  // Leaves the terminal's process group: the watchdog passes the terminal's signals on, once.
  if (!mount.leaves_session) ::setpgid(0, 0);
  // The process must not continue without its watchdog. A keeper gives the mount to the next one, so it must not be
  // unmounted then.
  ::prctl(PR_SET_PDEATHSIG, mount.keeper ? SIGKILL : SIGTERM);
  if (::getppid() != guardian) ::_exit(1);
  // The other ends must see when the watchdog closes these.
  if (mount.keeper) ::close(mount.keeper->connection());
  if (mount.succession) ::close(mount.succession->requester);
  if (mount.succession) ::close(mount.succession->previous_program);
  if (mount.memory >= 0) ProcessLock(mount.memory).take_for_life();
  log_on_thread();
  int status = 0;
  {
    GuardianLink link(fd, loop, mount.memory);
    status = child(link);
    link.exits(status);
  }
  flush_log(kLogWait);
  std::exit(status);
}

}  // namespace

int run_guarded(const GuardedMount& mount, const std::function<int(GuardianLink&)>& child) {
  const sigset_t signals = watched_signals();
  sigset_t before;
  ::sigprocmask(SIG_BLOCK, &signals, &before);
  ::signal(SIGPIPE, SIG_IGN);

  int ends[2];
  if (::socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) != 0) {
    log_error("guardian.socket_failed", "error={}", quoted(std::generic_category().message(errno)));
    return 1;
  }
  LoopWatch::Shared loop = LoopWatch::make();
  pid_t guardian = ::getpid();
  pid_t pid = ::fork();
  if (pid < 0) {
    log_error("guardian.fork_failed", "error={}", quoted(std::generic_category().message(errno)));
    return 1;
  }
  if (pid == 0) {
    ::close(ends[0]);
    run_child(mount, ends[1], *loop, guardian, child);
  }
  if (mount.leaves_session) ::setsid();
  ::close(ends[1]);
  log_on_thread();
  int status = Guardian(mount, pid, ends[0], *loop).watch();
  flush_log(kLogWait);
  ::sigprocmask(SIG_SETMASK, &before, nullptr);
  return status;
}

}  // namespace cairn
