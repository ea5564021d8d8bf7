#include "tests/sim/survival/user_files.h"

#include <algorithm>
#include <fmt/format.h>
#include <utility>

#include "tests/sim/sim_files.h"
#include "tests/sim/survival/layout.h"
#include "tests/sim/tree_model.h"

namespace cairn::survival {

namespace {

constexpr size_t kWriter = 0, kReader = 1;
constexpr size_t kDirectories = 4;
constexpr size_t kFileBytesMin = 3 * kBlockSizeBytes + 1;  // so that no data part is empty
constexpr size_t kRandomBytesMax = 4 * kBlockSizeBytes + 1;  // longer data repeats, which is faster
constexpr Duration kCallLimit = std::chrono::seconds(200);

Task<Result<void>> close(FileSystem& fs, UserFile& file) {
  co_await fs.release(std::exchange(file.handle, 0));
  co_return Result<void>();
}

Task<Result<void>> write_and_sync(FileSystem& fs, UserFile& file, uint64_t offset, std::string data, bool stays_open) {
  if (file.handle == 0) {
    const Result<FileSystem::Opened> opened = co_await fs.open(file.inode, {.write = true});
    if (!opened) co_return opened.error();
    file.handle = opened->handle;
  }
  Result<void> done = co_await fs.write(file.handle, offset, Buffer::copy_of(data));
  if (done) done = co_await fs.fsync(file.handle, false);
  if (!done || !stays_open) co_await fs.release(std::exchange(file.handle, 0));
  co_return done;
}

Task<Result<void>> compare_content(FileSystem& fs, UserFile file) {
  const Result<Payload> data = co_await read_range(fs, file.inode, 0, kMiB);
  if (!data) co_return data.error().in("reading " + file.name);
  if (flatten(*data).view() != file.content) co_return Error(ErrorCode::kCorrupt, file.name + " has other content");
  co_return Result<void>();
}

std::string text_of_goal(const SetGoalOp& op) {
  return fmt::format("goal {} '{}', min_copies {}, cold {} '{}'", op.goal.copies(), op.label, op.min_copies,
                     name_of_cold_goal(op.cold_goal), op.cold_label);
}

}  // namespace

UserFiles::UserFiles(SimCluster& cluster, ColdUser& administrator, Random& random, uint8_t copies_min, bool uses_label,
                     const OperatorSettings& settings)
    : cluster_(cluster),
      administrator_(administrator),
      random_(random),
      copies_min_(copies_min),
      uses_label_(uses_label),
      settings_(settings) {}

template <class T>
Result<T> UserFiles::on_writer(std::function<Task<Result<T>>(FileSystem&)> call) {
  std::optional<Result<T>> result = cluster_.run<Result<T>>(kWriter, std::move(call), kCallLimit);
  CHECK(result.has_value());  // the calls of a mount never hang
  return std::move(*result);
}

SetGoalOp UserFiles::draw_goal(InodeId inode) {
  const auto copies = [this] { return Goal(static_cast<uint8_t>(copies_min_ + random_.below(5 - copies_min_))); };
  const auto label = [this] { return uses_label_ && random_.chance(1, 3) ? kLabel : ""; };
  SetGoalOp op{.inode = inode, .goal = copies(), .min_copies = 2, .label = label(), .sets_cold = true};
  if (settings_.has_operator) op.min_copies = static_cast<uint8_t>(1 + random_.below(settings_.min_copies_max));
  highest_min_copies_ = std::max<size_t>(highest_min_copies_, std::min(op.min_copies, op.goal.copies()));
  if (random_.chance(1, 2)) return op;
  op.cold_goal = random_.chance(4, 5) ? Goal(kFourPlusTwo.number) : copies();
  op.cold_label = label();
  return op;
}

Result<void> UserFiles::prepare() {
  const auto make = [this](InodeId parent, std::string name) {
    return on_writer<Entry>([&](FileSystem& fs) { return fs.make_directory(parent, name, 0755, {}); });
  };
  const Result<Entry> top = make(kRootInode, "t");
  if (!top) return top.error();
  top_ = top->attributes.inode;
  for (size_t number = 0; number < kDirectories; ++number) {
    const Result<Entry> made = make(top_, std::to_string(number));
    if (!made) return made.error();
    const Result<void> set = administrator_.set_goal(draw_goal(directories_.emplace_back(made->attributes.inode)));
    if (!set) return set;
  }
  if (!settings_.has_operator) return {};
  return administrator_.set_goal(draw_goal(directories_.emplace_back(kRootInode)));
}

Result<std::string> UserFiles::create(InodeId directory, size_t bytes) {
  UserFile file{.name = fmt::format("f{}", next_name_++), .directory = directory};
  const Result<Entry> made =
      on_writer<Entry>([&](FileSystem& fs) { return fs.create(file.directory, file.name, 0644, {}); });
  if (!made) return made.error().in("creating " + file.name);
  file.inode = made->attributes.inode;
  file.handle = cluster_.file_system(kWriter)->opened_by_create(file.inode, {.write = true}).value();
  files_.push_back(file);
  return write(file.inode, 0, bytes != 0 ? bytes : kFileBytesMin + random_.below(kBlockSizeBytes));
}

Result<std::string> UserFiles::write(InodeId inode) {
  const size_t size = std::ranges::find(files_, inode, &UserFile::inode)->content.size();
  const size_t offset = random_.chance(1, 2) ? size : random_.below(size);
  return write(inode, offset, 1 + random_.below(500));
}

Result<std::string> UserFiles::write_and_keep_open(InodeId inode) {
  return write(inode, 0, 1, /*keeps_open=*/true);
}

Result<std::string> UserFiles::write(InodeId inode, size_t offset, size_t size, bool keeps_open) {
  const auto file = std::ranges::find(files_, inode, &UserFile::inode);
  std::string data(std::min(size, kRandomBytesMax), 0);
  std::ranges::generate(data, [this] { return static_cast<char>(random_.next_u64()); });
  while (data.size() < size)
    data += data.substr(0, size - data.size());
  const bool stays_open = keeps_open || random_.chance(1, 5);
  const std::string doing = fmt::format("writing {} (inode {} in {})", file->name, inode.value, file->directory.value);
  const Result<void> done =
      on_writer<void>([&](FileSystem& fs) { return write_and_sync(fs, *file, offset, data, stays_open); });
  if (!done) {
    abandoned_[inode] = std::move(*file);
    files_.erase(file);
    return done.error().in(doing);
  }
  file->content.replace(offset, size, data);
  return doing + (stays_open ? ", which stays open" : "");
}

Result<std::string> UserFiles::change_goal() {
  std::vector<InodeId> inodes = directories_;
  for (const UserFile& file : files_) {
    if (!file.in_snapshot) inodes.push_back(file.inode);
  }
  const SetGoalOp op = draw_goal(inodes[random_.below(inodes.size())]);
  const Result<void> set = administrator_.set_goal(op);
  if (!set) return set.error().in("setting a goal");
  return fmt::format("inode {} gets {}", op.inode.value, text_of_goal(op));
}

Result<std::string> UserFiles::take_snapshot() {
  if (!abandoned_.empty()) return std::string("no snapshot, because it would keep abandoned files");
  const std::string name = fmt::format("s{}", next_name_++);
  const Result<MutationReply> made =
      on_writer<MutationReply>([&](FileSystem& fs) { return change_trees(fs, top_, SnapshotOp{.name = name}); });
  if (!made) return made.error().in("taking a snapshot");
  for (const UserFile& file : std::vector(files_)) {
    if (file.in_snapshot || file.directory == kRootInode) continue;
    const auto number = std::ranges::find(directories_, file.directory) - directories_.begin();
    const std::string path = fmt::format(".snapshots/{}/{}/{}", name, number, file.name);
    const InodeId inode = on_writer<InodeId>([&](FileSystem& fs) { return find_path(fs, top_, path); }).value();
    files_.push_back({.name = path, .inode = inode, .content = file.content, .in_snapshot = true});
  }
  return "snapshot " + name;
}

Result<std::string> UserFiles::remove(InodeId inode) {
  const auto found = std::ranges::find(files_, inode, &UserFile::inode);
  UserFile file = std::move(*found);
  files_.erase(found);
  if (file.handle != 0) (void)on_writer<void>([&](FileSystem& fs) { return close(fs, file); });
  const Result<void> deleted = on_writer<void>([&](FileSystem& fs) { return fs.unlink(file.directory, file.name); });
  if (!deleted) return deleted.error().in("deleting " + file.name);
  return "deleting " + file.name;
}

Result<uint64_t> UserFiles::free_bytes(InodeId directory) {
  const Result<StatFsReply> space = on_writer<StatFsReply>([&](FileSystem& fs) { return fs.stat_fs(directory); });
  if (!space) return space.error();
  return space->free_bytes;
}

Result<void> UserFiles::read(const std::set<InodeId>& inodes) {
  std::vector<std::shared_ptr<std::optional<Result<void>>>> results;
  for (const UserFile& file : files_) {
    if (!inodes.contains(file.inode)) continue;
    results.push_back(std::make_shared<std::optional<Result<void>>>());
    cluster_.mount_node(kReader).spawn(
        keep_result(compare_content(*cluster_.file_system(kReader), file), results.back()));
  }
  for (const auto& result : results) {
    if (!cluster_.simulator().run_until([&] { return result->has_value(); }, kCallLimit))
      return Error(ErrorCode::kTimeout, "a read hangs");
    if (!result->value()) return result->value();
  }
  return {};
}

Result<void> UserFiles::tidy_up() {
  for (UserFile& file : files_) {
    if (file.handle != 0) (void)on_writer<void>([&](FileSystem& fs) { return close(fs, file); });
  }
  for (const auto& [inode, file] : std::exchange(abandoned_, {})) {
    const Result<void> deleted = on_writer<void>([&](FileSystem& fs) { return fs.unlink(file.directory, file.name); });
    if (!deleted) return deleted.error().in("deleting " + file.name);
  }
  return {};
}

}  // namespace cairn::survival
