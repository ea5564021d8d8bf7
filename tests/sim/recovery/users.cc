#include "tests/sim/recovery/users.h"

#include <algorithm>
#include <fmt/core.h>
#include <utility>

#include "tests/sim/sim_files.h"
#include "tests/sim/tree_model.h"

namespace cairn::recovery {

namespace {

constexpr size_t kFilesMax = 9, kSnapshotsMax = 2;
constexpr size_t kCellsMax = 18;  // of one write; enough for all data parts
constexpr std::string_view kSnapshots = "t/.snapshots/";

Task<Result<void>> write_cells(FileSystem& fs, FileSystem::HandleId handle, size_t first, std::string bytes,
                               bool syncs) {
  Result<void> done = co_await fs.write(handle, first * kCellBytes, Buffer::copy_of(bytes));
  if (done) done = co_await (syncs ? fs.fsync(handle, false) : fs.flush(handle));
  co_return done;
}

Task<Result<void>> set_size(FileSystem& fs, InodeId inode, FileSystem::HandleId handle, size_t cells) {
  const Result<AttributesView> set = co_await fs.set_attributes(inode, {.size = cells * kCellBytes, .handle = handle});
  if (!set) co_return set.error();
  Result<void> synced = co_await fs.fsync(handle, false);
  co_return synced;
}

Task<Result<void>> share_chunk(FileSystem& fs, InodeId source, FileSystem::HandleId target, size_t cells) {
  const Result<FileSystem::Opened> opened = co_await fs.open(source, {.read = true});
  if (!opened) co_return opened.error();
  const Result<uint64_t> copied =
      co_await fs.copy_range(opened->handle, 0, target, 0, cells * kCellBytes, [] { return true; });
  co_await fs.release(opened->handle);
  if (!copied) co_return copied.error();
  Result<void> synced = co_await fs.fsync(target, false);
  co_return synced;
}

Task<Result<void>> close_handle(FileSystem& fs, FileSystem::HandleId handle) {
  co_await fs.release(handle);
  co_return Result<void>();
}

// "t/.snapshots/s1/f2" gives "s1". Empty for other files.
std::string snapshot_of(const std::string& path) {
  return path.starts_with(kSnapshots) ? path.substr(kSnapshots.size(), path.rfind('/') - kSnapshots.size()) : "";
}

// The lowest size at which the file's present chunk was cut or cloned.
size_t present_cut(const JudgedFile& file) {
  size_t cut = SIZE_MAX, size = 0;
  for (const FileState& state : file.states) {
    if (state.content.empty()) {
      cut = SIZE_MAX;
    } else if (state.cause == FileState::Cause::kClone) {
      cut = state.content.size();
    } else if (state.cause == FileState::Cause::kTruncate && size > 0) {
      cut = std::min({cut, size, state.content.size()});
    }
    size = state.content.size();
  }
  return cut;
}

}  // namespace

void Users::prepare() {
  top_ = scene_.record.must("mkdir", on(0, fs(0).make_directory(kRootInode, "t", 0755, {}))).attributes.inode;
}

std::vector<InodeId> Users::changeable() const {
  std::vector<InodeId> inodes;
  for (const auto& [inode, file] : scene_.judge.files()) {
    if (file.exists && snapshot_of(file.path).empty()) inodes.push_back(inode);
  }
  return inodes;
}

FileChunk Users::chunk_of(InodeId inode) {
  const Result<std::vector<FileChunk>> layout = scene_.machine().layout(inode, 0, 1, ReadMode::kMayBlock);
  return layout && !layout->empty() ? layout->front() : FileChunk();
}

std::optional<Data> Users::recent_data() {
  if (written_.empty()) return std::nullopt;
  const InodeId inode = written_[written_.size() - 1 - scene_.random->below(std::min<size_t>(written_.size(), 4))];
  return file(inode).states.back().data();
}

// ---------------------------------------------------------------- changes

void Users::change() {
  Random& random = *scene_.random;
  const std::vector<InodeId> inodes = changeable();
  const uint64_t choice = random.below(40);
  if (inodes.empty() || (choice < 4 && inodes.size() < kFilesMax)) return create();
  const InodeId inode = scene_.any_of(inodes);
  if (choice < 6) return has_waiting_writer(inode) ? void() : remove(inode);
  if (choice < 9) return set_goal(inode);
  if (choice < 11) return snapshots_.size() < kSnapshotsMax ? take_snapshot() : void();
  if (choice < 12) return snapshots_.empty() ? void() : delete_snapshot(scene_.any_of(snapshots_));
  if (choice < 17) {
    if (truncate(inode, 0) && random.chance(5, 6)) write_somewhere(inode);
  } else if (!settle(inode)) {
    return;
  } else if (choice < 20) {
    truncate(inode, 1 + random.below(file(inode).content().size() + 2));
  } else if (choice < 23) {
    const InodeId target = inodes.size() < kFilesMax && random.chance(2, 3) ? create_empty() : scene_.any_of(inodes);
    if (target && target != inode) clone(inode, target);
  } else {
    write_somewhere(inode);
  }
  if (random.chance(3, 4)) close(inode);
}

// consistency.md: a mount keeps a failed write while the chunkservers are down, and other mounts wait for that file.
// A copy that the chunk's record does not list, such as that of a removed chunkserver, does not help the write.
bool Users::has_waiting_writer(InodeId inode) {
  const FileChunk chunk = chunk_of(inode);
  if (file(inode).states.back().cause != Cause::kFailure || !chunk.id) return false;
  DiskSet listed;
  for (const DiskContents::Piece& piece : scene_.disks.pieces_of(chunk.id)) {
    if (!scene_.disks.present().contains(piece.disk)) continue;
    const ServerId server = scene_.cluster.chunk_server(piece.server)->server();
    if (std::ranges::count(chunk.chunk.pieces(), server, &ReplicaRecord::server) > 0) listed.insert(piece.disk);
  }
  return !scene_.disks.serve(listed, {chunk.id});
}

InodeId Users::create_empty() {
  const size_t mount = scene_.random->below(kMounts);
  const std::string name = fmt::format("f{}", ++last_name_);
  const int64_t begun_ns = scene_.wall_ns();
  const Result<Entry> made = on(mount, fs(mount).create(top_, name, 0644, {}));
  if (!made) scene_.record.fail("creating a file: " + made.error().message());
  if (!made) return {};
  const InodeId inode = made->attributes.inode;
  scene_.record.tell(fmt::format("mount{} creates {}, inode {}", mount, name, inode.value));
  handles_[inode] = {mount, fs(mount).opened_by_create(inode, {.read = true, .write = true}).value()};
  scene_.judge.create(inode, "t/" + name, {.begun_ns = begun_ns, .ended_ns = scene_.wall_ns()});
  return inode;
}

void Users::create() {
  if (scene_.random->chance(2, 3)) set_goal(top_);
  const InodeId inode = create_empty();
  if (!inode) return;
  if (scene_.random->chance(7, 8)) write(inode, 0, 1 + scene_.random->below(kCellsMax));
  if (scene_.random->chance(3, 4)) close(inode);
}

Result<Users::Handle> Users::open(InodeId inode) {
  if (handles_.contains(inode)) return handles_.at(inode);
  const size_t mount = scene_.random->below(kMounts);
  const Result<FileSystem::Opened> opened = on(mount, fs(mount).open(inode, {.read = true, .write = true}));
  if (!opened) return opened.error();
  return handles_[inode] = {mount, opened->handle};
}

void Users::close(InodeId inode) {
  if (!handles_.contains(inode)) return;
  const Handle handle = handles_.extract(inode).mapped();
  (void)on(handle.mount, close_handle(fs(handle.mount), handle.id));
  scene_.judge.close(inode, scene_.wall_ns());
}

void Users::close_all() {
  while (!handles_.empty())
    close(handles_.begin()->first);
}

void Users::kill_mount(size_t mount) {
  scene_.record.tell(fmt::format("mount{} is killed", mount));
  scene_.record.result().count_fault("a mount dies");
  std::erase_if(handles_, [mount](const auto& open) { return open.second.mount == mount; });
  scene_.cluster.mount_node(mount).crash(Crash::kProcess);
  scene_.cluster.start_mount(mount);
  CHECK(scene_.cluster.wait_for_mount(mount));
}

bool Users::note(InodeId inode, FileState state, const Result<void>& done) {
  state.ended_ns = scene_.wall_ns();
  if (state.cause != Cause::kUnsyncedWrite) state.chunk = chunk_of(inode).id;
  if (!done) state.cause = Cause::kFailure;
  scene_.record.tell(fmt::format("inode {} becomes {} in chunk {}{}", inode.value, text_of(state.content),
                                 to_string(state.chunk), done ? "" : ", but: " + done.error().message()));
  scene_.record.result().count_call(name_of(state.cause));
  scene_.judge.add_state(inode, std::move(state));
  if (done) return true;
  ++scene_.record.result().errors;
  close(inode);
  return false;
}

bool Users::write(InodeId inode, size_t first, size_t cells, bool syncs) {
  const size_t size = file(inode).content().size(), cut = present_cut(file(inode));
  if (file(inode).has_tail && first > size && scene_.gaps.avoids(Gap::kOldDataInHole)) first = size;
  if (!scene_.judge.is_accepted() && first + cells > cut && scene_.gaps.avoids(Gap::kWritesPastTruncation)) {
    cells = std::min(cells, cut);
    first = cut - cells;
  }
  const Result<Handle> handle = open(inode);
  if (!handle) return false;
  FileState state{.cause = syncs ? Cause::kWrite : Cause::kUnsyncedWrite,
                  .content = file(inode).content(),
                  .begun_ns = scene_.wall_ns(),
                  .closed_ns = INT64_MAX};
  state.content.resize(std::max(state.content.size(), first + cells));
  std::fill_n(state.content.begin() + std::ptrdiff_t(first), cells, ++last_stamp_);
  const std::string bytes = bytes_of(state.content, first, first + cells);
  const Result<void> done = on(handle->mount, write_cells(fs(handle->mount), handle->id, first, bytes, syncs));
  written_.push_back(inode);
  return note(inode, std::move(state), done);
}

bool Users::write_somewhere(InodeId inode) {
  Random& random = *scene_.random;
  const size_t size = file(inode).content().size();
  const size_t first = size < kCellsMax && random.chance(1, 2) ? size : random.below(size + 2);
  return write(inode, first, 1 + random.below(size == 0 ? kCellsMax : 4));
}

std::optional<Data> Users::write_to(ChunkId chunk) {
  for (const InodeId inode : changeable()) {
    if (chunk_of(inode).id != chunk || !settle(inode) || !write_somewhere(inode)) continue;
    close(inode);
    scene_.look();
    return file(inode).states.back().data();
  }
  return std::nullopt;
}

void Users::write_unsynced() {
  if (handles_.empty()) return;
  const InodeId inode = scene_.any_of(handles_).first;
  if (file(inode).is_known() && scene_.disks.serve(scene_.disks.present(), file(inode).states.back().data()))
    write(inode, 0, 1 + scene_.random->below(kCellsMax), false);
}

bool Users::truncate(InodeId inode, size_t cells) {
  const bool adds_hole = cells > file(inode).content().size();
  if (file(inode).has_tail && adds_hole && scene_.gaps.avoids(Gap::kOldDataInHole)) return false;
  const Result<Handle> handle = open(inode);
  if (!handle) return false;
  FileState state{.cause = Cause::kTruncate, .content = file(inode).content(), .begun_ns = scene_.wall_ns()};
  state.content.resize(cells);
  const Result<void> done = on(handle->mount, set_size(fs(handle->mount), inode, handle->id, cells));
  return note(inode, std::move(state), done);
}

void Users::clone(InodeId source, InodeId target) {
  const Content content = file(source).content();
  if (newest_in(content) == 0 || !truncate(target, 0)) return;
  const Handle handle = handles_.at(target);
  const int64_t begun_ns = scene_.wall_ns();
  const Result<void> done = on(handle.mount, share_chunk(fs(handle.mount), source, handle.id, content.size()));
  if (!done.failed_with(ErrorCode::kNotSupported)) {
    if (note(target, {.cause = Cause::kClone, .content = content, .begun_ns = begun_ns}, done)) {
      scene_.judge.share_loss(target, source);
      scene_.record.count("clones");
    }
  }
  close(target);
}

void Users::remove(InodeId inode) {
  close(inode);
  const std::string path = file(inode).path;
  const size_t mount = scene_.random->below(kMounts), slash = path.rfind('/');
  const int64_t begun_ns = scene_.wall_ns();
  const Result<InodeId> parent = on(mount, find_path(fs(mount), kRootInode, path.substr(0, slash)));
  const Result<void> done = parent ? on(mount, fs(mount).unlink(*parent, path.substr(slash + 1))) : parent.error();
  scene_.record.must("deleting " + path, done);
  note(inode, {.cause = Cause::kDelete, .begun_ns = begun_ns}, {});
}

void Users::set_goal(InodeId inode) {
  Random& random = *scene_.random;
  const auto copies = static_cast<uint8_t>(1 + random.below(3));
  const bool is_coded = random.chance(1, 3);
  const Result<void> set = scene_.goals.set_goal({.inode = inode,
                                                  .goal = Goal(copies),
                                                  .min_copies = static_cast<uint8_t>(1 + random.below(2)),
                                                  .sets_cold = true,
                                                  .cold_goal = is_coded ? Goal(kFourPlusTwo.number) : Goal()});
  scene_.record.tell(fmt::format("inode {} gets goal {}{}{}", inode.value, copies, is_coded ? " and 4+2" : "",
                                 set ? "" : ", but: " + set.error().message()));
}

// ---------------------------------------------------------------- snapshots

void Users::take_snapshot() {
  const std::string name = fmt::format("s{}", ++last_name_);
  const int64_t begun_ns = scene_.wall_ns();
  const Result<MutationReply> made = on(0, change_trees(fs(0), top_, SnapshotOp{.name = name}));
  scene_.record.tell("snapshot " + name + (made ? "" : ", but: " + made.error().message()));
  if (!made) return;
  scene_.record.count("snapshots");
  snapshots_.insert(name);
  const int64_t ended_ns = scene_.wall_ns();
  const std::string directory = std::string(kSnapshots) + name;
  const std::map<std::string, InodeId> frozen = list(directory);
  for (const InodeId inode : changeable()) {
    const std::string& path = file(inode).path;
    if (!path.starts_with("t/")) continue;
    const FileState state{
        .cause = Cause::kClone, .chunk = chunk_of(inode).id, .begun_ns = begun_ns, .ended_ns = ended_ns};
    scene_.judge.freeze(frozen.at(path.substr(2)), directory + path.substr(1), inode, state);
  }
}

void Users::delete_snapshot(const std::string& name) {
  scene_.record.tell("deleting snapshot " + name);
  const int64_t begun_ns = scene_.wall_ns();
  scene_.record.must("deleting " + name, on(0, change_trees(fs(0), top_, SnapshotOp{.name = name, .remove = true})));
  for (const auto& [inode, file] : scene_.judge.files()) {
    if (file.exists && snapshot_of(file.path) == name)
      scene_.judge.add_state(inode, {.cause = Cause::kDelete, .begun_ns = begun_ns, .ended_ns = scene_.wall_ns()});
  }
  snapshots_.erase(name);
}

void Users::delete_snapshots() {
  while (!snapshots_.empty())
    delete_snapshot(std::string(*snapshots_.begin()));
}

void Users::delete_returned_snapshots() {
  for (const auto& [name, inode] : list("t/.snapshots")) {
    if (snapshots_.contains(name)) continue;
    scene_.gaps.always_avoid(Gap::kSnapshotReturns);
    delete_snapshot(name);
  }
}

// ---------------------------------------------------------------- reading

// Empty if the directory does not exist.
std::map<std::string, InodeId> Users::list(const std::string& path) {
  std::map<std::string, InodeId> names;
  const Result<InodeId> directory = on(0, find_path(fs(0), kRootInode, path));
  if (directory.failed_with(ErrorCode::kNotFound)) return names;
  const Result<FileSystem::Listing> listing =
      directory ? on(0, fs(0).read_directory(*directory, 0, 1000, false)) : directory.error();
  for (const DirectoryEntry& entry : scene_.record.must("listing " + path, listing).entries)
    names[entry.name] = entry.inode;
  return names;
}

std::map<InodeId, std::string> Users::list_files() {
  const std::map<std::string, InodeId> restored = list("t/.snapshots");
  std::erase_if(snapshots_, [&](const std::string& name) { return !restored.contains(name); });
  std::vector<std::string> directories = {"t", "lost+found"};
  for (const std::string& name : snapshots_)
    directories.push_back(std::string(kSnapshots) + name);
  std::map<InodeId, std::string> paths;
  for (const std::string& directory : directories) {
    for (const auto& [name, inode] : list(directory))
      paths[inode] = directory + "/" + name;
  }
  // As a kernel would. Until then, a mount remembers that it has deleted a file.
  for (const auto& [inode, path] : paths) {
    for (size_t mount = 0; mount < kMounts; ++mount)
      scene_.record.must("looking up " + path, on(mount, find_path(fs(mount), kRootInode, path)));
  }
  return paths;
}

std::map<InodeId, Result<Content>> Users::read(const std::vector<InodeId>& inodes) {
  std::map<InodeId, std::shared_ptr<std::optional<Result<Payload>>>> reads;
  for (const InodeId inode : inodes) {
    const size_t mount = scene_.random->below(kMounts);
    reads[inode] = std::make_shared<std::optional<Result<Payload>>>();
    scene_.cluster.mount_node(mount).spawn(keep_result(read_range(fs(mount), inode, 0, kMiB), reads[inode]));
  }
  std::map<InodeId, Result<Content>> results;
  for (const auto& [inode, data] : reads) {
    if (!scene_.simulator().run_until([&] { return data->has_value(); }, std::chrono::minutes(5)))
      scene_.record.fail("a read of " + file(inode).path + " does not end");
    const Result<Payload> read = data->value_or(Error(ErrorCode::kTimeout));
    if (!read) {
      scene_.record.tell(fmt::format("reading inode {}: {}", inode.value, read.error().message()));
      results.emplace(inode, read.error());
      continue;
    }
    const Content content = content_of(flatten(*read).view(), true);
    scene_.record.tell(fmt::format("inode {} has {}", inode.value, text_of(content)));
    scene_.judge.check_read(inode, content, chunk_of(inode), scene_.wall_ns());
    results.emplace(inode, content);
  }
  return results;
}

// Calls for data that is away take long to fail, so only some are made.
bool Users::settle(InodeId inode) {
  const ChunkId chunk = chunk_of(inode).id;
  if (chunk && !scene_.disks.hold(scene_.disks.present(), {chunk}) && scene_.random->chance(3, 4)) return false;
  if (!file(inode).is_settled || scene_.random->chance(1, 3)) read({inode});
  return file(inode).is_known();
}

std::map<InodeId, Content> Users::read_all() {
  std::vector<InodeId> inodes;
  for (const auto& [inode, file] : scene_.judge.files()) {
    if (file.exists) inodes.push_back(inode);
  }
  std::map<InodeId, Content> contents;
  for (const auto& [inode, content] : read(inodes)) {
    if (content) contents[inode] = *content;
  }
  return contents;
}

void Users::tidy_up() {
  close_all();
  delete_returned_snapshots();
  const std::map<InodeId, Content> readable = read_all();
  std::vector<InodeId> lost;
  for (const auto& [inode, file] : scene_.judge.files()) {
    if (!file.exists) continue;
    const FileChunk chunk = chunk_of(inode);
    if (readable.contains(inode) && (!chunk.id || chunk.chunk.redundancy().is_readable())) continue;
    scene_.judge.check_unreadable(inode);
    lost.push_back(inode);
  }
  for (const InodeId inode : lost) {
    const std::string snapshot = snapshot_of(file(inode).path);
    if (file(inode).exists) snapshot.empty() ? remove(inode) : delete_snapshot(snapshot);
  }
  for (const InodeId inode : changeable()) {
    if (!file(inode).is_known() || scene_.random->chance(1, 2)) continue;
    // Its next `fsync` may report an earlier loss.
    const auto may_be_lost = [](const FileState& state) {
      return state.cause == Cause::kUnsyncedWrite || state.cause == Cause::kFailure;
    };
    if (std::ranges::any_of(file(inode).states, may_be_lost)) continue;
    if (!write_somewhere(inode)) scene_.record.fail(file(inode).path + " cannot be written at the end");
    close(inode);
  }
}

}  // namespace cairn::recovery
