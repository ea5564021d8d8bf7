#include "tests/sim/silence/job.h"

#include <cerrno>
#include <fcntl.h>
#include <fmt/core.h>
#include <utility>

#include "fs/client/master/leader_finder.h"
#include "tests/sim/tree_model.h"

namespace cairn::silence {

using namespace std::chrono_literals;
using LockKind = SimKernel::Lock::Kind;

namespace {
constexpr uint64_t kJobProcess = 1, kRivalProcess = 2;
}

Job::Job(Scene& scene, size_t mount)
    : scene_(scene),
      mount_(mount),
      directory_(fmt::format("/job{}", mount)),
      log_path_(directory_ + "/log"),
      lock_kind_(scene.random->chance(1, 2) ? LockKind::kFlock : LockKind::kProcess) {}

Task<void> Job::prepare() {
  FileSystem& fs = *scene_.cluster.file_system(kChanger);
  const Result<Entry> made = co_await fs.make_directory(kRootInode, directory_.substr(1), 0755, {});
  if (!made) co_return scene_.fail(made.error().message());
  directory_inode_ = made->attributes.inode;
  start_again();
  std::vector<MetaOp> rules;
  if (scene_.random->chance(1, 3)) rules.emplace_back(SetQuotaOp{.limits = Limits{.hard = {.bytes = kGiB}}});
  if (scene_.random->chance(1, 3)) {
    rules.emplace_back(SnapshotOp{.name = "first"});  // the first one recalls the directory, which is a need
    rules.emplace_back(
        SetTreeOp{.schedule = Schedule{.every_ms = 15'000, .keep = {{.for_ms = 40'000, .every_ms = 15'000}}}});
  }
  for (const MetaOp& rule : rules) {
    const Result<MutationReply> set = co_await change_trees(fs, directory_inode_, rule);
    if (!set) scene_.fail(set.error().message());
  }
}

// ---------------------------------------------------------------- the program

Task<void> Job::run() {
  for (;;) {
    co_await scene_.pause(mount_);
    if (is_idle && scene_.mounts[mount_].has_time_since != kNever) continue;
    co_await (scene_.random->chance(1, 5) ? create() : append());
  }
}

void Job::start_again() {
  SimKernel& kernel = scene_.kernel(mount_);
  if (group_ != 0) kernel.end_thread(group_);
  group_ = kernel.new_thread();
  kernel.set_thread(directory_inode_.value, group_);
  if (log_inode_) kernel.set_thread(log_inode_.value, group_);
}

bool Job::has_lock() const {
  const FileSystem* fs = scene_.cluster.file_system(mount_);
  return log_ && !lock_is_taken_ && (!fs || fs->session() == lock_session_);
}

Task<void> Job::lock() {
  SimKernel& kernel = scene_.kernel(mount_);
  const Scene::CallRef call = scene_.begin(mount_, "locking the log");
  const Sys<SimKernel::FilePtr> file = co_await kernel.open(log_path_, O_RDWR | O_CREAT | O_APPEND);
  const SimKernel::Lock wanted{.kind = lock_kind_, .process = kJobProcess, .type = F_WRLCK};
  int error = file.error;
  if (file) {
    log_inode_ = InodeId(SimKernel::inode_of(file.value));
    kernel.set_thread(log_inode_.value, group_);
    error = co_await kernel.set_lock(file.value, wanted, nullptr);
  }
  if (file && error != 0) (void)co_await kernel.close(file.value, kJobProcess);
  const int loss = scene_.loss_error(mount_);
  if (!scene_.end(call, error, {EAGAIN, loss, loss != 0 ? ESTALE : 0})) co_return start_again();
  const FileSystem* fs = scene_.cluster.file_system(mount_);
  lock_session_ = fs ? fs->session() : scene_.mounts[mount_].session;
  lock_is_taken_ = false;
  log_ = file.value;
}

Task<void> Job::append() {
  if (std::exchange(is_appending_, true)) co_return;
  if (!log_) co_await lock();
  if (log_) {
    const bool must_fail = !has_lock();
    const std::string record = fmt::format("{:07}\n", ++next_number_);
    const TimePoint began = scene_.now();
    Scene::CallRef call = scene_.begin(mount_, fmt::format("append {}", next_number_));
    const Sys<uint64_t> written = co_await scene_.kernel(mount_).write(log_, 0, record);
    const int loss = scene_.loss_error(mount_);
    const bool is_done = scene_.end(call, written.error, {loss, loss != 0 ? ESTALE : 0});
    records_.push_back({record, is_done});
    if (is_done) scene_.has_time(mount_, began);
    if (is_done && must_fail) scene_.fail(fmt::format("mount{} has written its log without its lock", mount_));
    if (must_fail) scene_.count("losses of locks that were reported");
    if (!is_done || scene_.random->chance(1, 30)) {
      call = scene_.begin(mount_, "closing the log");
      const int error = co_await scene_.kernel(mount_).close(std::exchange(log_, nullptr), kJobProcess);
      scene_.end(call, error, {scene_.loss_error(mount_), is_done ? 0 : written.error});
      if (!is_done) start_again();
    }
  }
  is_appending_ = false;
}

Task<void> Job::create() {
  const std::string path = fmt::format("{}/{}", directory_, ++next_number_);
  const bool is_fenced = log_ && !has_lock();
  const Scene::CallRef call = scene_.begin(mount_, "create " + path);
  const Sys<SimKernel::FilePtr> file = co_await scene_.kernel(mount_).open(path, O_WRONLY | O_CREAT | O_EXCL);
  if (is_fenced && file) scene_.fail(fmt::format("mount{} has created {} without its lock", mount_, path));
  if (is_fenced) scene_.count("creations of fenced jobs");
  int error = file.error;
  if (file) error = co_await scene_.kernel(mount_).close(file.value);
  names_.push_back({path, scene_.end(call, error, {scene_.loss_error(mount_)})});
}

// ---------------------------------------------------------------- needs

Task<void> Job::need() {
  const uint64_t kind = scene_.random->below(is_idle ? 4 : 6);
  scene_.mounts[mount_].may_lose = true;
  scene_.count("needs");
  if (kind < 3) {
    co_await take_lock(kind < 2);
  } else if (kind == 5) {
    const Scene::CallRef call = scene_.begin(kChanger, "stat " + log_path_);
    const Sys<SimKernel::Stat> found = co_await scene_.kernel(kChanger).stat(log_path_);
    scene_.end(call, found.error, {ENOENT});
  } else if (kind == 4) {
    scene_.cluster.mount_node(kChanger).spawn(make_snapshot());
  } else {
    co_await break_lock();
  }
}

// The lock is released immediately.
Task<void> Job::take_lock(bool waits) {
  SimKernel& kernel = scene_.kernel(kChanger);
  const Scene::Mount& holder = scene_.mounts[mount_];
  const bool has_lapsed =
      holder.is_silent && holder.has_lapsed && scene_.now() > holder.silent_since + 2 * kSessionTime;
  const Scene::CallRef call = scene_.begin(kChanger, (waits ? "waiting to lock " : "trying to lock ") + log_path_);
  const Sys<SimKernel::FilePtr> file = co_await kernel.open(log_path_, O_RDWR);
  rival_signal_ = waits && holder.is_silent ? std::make_shared<SimKernel::Signal>() : nullptr;
  const SimKernel::Lock wanted{.kind = lock_kind_, .process = kRivalProcess, .type = F_WRLCK};
  int error = file.error;
  if (file) error = co_await kernel.set_lock(file.value, wanted, rival_signal_);
  rival_signal_.reset();
  if (error == 0 && has_lock() && !holder.may_lose) scene_.fail(fmt::format("mount{} has lost its lock", mount_));
  if (error == 0) lock_is_taken_ = true;
  if (file) (void)co_await kernel.close(file.value, kRivalProcess);
  scene_.end(call, error, {ENOENT, EINTR, has_lapsed && holder.is_silent ? 0 : EAGAIN});
}

void Job::interrupt_need() {
  if (rival_signal_) scene_.kernel(kChanger).interrupt(rival_signal_);
}

Task<void> Job::break_lock() {
  SimNode& node = scene_.cluster.kernel_node(kChanger);
  LeaderFinder masters(node, scene_.cluster.addresses(), "cairn");
  masters.start();
  const Scene::CallRef call = scene_.begin(kChanger, "breaking the lock of " + log_path_);
  Result<BreakLocksReply> broken(ErrorCode::kOverload);
  while (!broken && is_masters_trouble(broken.code()))
    broken = co_await masters.ask_once(BreakLocksRequest{.inode = log_inode_}, node.clock().now() + 60s);
  const Scene::Mount& holder = scene_.mounts[mount_];
  // A mount that still has time may write until the recall arrives.
  if (broken && !broken->locks.empty() && holder.is_silent && scene_.now() > holder.silent_since + kSessionTime)
    lock_is_taken_ = true;
  scene_.end(call, broken || broken.failed_with(ErrorCode::kNotFound) ? 0 : EINVAL);
  co_await masters.stop();
}

Task<void> Job::make_snapshot() {
  const Scene::CallRef call = scene_.begin(kChanger, "a snapshot of " + directory_);
  const SnapshotOp op{.name = fmt::format("s{}", ++next_number_)};
  const Result<MutationReply> made = co_await change_trees(*scene_.cluster.file_system(kChanger), directory_inode_, op);
  if (!made) scene_.fail(call->what + ": " + made.error().message());
  scene_.end(call, 0);
}

// ---------------------------------------------------------------- checks

Task<void> Job::check() {
  SimKernel& kernel = scene_.kernel(kChanger);
  const uint64_t losses = scene_.mounts[mount_].losses;
  std::string saved;
  if (std::exchange(checked_losses_, losses) != losses) saved = co_await read_saved();
  for (const Output& name : std::exchange(names_, {})) {
    const Sys<SimKernel::Stat> found = co_await kernel.stat(name.text);
    if (found || !name.is_sure) continue;
    if (!saved.contains(name.text.substr(directory_.size()) + ':')) scene_.fail(name.text + " is lost");
    scene_.count("files that were saved");
  }
  const Sys<SimKernel::FilePtr> file = co_await kernel.open(log_path_, O_RDONLY);
  Sys<std::string> log{.error = file.error == ENOENT ? 0 : file.error};
  if (file) log = co_await kernel.read(file.value, 0, kMiB);
  if (file) (void)co_await kernel.close(file.value);
  if (!log) scene_.fail(log_path_ + " cannot be read");
  check_log(log.value, saved);
  if (has_lock() && scene_.random->chance(1, 2)) co_await take_lock(false);
}

// The names and contents of all files below `path`.
static Task<std::string> read_tree(SimKernel* kernel, std::string path) {
  std::string found;
  const Sys<SimKernel::Listing> entries = co_await kernel->list(path);
  for (const auto& [name, inode] : entries.value) {
    if (name.ends_with(".parts")) {
      const std::string parts = co_await read_tree(kernel, path + '/' + name);
      found += parts;
      continue;
    }
    const Sys<SimKernel::FilePtr> file = co_await kernel->open(path + '/' + name, O_RDONLY);
    if (!file) continue;
    const Sys<std::string> content = co_await kernel->read(file.value, 0, kMiB);
    found += '/' + name + ':' + content.value;
    (void)co_await kernel->close(file.value);
  }
  co_return found;
}

Task<std::string> Job::read_saved() {
  SimKernel& kernel = scene_.kernel(kChanger);
  std::string saved;
  const Sys<SimKernel::Listing> entries = co_await kernel.list(directory_);
  for (const auto& [entry, number] : entries.value) {
    if (!entry.starts_with(".recovered-")) continue;
    const std::string files = co_await read_tree(&kernel, directory_ + '/' + entry);
    saved += files;
  }
  co_return saved;
}

void Job::check_log(const std::string& found, const std::string& saved) {
  for (const Output& record : std::exchange(records_, {})) {
    const bool exists = found.starts_with(checked_log_ + record.text);
    const bool is_saved = !exists && saved.contains(record.text);
    if (is_saved) scene_.count("records that were saved");
    if (exists || (record.is_sure && !is_saved)) checked_log_ += record.text;
  }
  if (found != checked_log_) scene_.fail(fmt::format("{} contains {:?}, not {:?}", log_path_, found, checked_log_));
}

}  // namespace cairn::silence
