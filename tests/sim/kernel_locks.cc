// KernelRun: file locks. A signal finally interrupts every waiting call, because some deadlocks are not detected: those
// with flock(), and those that involve more than locks.
#include <algorithm>
#include <cerrno>
#include <fcntl.h>
#include <fmt/format.h>

#include "tests/sim/kernel_run.h"
#include "tests/sim/sleep_on.h"

namespace cairn {

namespace {
using namespace std::chrono_literals;
using Kind = SimKernel::Lock::Kind;
using Mode = LockHistory::Mode;
constexpr uint64_t kLockCells = 6;
constexpr uint64_t kLockCellBytes = 10;
constexpr size_t kLockedMax = 4;  // per worker
// The master asks waiting clients every 15 s to repeat their requests; a new master gets all of them within that time.
constexpr Duration kFree = 5s, kCircle = 5s;
constexpr Duration kFreeWithFaults = 40s, kCircleWithFaults = 40s;
constexpr Duration kLetGoWithin = 2s;  // after a signal
constexpr Duration kWitnessedSilenceMin = 11s;  // a shorter one hardly ever ends a session

std::string text_of(const SimKernel::Lock& lock) {
  std::string text = lock.kind == Kind::kFlock ? "flock" : (lock.kind == Kind::kProcess ? "lock" : "open file lock");
  if (lock.type == F_UNLCK) text = "un" + text;
  if (lock.type != F_UNLCK) text += lock.type == F_WRLCK ? " exclusively" : " shared";
  if (lock.kind != Kind::kFlock) text += fmt::format(" {}-{}", lock.start, lock.end);
  return text;
}
}  // namespace

uint64_t KernelRun::process_of(const Worker& worker) const {
  return mounted_[worker.mount].life << 32 | static_cast<uint64_t>(&worker - workers_.data() + 1);
}

uint64_t KernelRun::number_of(size_t mount, const FilePtr& file) const {
  return mounted_[mount].life << 32 | 1ULL << 31 | SimKernel::handle_of(file);
}

LockHistory::Wanted KernelRun::wanted(const Worker& worker, const Locked& what) const {
  const SimKernel::Lock& lock = what.lock;
  uint64_t file = number_of(worker.mount, what.file);
  Mode mode = lock.type == F_WRLCK ? Mode::kExclusive : Mode::kShared;
  bool flock = lock.kind == Kind::kFlock;
  return {.inode = SimKernel::inode_of(what.file),
          .flock = flock,
          .owner = lock.kind == Kind::kProcess ? process_of(worker) : file,
          .file = file,
          .mount = worker.mount,
          .mode = lock.type == F_UNLCK ? Mode::kNone : mode,
          .first = flock ? 0 : lock.start / kLockCellBytes,
          .last = flock ? 0 : std::min(lock.end / kLockCellBytes, kLockCells - 1)};
}

SimKernel::Lock KernelRun::any_lock(const Worker& worker, const FilePtr& file) {
  SimKernel::Lock lock;
  constexpr std::array<Kind, 4> kKinds = {Kind::kProcess, Kind::kProcess, Kind::kOpenFile, Kind::kFlock};
  lock.kind = kKinds[random_->below(kKinds.size())];
  lock.process = process_of(worker);
  bool exclusive = random_->chance(2, 3) && (lock.kind == Kind::kFlock || SimKernel::writable(file));
  lock.type = exclusive ? F_WRLCK : F_RDLCK;
  if (lock.kind == Kind::kFlock) return lock;
  uint64_t first = random_->below(kLockCells);
  uint64_t last = first + random_->below(kLockCells - first);
  lock.start = first * kLockCellBytes;
  if (last + 1 < kLockCells) lock.end = (last + 1) * kLockCellBytes - 1;
  return lock;
}

Task<void> KernelRun::do_lock(Worker& worker) {
  if (worker.locked.size() >= kLockedMax) {
    co_await do_unlock(worker);
    co_return;
  }
  FilePtr file = any_open(worker);
  // Prefer files that have locks, or had some.
  for (const FilePtr& one : worker.open) {
    if (random_->chance(1, 2) && locks_.any(SimKernel::inode_of(one))) file = one;
  }
  if (!file) co_return;
  Locked what{.file = file, .lock = any_lock(worker, file)};
  if (what.lock.kind != Kind::kFlock && random_->chance(1, 8)) {
    co_await do_test_lock(worker, what);
    co_return;
  }
  bool waits = random_->chance(2, 3);
  LockHistory::Wanted asked = wanted(worker, what);
  if (const std::optional<Gap> gap = locks_.lingering(asked, now(), now(), false)) waits = waits || gaps_.avoids(*gap);
  asked.waits = waits;
  CallPtr call = begin(worker.mount, fmt::format("{} inode {} by {:x}{}", text_of(what.lock), asked.inode, asked.owner,
                                                 waits ? ", waiting" : ""));
  through(call, file);
  call->lock = locks_.begin(asked, now(), mounted_[worker.mount].ill);
  call->signal = waits ? std::make_shared<SimKernel::Signal>() : nullptr;
  if (waits) cluster_.kernel_node(worker.mount).spawn(let_go_later(call));
  int error = co_await kernel(worker.mount)->set_lock(file, what.lock, call->signal);
  call->signal_sent = kNever;
  bool known = end(call, error, {EAGAIN, EINTR, EDEADLK});
  std::string wrong;
  if (error == 0) wrong = locks_.done(call->lock, now());
  if (error == EAGAIN) wrong = waits ? "it was to wait" : check_refusal(*call, asked);
  if (error == EDEADLK) wrong = locks_.deadlocked(call->lock, now());
  if (error == EINTR) locks_.interrupted(call->lock, now());
  if (!known) locks_.failed(call->lock, now());
  if (error == EINTR && !(waits && call->signal->came)) wrong = "there was no signal";
  if (!wrong.empty()) fail(fmt::format("call {} ({}): {}: {}", call->number, call->what, strerror(error), wrong));
  if (error == 0) worker.locked.push_back(std::move(what));
}

std::string KernelRun::check_refusal(const Call& call, const LockHistory::Wanted& asked) {
  const bool is_released = locks_.lingering(asked, call.begin, now(), true).has_value();
  const std::string wrong = locks_.refused(call.lock, now());
  return is_released ? "only a released lock is in its way" : wrong;
}

Task<void> KernelRun::let_go_later(CallPtr call) {
  Duration most = random_->chance(1, 2) ? Duration(200ms) : (random_->chance(1, 2) ? Duration(10s) : Duration(100s));
  co_await sleep_on(cluster_.kernel_node(call->mount), some(most));
  if (!calls_.contains(call->number)) co_return;
  tell("  " + std::to_string(call->number) + " gets a signal");
  call->signal_sent = now();
  kernel(call->mount)->interrupt(call->signal);
}

Task<void> KernelRun::do_test_lock(Worker& worker, Locked what) {
  LockHistory::Wanted asked = wanted(worker, what);
  asked.looks = true;
  if (const std::optional<Gap> gap = locks_.lingering(asked, now(), now(), false); gap && gaps_.avoids(*gap)) co_return;
  CallPtr call = begin(worker.mount, fmt::format("look for {} inode {}", text_of(what.lock), asked.inode));
  call->lock = locks_.begin(asked, now(), mounted_[worker.mount].ill);
  Sys<bool> there = co_await kernel(worker.mount)->test_lock(what.file, what.lock);
  if (!end(call, there.error, {})) {
    locks_.failed(call->lock, now());
    co_return;
  }
  std::string wrong = there.value ? check_refusal(*call, asked) : locks_.nobody_there(call->lock, now());
  if (!wrong.empty())
    fail(fmt::format("call {} ({}) {}: {}", call->number, call->what, there.value ? "finds one" : "finds none", wrong));
}

Task<void> KernelRun::do_unlock(Worker& worker) {
  if (worker.locked.empty()) co_return;
  size_t which = random_->below(worker.locked.size());
  Locked what = worker.locked[which];
  bool part = what.lock.kind != Kind::kFlock && random_->chance(1, 4);  // the rest stays locked for now
  if (!part) worker.locked.erase(worker.locked.begin() + static_cast<ptrdiff_t>(which));
  what.lock.type = F_UNLCK;
  if (part && what.lock.start + kLockCellBytes < kLockCells * kLockCellBytes)
    what.lock.end = what.lock.start + kLockCellBytes - 1;
  co_await unlock(worker, std::move(what));
}

Task<void> KernelRun::unlock(Worker& worker, Locked what) {
  LockHistory::Wanted asked = wanted(worker, what);
  CallPtr call = begin(worker.mount, fmt::format("{} inode {} by {:x}", text_of(what.lock), asked.inode, asked.owner));
  call->lock = locks_.begin(asked, now(), mounted_[worker.mount].ill);
  int error = co_await kernel(worker.mount)->set_lock(what.file, what.lock, nullptr);
  if (end(call, error, {})) {
    (void)locks_.done(call->lock, now());
  } else {
    locks_.failed(call->lock, now());
  }
}

// Removes the locks that closing the file has released.
void KernelRun::forget_locked(Worker& worker, const FilePtr& file) {
  std::erase_if(worker.locked, [&](const Locked& one) {
    bool of_process = one.lock.kind == Kind::kProcess && SimKernel::inode_of(one.file) == SimKernel::inode_of(file);
    return one.file == file || of_process;
  });
}

// Call just before a silence. Returns false if the mount has no process now, so that the silence cannot begin.
bool KernelRun::start_witness(size_t mount, Duration silence) {
  const auto works = [](const Worker& worker) { return worker.left > 0; };
  if (silence < kWitnessedSilenceMin || !witness_.expired() || std::ranges::none_of(workers_, works)) return true;
  const auto count = [this](const std::string& event) {
    tell("witness: " + event);
    ++result_.counts[event];
  };
  witness_ = LossWitness::start({.simulator = cluster_.simulator(),
                                 .holder = cluster_.kernel_node(mount),
                                 .rival = cluster_.kernel_node((mount + 1) % cluster_.mounts()),
                                 .seed = static_cast<uint64_t>(silence.count()),
                                 .silence = silence,
                                 .replace_process = [this, mount] { mounted_[mount].must_die = true; },
                                 .count = count,
                                 .fail = [this](const std::string& reason) { fail(reason); }});
  const auto is_ready = [this] { return witness_.expired() || witness_.lock()->is_ready(); };
  cluster_.simulator().run_until(is_ready, 1s);
  return mounted_[mount].process != nullptr && cluster_.mount_node(mount).running();
}

void KernelRun::watch_locks() {
  bool calm = options_.faults == 0;
  std::string wrong = locks_.watch(now(), calm ? kFree : kFreeWithFaults, calm ? kCircle : kCircleWithFaults);
  if (!wrong.empty()) fail("a process waits for a lock: " + wrong);
  for (const auto& [number, call] : calls_) {
    if (call->signal_sent == kNever) continue;
    const bool away = cluster_.mount_node(call->mount).paused() || !mounted_[call->mount].process;
    // Until it has reached the masters, a new process releases only killed callers.
    if (away || cluster_.file_system(call->mount)->is_taking_over()) call->signal_sent = now();
    if (now() - call->signal_sent > kLetGoWithin)
      fail(fmt::format("call {} ({}) goes on waiting after a signal", number, call->what));
  }
}

}  // namespace cairn
