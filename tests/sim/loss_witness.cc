#include "tests/sim/loss_witness.h"

#include <array>
#include <cerrno>
#include <fcntl.h>
#include <utility>

#include "tests/sim/sleep_on.h"

namespace cairn {

namespace {
using namespace std::chrono_literals;
constexpr char kHoldersText[] = "the first holder";
constexpr char kRivalsText[] = "the later holder, with more bytes";
constexpr uint64_t kWitnessProcess = uint64_t{1} << 30;
constexpr int kCallsWithoutLock = 6;
constexpr int kAttemptsWithLock = 5;  // a second session may end

// The arguments of LossWitness::change().
constexpr std::array kWitnessChanges{"write", "ftruncate", "ftruncate to extend", "fallocate", "a punch", "a copy"};
}  // namespace

LossWitness::LossWitness(Parts parts)
    : parts_(std::move(parts)),
      random_(make_seeded_random(parts_.seed)),
      locked_path_("/locked" + std::to_string(parts_.seed)),
      unsynced_path_("/unsynced" + std::to_string(parts_.seed)) {
  using enum SimKernel::Lock::Kind;
  constexpr std::array kKinds{kProcess, kOpenFile, kFlock};
  lock_ = {.kind = kKinds.at(random_->below(kKinds.size())), .process = kWitnessProcess, .type = F_WRLCK};
}

std::weak_ptr<const LossWitness> LossWitness::start(Parts parts) {
  const auto witness = std::make_shared<LossWitness>(std::move(parts));
  witness->parts_.holder.spawn(hold(witness));
  return witness;
}

Task<void> LossWitness::pause() {
  if (random_->chance(1, 3)) parts_.replace_process();
  co_await sleep_on(parts_.holder, std::chrono::milliseconds(random_->below(20)));
}

// ---- the rival

Task<void> LossWitness::compete(std::shared_ptr<LossWitness> self) {
  SimNode& node = self->parts_.rival;
  SimKernel& vfs = *node.program<SimKernel>();
  co_await sleep_on(node, 1s);
  const Sys<FilePtr> file = co_await vfs.open(self->locked_path_, O_RDWR);
  if (!file) co_return;
  while (!self->is_taken_ && self->parts_.simulator.now() < self->silent_until_) {
    const int error = co_await vfs.set_lock(file.value, self->lock_, nullptr);
    self->is_taken_ = error == 0;
    if (error != 0) co_await sleep_on(node, 500ms);
  }
  if (self->is_taken_) {
    self->parts_.count("locks taken from a silent mount");
    const Sys<uint64_t> written = co_await vfs.write(file.value, 0, kRivalsText);
    const int error = co_await vfs.fsync(file.value);
    self->is_replaced_ = written && error == 0;
  }
  (void)co_await vfs.close(file.value, kWitnessProcess);
}

// ---- the holder

Task<void> LossWitness::hold(std::shared_ptr<LossWitness> self) {
  // If the holder's machine crashes, the rival keeps the witness, but the files must end before their kernel.
  const auto drop_files = [](LossWitness* witness) { witness->locked_ = witness->unsynced_ = nullptr; };
  const std::unique_ptr<LossWitness, decltype(drop_files)> files(self.get(), drop_files);
  const bool prepared = co_await self->prepare();
  const Parts& parts = self->parts_;
  Random& random = *self->random_;
  self->silent_until_ = parts.simulator.now() + parts.silence;
  if (prepared) {
    if (random.chance(3, 4) && parts.rival.running()) parts.rival.spawn(compete(self));
    const bool is_eager = random.chance(1, 2);  // its first call waits in the silent mount
    while (parts.simulator.now() < self->silent_until_ && !(is_eager && self->is_replaced_))
      co_await sleep_on(parts.holder, 100ms);
    const bool syncs_first = random.chance(1, 2);
    if (syncs_first) co_await self->check_sync();
    co_await self->check_changes();
    if (!syncs_first) co_await self->check_sync();
    co_await self->check_next_lock();
  }
  for (FilePtr* file : {&self->locked_, &self->unsynced_}) {
    if (*file) (void)co_await self->kernel().close(std::exchange(*file, nullptr), kWitnessProcess);
  }
}

Task<bool> LossWitness::prepare() {
  const Sys<FilePtr> locked = co_await kernel().open(locked_path_, O_RDWR | O_CREAT);
  const Sys<FilePtr> unsynced = co_await kernel().open(unsynced_path_, O_RDWR | O_CREAT);
  locked_ = locked.value;
  unsynced_ = unsynced.value;
  if (!locked || !unsynced) co_return false;
  for (const FilePtr& file : {locked.value, unsynced.value}) {
    int error = 0;
    if (file == locked_ || random_->chance(1, 2)) error = co_await kernel().set_lock(file, lock_, nullptr);
    const Sys<uint64_t> written = co_await kernel().write(file, 0, kHoldersText);
    if (error == 0) error = co_await kernel().fsync(file);
    if (!written || error != 0) co_return false;
  }
  const std::string kept = random_->chance(1, 2) ? kHoldersText : "";
  const std::string added = "data that is not on disk";
  unsynced_content_ = kept + added;
  Sys<uint64_t> written = co_await kernel().write(unsynced_, kept.size(), added);
  int closed = 0;
  if (random_->chance(1, 3)) closed = co_await kernel().close(std::exchange(unsynced_, nullptr), kWitnessProcess);
  co_return written.error == 0 && closed == 0;
}

Task<int> LossWitness::change(uint64_t how) {
  constexpr uint64_t kLonger = 100;
  int error = 0;
  if (how == 0) {
    const Sys<uint64_t> written = co_await kernel().write(locked_, 0, kHoldersText);
    error = written.error;
  } else if (how <= 2) {
    error = co_await kernel().ftruncate(locked_, how == 1 ? 0 : kLonger);
  } else if (how <= 4) {
    error = co_await kernel().allocate(locked_, 0, kLonger, how == 3 ? 0 : FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE);
  } else {
    const Sys<FilePtr> source = co_await kernel().open(unsynced_path_, O_RDONLY);
    if (!source) co_return source.error;
    const Sys<SimKernel::Copied> copied = co_await kernel().copy(source.value, locked_, 0, kLonger);
    (void)co_await kernel().close(source.value);
    error = copied && copied.value.bytes == 0 ? ENODATA : copied.error;
  }
  co_return error;
}

// Without a rival, the mount may have kept the lock, and the calls may succeed.
Task<void> LossWitness::check_changes() {
  if (!is_taken_) co_return;
  for (int call = 0; call < kCallsWithoutLock; ++call) {
    co_await pause();
    const uint64_t how = random_->below(kWitnessChanges.size() + 1);
    if (how < kWitnessChanges.size()) {
      const int error = co_await change(how);
      if (error == 0)
        parts_.fail(std::string(kWitnessChanges.at(how)) + " succeeds without the lock of " + locked_path_);
      parts_.count("changes refused without a lock");
      continue;
    }
    // With nothing to write, fsync asks no master. After this answer, the mount knows that its session has ended.
    const Sys<SimKernel::Stat> known = co_await kernel().fstat(locked_);
    const int error = co_await kernel().fsync(locked_);
    if (known && error == 0) parts_.fail("fsync hides the lost lock of " + locked_path_);
  }
  if (is_replaced_) co_await expect_content(locked_path_, kRivalsText, "a call without the lock has changed it");
}

Task<void> LossWitness::check_next_lock() {
  for (bool is_back = false; !is_back;) {  // other faults may make the silence longer
    co_await sleep_on(parts_.holder, 100ms);
    const Sys<SimKernel::Stat> answer = co_await kernel().fstat(locked_);
    is_back = answer && parts_.simulator.now() >= silent_until_;
  }
  if (is_taken_) {
    const int error = co_await kernel().set_lock(locked_, lock_, nullptr);
    if (error != EIO) parts_.fail("a fenced handle may ask for the lock of " + locked_path_);
  }
  for (int attempt = 0; attempt < kAttemptsWithLock; ++attempt) {
    co_await pause();
    if (locked_) (void)co_await kernel().close(std::exchange(locked_, nullptr), kWitnessProcess);
    const Sys<FilePtr> opened = co_await kernel().open(locked_path_, O_RDWR);
    locked_ = opened.value;
    int error = opened.error;
    if (error == 0) error = co_await kernel().set_lock(locked_, lock_, nullptr);
    if (error == EAGAIN) co_return;  // the rival is not done yet
    co_await pause();
    if (error == 0) error = co_await change(0);
    if (error == 0) co_return;
  }
  parts_.fail("the holder cannot write " + locked_path_ + " through a new handle");
}

// The errors of the calls before the fsync do not report lost data.
Task<void> LossWitness::check_sync() {
  if (!unsynced_) {
    const Sys<FilePtr> opened = co_await kernel().open(unsynced_path_, random_->chance(1, 2) ? O_RDWR : O_RDONLY);
    if (!opened) co_return;
    unsynced_ = opened.value;
  }
  if (random_->chance(2, 3)) {  // the next process must inherit a loss that this one knows
    (void)co_await kernel().fstat(unsynced_);
    parts_.replace_process();
  }
  if (random_->chance(1, 2)) (void)co_await kernel().set_lock(unsynced_, {.type = F_RDLCK}, nullptr);
  if (random_->chance(1, 2) && SimKernel::writable(unsynced_))
    (void)co_await kernel().allocate(unsynced_, 0, 1, FALLOC_FL_KEEP_SIZE);
  co_await pause();
  const int error = co_await kernel().fsync(unsynced_);
  parts_.count(error == 0 ? "syncs after a silence" : "losses reported by fsync");
  if (error == 0) co_await expect_content(unsynced_path_, unsynced_content_, "fsync has hidden a loss");
}

Task<void> LossWitness::expect_content(std::string path, std::string content, std::string otherwise) {
  const Sys<FilePtr> file = co_await kernel().open(path, O_RDONLY | O_DIRECT);
  if (!file) co_return;
  const Sys<std::string> found = co_await kernel().read(file.value, 0, kSimPageBytes);
  if (found && found.value != content) parts_.fail(path + " has other content: " + otherwise);
  (void)co_await kernel().close(file.value);
}

}  // namespace cairn
