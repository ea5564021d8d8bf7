#include "tests/sim/tree_writer.h"

#include <fmt/core.h>
#include <utility>

namespace cairn {

namespace {
constexpr uint64_t kNamesPerDirectory = 4;
constexpr size_t kDirectoriesMax = 3;
constexpr uint64_t kWriteBytesMax = 20'000;
constexpr uint64_t kFileBytesMax = 100'000;
}  // namespace

Task<Result<void>> TreeWriter::start(FileSystem& fs, InodeId top) {
  Result<Entry> made = co_await fs.make_directory(top, name_, 0755, {});
  if (!made) co_return made.error();
  directories_.emplace_back("", made->attributes.inode);
  co_return Result<void>();
}

TreeWriter::Place TreeWriter::random_place() {
  const auto& [prefix, directory] = directories_[random_->below(directories_.size())];
  const std::string name = fmt::format("f{}", random_->below(kNamesPerDirectory));
  return {directory, name, prefix + name};
}

Task<Result<void>> TreeWriter::step(FileSystem& fs) {
  TreeState state = history_.now();
  const Place place = random_place();
  Period call{.begin = ++order_};
  Result<void> done;
  if (!state.contains(place.path)) {
    done = co_await create(fs, place, state);
  } else if (random_->chance(3, 4)) {
    done = co_await change(fs, place, state);
  } else {
    done = co_await remove_or_rename(fs, place, state);
  }
  call.end = ++order_;
  if (done) history_.changed(std::move(state), call);
  co_return done;
}

Task<Result<void>> TreeWriter::create(FileSystem& fs, Place place, TreeState& state) {
  if (directories_.size() < kDirectoriesMax && random_->chance(1, 4)) {
    const std::string name = fmt::format("d{}", directories_.size());
    const std::string path = place.path.substr(0, place.path.size() - place.name.size()) + name + '/';
    last_call_ = "mkdir " + path;
    Result<Entry> made = co_await fs.make_directory(place.directory, name, 0755, {});
    if (!made) co_return made.error();
    directories_.emplace_back(path, made->attributes.inode);
    state[path];
    co_return Result<void>();
  }
  last_call_ = "create " + place.path;
  Result<Entry> made = co_await fs.create(place.directory, place.name, 0644, {});
  if (!made) co_return made.error();
  Result<FileSystem::HandleId> handle = fs.opened_by_create(made->attributes.inode, {.read = true, .write = true});
  if (!handle) co_return handle.error();
  files_[place.path] = {made->attributes.inode, *handle};
  state[place.path];
  co_return Result<void>();
}

Task<Result<void>> TreeWriter::change(FileSystem& fs, Place place, TreeState& state) {
  OpenFile& file = files_.at(place.path);
  std::string& content = state.at(place.path);
  last_call_ = "open " + place.path;
  if (file.handle == 0) {
    Result<FileSystem::Opened> opened = co_await fs.open(file.inode, {.read = true, .write = true});
    if (!opened) co_return opened.error();
    file.handle = opened->handle;
  }
  Result<void> done;
  const uint64_t kind = random_->below(10);
  if (kind == 0) {
    last_call_ = "fsync " + place.path;
    done = co_await fs.fsync(file.handle, random_->chance(1, 2));
  } else if (kind == 1) {
    last_call_ = "close " + place.path;
    co_await close(fs, place.path);
  } else if (kind == 2) {
    content.resize(random_->below(content.size() + kWriteBytesMax));
    last_call_ = fmt::format("truncate {} {}", place.path, content.size());
    Result<AttributesView> set = co_await fs.set_attributes(file.inode, {.size = content.size()});
    if (!set) done = set.error();
  } else {
    const uint64_t offset = random_->below(std::min(content.size(), kFileBytesMax) + 1);
    const std::string data(1 + random_->below(kWriteBytesMax), static_cast<char>('a' + order_ % 26));
    content.replace(offset, data.size(), data);
    last_call_ = fmt::format("write {} {}+{}", place.path, offset, data.size());
    done = co_await fs.write(file.handle, offset, Buffer::copy_of(data));
  }
  co_return done;
}

Task<Result<void>> TreeWriter::remove_or_rename(FileSystem& fs, Place place, TreeState& state) {
  const Place to = random_place();
  const bool renames = to.path != place.path && random_->chance(1, 2);
  const Place& lost = renames ? to : place;
  // As the kernel does.
  Result<Entry> found = co_await fs.lookup(lost.directory, lost.name);
  if (!found) co_return found.error();
  if (state.contains(lost.path) && random_->chance(1, 2)) co_await close(fs, lost.path);
  last_call_ = renames ? "rename " + place.path + ' ' + to.path : "unlink " + place.path;
  Result<void> done = co_await (renames ? fs.rename(place.directory, place.name, to.directory, to.name, 0)
                                        : fs.unlink(place.directory, place.name));
  if (!done) co_return done;
  if (state.contains(lost.path)) {
    co_await close(fs, lost.path);
    removed_[files_.at(lost.path).inode] = state.at(lost.path);
  }
  if (renames) {
    files_[to.path] = files_.at(place.path);
    state[to.path] = state.at(place.path);
  }
  files_.erase(place.path);
  state.erase(place.path);
  co_return done;
}

Task<void> TreeWriter::close(FileSystem& fs, std::string path) {
  if (const FileSystem::HandleId handle = std::exchange(files_.at(path).handle, 0)) co_await fs.release(handle);
}

Task<Result<void>> TreeWriter::finish(FileSystem& fs) {
  last_call_ = "the last fsync";
  for (const auto& [path, file] : files_) {
    Result<void> synced;
    if (file.handle != 0) synced = co_await fs.fsync(file.handle, false);
    if (!synced) co_return synced;
    co_await close(fs, path);
  }
  co_return Result<void>();
}

}  // namespace cairn
