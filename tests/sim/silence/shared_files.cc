#include "tests/sim/silence/shared_files.h"

#include <algorithm>
#include <cerrno>
#include <fcntl.h>
#include <fmt/core.h>
#include <utility>

namespace cairn::silence {

using namespace std::chrono_literals;
using FilePtr = SimKernel::FilePtr;

namespace {
constexpr size_t kReplacedNames = 3;
constexpr size_t kKeptOpenMax = 3;
constexpr Duration kListedAfterRemoval = 1s;  // docs/consistency.md, "Listings"
}  // namespace

SharedFiles::SharedFiles(Scene& scene) : scene_(scene), readers_(scene.mounts.size()) {
  for (size_t i = 0; i < readers_.size() + kReplacedNames; ++i)
    names_.push_back({.path = fmt::format("/shared/{}{}", i < readers_.size() ? "mapped" : "file", i)});
}

Task<void> SharedFiles::prepare() {
  const int error = co_await scene_.kernel(kChanger).mkdir("/shared");
  if (error != 0) scene_.fail("the shared directory was not created");
  for (Name& name : names_)
    co_await replace(&name);
}

void SharedFiles::drop_files() {
  for (Reader& reader : readers_) {
    reader.open.clear();
    reader.mapping.reset();
  }
}

// ---------------------------------------------------------------- the changer

Task<void> SharedFiles::change_forever() {
  for (;;) {
    co_await scene_.pause(kChanger);
    const size_t index = scene_.random->below(names_.size());
    const uint64_t kind = scene_.random->below(4);
    Name& name = names_[index];
    if ((change_kinds_ >> (4 * index + kind) & 1) == 0) continue;
    if (kind == 0) {
      co_await change_mode(&name);
    } else if (index >= readers_.size()) {
      co_await (kind == 1 ? overwrite(name.path) : kind == 2 ? replace(&name) : remove(&name));
    } else if (Reader& reader = readers_[index]; !reader.is_storing) {
      reader.is_overwritten = true;
      co_await overwrite(name.path);
      reader.is_overwritten = false;
      if (scene_.mounts[index].has_time_since == kNever) reader.stores_may_fail = true;
    } else {
      scene_.options.gaps->always_avoid(Gap::kStoreUndoesWrite);
    }
  }
}

// After a timeout, the change may still be made.
void SharedFiles::finish(Register& changed, Register::Change change, int error) {
  if (error == 0) return changed.acknowledge(change, scene_.now());
  if (error == ENOENT) changed.refuse(change);
}

Task<void> SharedFiles::replace(Name* name) {
  SimKernel& kernel = scene_.kernel(kChanger);
  const uint64_t write = ++next_write_;
  const std::string temporary = fmt::format("/shared/new{}", write);
  const Scene::CallRef call = scene_.begin(kChanger, fmt::format("replacing {} with write {}", name->path, write));
  const Sys<FilePtr> file = co_await kernel.open(temporary, O_WRONLY | O_CREAT);
  Sys<uint64_t> done{.error = file.error};
  if (file)
    done = co_await kernel.write(file.value, 0, cells_of(0, 0, kCellBytes) + cells_of(write, kCellBytes, kCellBytes));
  if (file) (void)co_await kernel.close(file.value);
  if (done) {
    const uint64_t inode = SimKernel::inode_of(file.value);
    files_[inode].content = Register(write);
    for (const uint64_t old : name->inode.possible(scene_.now()))
      files_[old].may_be_removed = true;
    const Register::Change change = name->inode.begin(inode, scene_.now());
    done.error = co_await kernel.rename(temporary, name->path);
    finish(name->inode, change, done.error);
  }
  scene_.end(call, done.error);
}

Task<void> SharedFiles::remove(Name* name) {
  const Scene::CallRef call = scene_.begin(kChanger, "removing " + name->path);
  for (const uint64_t old : name->inode.possible(scene_.now()))
    files_[old].may_be_removed = true;
  const Register::Change change = name->inode.begin(0, scene_.now());
  const int error = co_await scene_.kernel(kChanger).unlink(name->path);
  finish(name->inode, change, error);
  scene_.end(call, error, {ENOENT});
}

Task<void> SharedFiles::overwrite(std::string path) {
  SimKernel& kernel = scene_.kernel(kChanger);
  const uint64_t write = ++next_write_;
  const Scene::CallRef call = scene_.begin(kChanger, fmt::format("write {} to {}", write, path));
  const Sys<FilePtr> file = co_await kernel.open(path, O_WRONLY);
  Sys<uint64_t> done{.error = file.error};
  if (file) {
    Register& content = files_[SimKernel::inode_of(file.value)].content;
    const Register::Change change = content.begin(write, scene_.now());
    done = co_await kernel.write(file.value, kCellBytes, cells_of(write, kCellBytes, kCellBytes));
    finish(content, change, done.error);
    (void)co_await kernel.close(file.value);
  }
  scene_.end(call, done.error, {ENOENT});
}

Task<void> SharedFiles::change_mode(Name* name) {
  const std::optional<uint64_t> inode = name->inode.certain();
  if (inode.value_or(0) == 0) co_return;
  const auto mode = static_cast<uint32_t>(0600 + scene_.random->below(0100));
  const Scene::CallRef call = scene_.begin(kChanger, fmt::format("chmod {:o} {}", mode, name->path));
  Register& history = files_[*inode].mode;
  const Register::Change change = history.begin(mode, scene_.now());
  const int error = co_await scene_.kernel(kChanger).chmod(name->path, mode);
  finish(history, change, error);
  scene_.end(call, error);
}

// ---------------------------------------------------------------- readers

Task<void> SharedFiles::read_forever(size_t mount) {
  Reader& reader = readers_[mount];
  for (;;) {
    co_await scene_.pause(mount);
    Name* name = &names_[scene_.random->below(names_.size())];
    const uint64_t kind = scene_.random->below(12);
    if (kind < 4) {
      co_await stat(mount, name);
    } else if (kind < 7 && name != &names_[mount]) {  // a close would write its stores, with the exclusive lease
      co_await open_and_read(mount, name);
    } else if (kind < 10) {
      const size_t index = scene_.random->below(reader.open.size() + 1);
      co_await read(mount, index < reader.open.size() ? reader.open[index] : reader.mapping, true);
    } else {
      co_await (kind == 10 ? list(mount) : store(mount));
    }
  }
}

void SharedFiles::expect(size_t mount, const std::string& what, Register& history, TimePoint began, uint64_t seen) {
  if (history.may_be(began, scene_.now(), seen)) return;
  scene_.fail(fmt::format("mount{} sees {} as {};{}", mount, what, seen, history.describe()));
}

Task<void> SharedFiles::stat(size_t mount, Name* name) {
  const TimePoint began = scene_.now();
  const Scene::CallRef call = scene_.begin(mount, "stat " + name->path);
  const Sys<SimKernel::Stat> found = co_await scene_.kernel(mount).stat(name->path);
  if (!scene_.end(call, found.error == ENOENT ? 0 : found.error, {scene_.loss_error(mount)})) co_return;
  expect(mount, "the inode of " + name->path, name->inode, began, found.value.inode);
  if (found) expect(mount, "the mode of " + name->path, files_[found.value.inode].mode, began, found.value.mode & 0777);
}

Task<void> SharedFiles::open_and_read(size_t mount, Name* name) {
  const TimePoint began = scene_.now();
  Scene::CallRef call = scene_.begin(mount, "open " + name->path);
  const Sys<FilePtr> file = co_await scene_.kernel(mount).open(name->path, O_RDONLY);
  if (!scene_.end(call, file.error == ENOENT ? 0 : file.error, {scene_.loss_error(mount)})) co_return;
  expect(mount, "the inode of " + name->path, name->inode, began, file ? SimKernel::inode_of(file.value) : 0);
  if (!file) co_return;
  // The mount may have decided this open just before it was stopped.
  co_await read(mount, file.value, began < scene_.mounts[mount].returned_at);
  std::vector<FilePtr>& open = readers_[mount].open;
  open.push_back(file.value);
  if (open.size() <= kKeptOpenMax) co_return;
  std::swap(open[scene_.random->below(open.size())], open.back());
  const FilePtr closed = std::move(open.back());
  open.pop_back();
  call = scene_.begin(mount, "close");
  const int error = co_await scene_.kernel(mount).close(closed);
  scene_.end(call, error, {scene_.loss_error(mount)});
}

// The kernel reads cached pages without asking its mount. So a file that was open already may show old data until the
// mount has time again.
Task<void> SharedFiles::read(size_t mount, FilePtr file, bool was_open) {
  SimKernel& kernel = scene_.kernel(mount);
  const Scene::Mount& state = scene_.mounts[mount];
  const uint64_t inode = SimKernel::inode_of(file);
  const bool maps = scene_.random->chance(1, 2);
  const bool may_be_old = state.has_time_since == kNever && (was_open || state.is_silent);
  const TimePoint began = scene_.now();
  const Scene::CallRef call = scene_.begin(mount, fmt::format("{} inode {}", maps ? "load" : "read", inode));
  Sys<std::string> data;
  if (maps) data = co_await kernel.load(file, kCellBytes, kCellBytes);
  // Only read() makes the kernel ask for the size.
  if (data && data.value.empty()) data = co_await kernel.read(file, kCellBytes, kCellBytes);
  // The leader may not have known that a silent mount had the file open. For pages, the kernel turns ESTALE into EIO.
  const bool may_be_gone = files_[inode].may_be_removed && state.silent_since != TimePoint();
  if (!scene_.end(call, data.error, {may_be_gone ? EIO : scene_.loss_error(mount), may_be_gone ? ESTALE : 0}))
    co_return;
  const std::optional<uint64_t> write =
      data.value.size() == kCellBytes ? write_of(data.value, kCellBytes) : std::nullopt;
  if (!write) co_return scene_.fail(fmt::format("mount{} reads wrong bytes from inode {}", mount, inode));
  scene_.options.gaps->count_read(!may_be_old);
  expect(mount, fmt::format("the write in inode {}", inode), files_[inode].content, may_be_old ? TimePoint() : began,
         *write);
}

Task<void> SharedFiles::list(size_t mount) {
  const TimePoint began = scene_.now() - kListedAfterRemoval;
  const Scene::CallRef call = scene_.begin(mount, "list");
  const Sys<SimKernel::Listing> listing = co_await scene_.kernel(mount).list("/shared");
  if (!scene_.end(call, listing.error, {scene_.loss_error(mount)})) co_return;
  for (Name& name : names_) {
    const auto entry =
        std::ranges::find_if(listing.value, [&](auto& one) { return "/shared/" + one.first == name.path; });
    expect(mount, "the listed inode of " + name.path, name.inode, began,
           entry == listing.value.end() ? 0 : entry->second);
  }
}

// ---------------------------------------------------------------- stores into mappings

Task<void> SharedFiles::open_mapping(size_t mount) {
  if (FilePtr old = std::move(readers_[mount].mapping)) (void)co_await scene_.kernel(mount).close(std::move(old));
  const Sys<FilePtr> file = co_await scene_.kernel(mount).open(names_[mount].path, O_RDWR);
  if (!file) co_return scene_.fail(names_[mount].path + " cannot be opened");
  (void)co_await scene_.kernel(mount).fstat(file.value);
  (void)co_await scene_.kernel(mount).fsync(file.value);  // takes the report of the previous handle's loss
  readers_[mount].mapping = file.value;
}

Task<void> SharedFiles::store(size_t mount) {
  Reader& reader = readers_[mount];
  if (reader.is_overwritten) co_return scene_.options.gaps->always_avoid(Gap::kStoreUndoesWrite);
  if (std::exchange(reader.is_storing, true)) co_return;
  const uint64_t write = ++next_write_;
  const Scene::CallRef call = scene_.begin(mount, fmt::format("store {}", write));
  reader.has_stores = true;
  const int error = co_await scene_.kernel(mount).store(reader.mapping, 0, cells_of(write, 0, kCellBytes), false);
  if (scene_.end(call, error, {scene_.loss_error(mount)})) reader.stored = write;
  reader.is_storing = false;
  // Such a write-back still waits when the missed recalls arrive.
  const Scene::Mount& state = scene_.mounts[mount];
  if (state.is_silent && scene_.now() > state.silent_since + 2 * kSessionTime) {
    reader.stores_may_fail = true;  // it may time out
    co_await sync_stores(mount);
  }
}

Task<void> SharedFiles::sync_stores(size_t mount) {
  const Scene::CallRef call = scene_.begin(mount, "msync");
  const int error = co_await scene_.kernel(mount).fsync(readers_[mount].mapping);
  // A refused store fences the handle. check_stores() judges that refusal.
  const bool may_fail = readers_[mount].stores_may_fail || scene_.mounts[mount].failed_write_backs > 0;
  const bool is_synced = scene_.end(call, error, {scene_.loss_error(mount), may_fail ? EIO : 0});
  if (!is_synced) ++scene_.mounts[mount].failed_write_backs;
}

Task<void> SharedFiles::check_stores(size_t mount) {
  SimKernel& kernel = scene_.kernel(kChanger);
  Reader& reader = readers_[mount];
  Scene::Mount& state = scene_.mounts[mount];
  const Sys<FilePtr> file = co_await kernel.open(names_[mount].path, O_RDONLY);
  Sys<std::string> data;
  if (file) data = co_await kernel.read(file.value, 0, kCellBytes);
  if (data.value.size() != kCellBytes) co_return scene_.fail(names_[mount].path + " cannot be read");
  co_await read(kChanger, file.value, false);
  (void)co_await kernel.close(file.value);
  const uint64_t found = write_of(data.value, 0).value_or(UINT64_MAX);
  const bool has_failed = std::exchange(state.failed_write_backs, 0) > 0;
  if (has_failed) scene_.count("stores that were refused");
  if (has_failed && !reader.stores_may_fail && !state.may_lose && !scene_.had_election)
    scene_.fail(fmt::format("the stores of mount{} were refused, although their file had not changed", mount));
  if (has_failed ? found > reader.stored : found != reader.stored)
    scene_.fail(fmt::format("{} has store {} instead of {}", names_[mount].path, found, reader.stored));
  reader.stored = found;
  reader.has_stores = reader.stores_may_fail = false;
}

}  // namespace cairn::silence
