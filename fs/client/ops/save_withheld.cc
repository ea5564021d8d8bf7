// Saves WithheldFiles with ordinary operations. The kernel makes none of them, so its caches are invalidated here.
#include <algorithm>
#include <cerrno>
#include <fmt/chrono.h>
#include <map>
#include <ranges>
#include <utility>

#include "common/base/log.h"
#include "common/runtime/backoff.h"
#include "fs/client/client.h"

namespace cairn::ops {

namespace {
using WithheldFile = WithheldFiles::File;

// A failed attempt can leave a directory behind, so attempts become rare.
constexpr Backoff kSavingPauses(1s, std::chrono::minutes(10));
constexpr size_t kHostInNameMax = 64;
constexpr int kEqualNamesMax = 10'000;
constexpr int kLoggedDepthMax = 256;

// The files that go into one directory. Each follows its parent.
struct SavedTree {
  InodeId beside;  // the directory in which they were; 0: unknown
  Caller owner;
  std::vector<const WithheldFile*> files = {};
};

FileType type_of(const WithheldFile& file) {
  return static_cast<FileType>(file.kept.type);
}

// Each owner gets a directory that nobody else can enter, so that no file becomes easier to read.
std::vector<SavedTree> trees_of(const WithheldFiles::Loss& loss) {
  std::map<std::pair<InodeId, uint32_t>, SavedTree> trees;
  std::multimap<uint64_t, const WithheldFile*> children;
  for (const WithheldFile& file : loss | std::views::values) {
    const InodeId parent(file.kept.parent);
    if (loss.contains(parent)) {
      children.emplace(parent.value, &file);
    } else {
      const Caller owner{.uid = file.kept.uid, .gid = file.kept.gid};
      trees.try_emplace({parent, owner.uid}, parent, owner).first->second.files.push_back(&file);
    }
  }
  for (SavedTree& tree : trees | std::views::values) {
    for (size_t i = 0; i < tree.files.size(); ++i) {
      for (auto [child, end] = children.equal_range(tree.files[i]->kept.inode); child != end; ++child)
        tree.files.push_back(child->second);
    }
  }
  return trees | std::views::values | std::ranges::to<std::vector>();
}

// The mount's previous process has written this file. If it no longer exists, its data goes to root.
Task<void> learn_owner(Client& client, WithheldFile& file) {
  const Result<AttributesView> view = co_await get_attributes(client, InodeId(file.kept.inode));
  file.kept.uid = view ? view->attributes.uid : 0;
  file.kept.gid = view ? view->attributes.gid : 0;
  file.kept.mode = 0600;
}

InodeId top_of(const Client& client) {
  return client.subdir ? client.subdir : kRootInode;
}

// As far as the kernel knows it.
std::string path_of(Client& client, InodeId directory, std::string path) {
  for (int depth = 0; directory != top_of(client); ++depth) {
    const Origin place = client.origins.place_of(directory);
    if (!place.directory || depth == kLoggedDepthMax) return fmt::format("(inode {})/{}", directory, path);
    path = place.name + '/' + path;
    directory = place.directory;
  }
  return client.options.mountpoint + '/' + path;
}

// One attempt to save a tree in a directory.
class TreeSaver {
 public:
  TreeSaver(Client& client, const SavedTree& tree, InodeId directory)
      : client_(client), tree_(tree), directory_(directory) {}

  Task<Result<void>> save() {
    const SessionId session = client_.session();
    Result<void> done = co_await make_top();
    for (const WithheldFile* file : tree_.files) {
      if (done) done = co_await make(*file);
    }
    for (const WithheldFile* file : tree_.files | std::views::reverse) {
      if (done) done = co_await finish(*file);
    }
    if (done) done = co_await client_.journal.wait_told({}, client_.for_writers.deadline());
    co_await tell_kernel();
    client_.saved_copies.clear();
    if (session != client_.session()) done = session_ended(ErrorCode::kIo);
    if (done)
      log_warning("client.files_saved", "path={} files={}", quoted(path_of(client_, directory_, name_)), made_.size());
    co_return done;
  }

 private:
  // Elsewhere, the owner might reach files from which the directories above them have kept that user.
  Task<Result<void>> make_top() {
    std::string host = client_.options.host.substr(0, kHostInNameMax);
    std::ranges::replace(host, '/', '_');
    const std::chrono::sys_seconds now(std::chrono::seconds(client_.master.now() / 1'000'000'000));
    const std::string name = fmt::format(".recovered-{}-{:%Y%m%dT%H%M%SZ}", host, now);
    const Ownership mounter = client_.options.saves_files_as.value();
    const Caller owner = directory_ == tree_.beside ? tree_.owner : Caller{.uid = mounter.uid, .gid = mounter.gid};
    Result<Entry> made(ErrorCode::kExists);
    for (int number = 1; made.failed_with(ErrorCode::kExists) && number <= kEqualNamesMax; ++number) {
      name_ = number == 1 ? name : fmt::format("{}-{}", name, number);
      made = co_await client_.make_directory(directory_, name_, 0700, owner);
    }
    if (!made) co_return made.error();
    top_ = made->attributes.inode;
    client_.saved_copies.insert(top_);
    co_await client_.view.kernel()->forget_name(directory_, name_);
    co_return Result<void>();
  }

  Task<Result<Entry>> make_as(const WithheldFile& file, std::string name) {
    const auto found = made_.find(file.kept.parent);
    const InodeId parent = found != made_.end() ? found->second : top_;
    const Caller owner{.uid = file.kept.uid, .gid = file.kept.gid};
    if (type_of(file) == FileType::kDirectory) return client_.make_directory(parent, std::move(name), 0700, owner);
    if (type_of(file) == FileType::kSymlink) return client_.make_symlink(parent, std::move(name), file.target, owner);
    return client_.create(parent, std::move(name), 0600, owner);
  }

  Task<Result<void>> make(const WithheldFile& file) {
    Result<Entry> made(ErrorCode::kExists);
    if (!file.name.empty()) made = co_await make_as(file, file.name);
    if (made.failed_with(ErrorCode::kExists)) made = co_await make_as(file, fmt::format("inode-{}", file.kept.inode));
    if (!made) co_return made.error();
    const InodeId copy = made_[file.kept.inode] = made->attributes.inode;
    client_.saved_copies.insert(copy);
    if (type_of(file) != FileType::kRegular) co_return Result<void>();
    const Result<HandleId> handle = client_.opened_by_create(copy, {.write = true});
    if (!handle) co_return handle.error();
    client_.handles.end_with_process(*handle);
    Result<void> done;
    for (const WithheldFiles::Piece& piece : file.pieces) {
      if (done) done = co_await repeat(piece.change, *handle);
    }
    if (done) done = co_await fsync(client_, *handle, false, 0);
    co_await release(client_, *handle);
    co_return done;
  }

  Task<Result<void>> repeat(ContentChange change, HandleId handle) {
    using enum FileSystem::RangeChange;
    const KeptContent& kept = change.kept;
    Result<void> done;
    if (kept.what == KeptContent::kData) {
      done = co_await write(client_, handle, kept.begin, std::move(change.data), {}, 0);
    } else if (kept.what == KeptContent::kZeros) {
      done = co_await change_range(client_, handle, kPunch, kept.begin, kept.end - kept.begin, true, {}, 0);
    } else if (kept.what == KeptContent::kGrown) {
      const Attributes seen = client_.view.seen(client_.handles.find(handle)->inode.attributes);
      if (kept.end > seen.size) done = co_await set(seen.inode, {.size = kept.end, .handle = handle});
    }
    co_return done;
  }

  // An older file may have had an ACL that is stricter than its mode.
  Task<Result<void>> finish(const WithheldFile& file) {
    FileSystem::Changes changes;
    if (type_of(file) != FileType::kSymlink)
      changes.mode = file.kept.mode & (file.has(KeptWithheld::kIsNew) ? 01777 : 0700);
    if (file.has(KeptWithheld::kHasTime)) changes.mtime = file.kept.mtime;
    return set(made_.at(file.kept.inode), changes);
  }

  Task<Result<void>> set(InodeId inode, FileSystem::Changes changes) {
    const Result<AttributesView> changed = co_await set_attributes(client_, inode, changes);
    co_return changed ? Result<void>() : changed.error();
  }

  // Programs may have looked at the files meanwhile.
  Task<void> tell_kernel() {
    for (const InodeId copy : client_.saved_copies) {
      if (client_.view.kernel()->knows(copy)) co_await client_.view.kernel()->forget_pages(copy);
      if (Inode* inode = client_.inodes.find(copy)) client_.files.note_if_unknown_to_kernel(*inode);
    }
  }

  Client& client_;
  const SavedTree& tree_;
  const InodeId directory_;
  std::string name_;
  InodeId top_;
  std::map<uint64_t, InodeId> made_;  // by the number of the withheld inode
};

// Repeats attempts that an outage has ended.
Task<Result<void>> save_in(Client& client, const SavedTree& tree, InodeId directory) {
  for (Backoff pauses = kSavingPauses;;) {
    TreeSaver saver(client, tree, directory);
    const Result<void> saved = co_await saver.save();
    if (saved || saved.error().as_errno() != EIO) co_return saved;
    log_warning("client.saving_failed", "error={}", quoted(saved.error().message()));
    const Result<void> slept = co_await client.tasks.sleep_for(pauses.next());
    if (!slept) co_return saved;
  }
}
}  // namespace

Task<void> save_withheld(Client& client) {
  WithheldFiles::Loss& loss = client.withheld.oldest();
  for (WithheldFile& file : loss | std::views::values) {
    if (!file.has(KeptWithheld::kHasOwner)) co_await learn_owner(client, file);
  }
  const std::vector<SavedTree> trees = trees_of(loss);
  for (const SavedTree& tree : trees) {
    Result<void> saved(ErrorCode::kNotFound);
    if (tree.beside) saved = co_await save_in(client, tree, tree.beside);
    if (!saved && tree.beside != top_of(client) && !client.tasks.stop_requested())
      saved = co_await save_in(client, tree, top_of(client));
    if (!saved) {
      log_error("client.files_not_saved", "path={} files={} error={}",
                quoted(path_of(client, tree.beside, tree.files.front()->name)), tree.files.size(),
                quoted(saved.error().message()));
    }
    for (const WithheldFile* file : tree.files)
      loss.erase(InodeId(file->kept.inode));
  }
  client.withheld.drop_oldest();
}

}  // namespace cairn::ops
