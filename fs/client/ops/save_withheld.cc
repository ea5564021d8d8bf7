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
constexpr uint32_t kNoReplace = 1;  // RENAME_NOREPLACE

// The files that go into one directory. Each follows its parent.
struct SavedTree {
  InodeId beside;  // the directory in which they were; 0: unknown
  Caller owner;
  std::vector<const WithheldFile*> files = {};
};

FileType type_of(const WithheldFile& file) {
  return static_cast<FileType>(file.kept.type);
}

Caller owner_of(const WithheldFile& file) {
  return {.uid = file.kept.uid, .gid = file.kept.gid};
}

// Each owner gets a directory that no other user can enter, so that no file becomes easier to read.
std::vector<SavedTree> trees_of(const WithheldFiles::Loss& loss) {
  std::map<std::pair<InodeId, uint32_t>, SavedTree> trees;
  std::multimap<uint64_t, const WithheldFile*> children;
  for (const WithheldFile& file : loss | std::views::values) {
    const InodeId parent(file.kept.parent);
    if (loss.contains(parent)) {
      children.emplace(parent.value, &file);
    } else {
      trees.try_emplace({parent, file.kept.uid}, parent, owner_of(file)).first->second.files.push_back(&file);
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

// A copy with gaps would look like the file, and would destroy it if it were moved back. So each range of such a file
// is saved separately.
bool is_saved_in_parts(const WithheldFile& file) {
  return !file.has(KeptWithheld::kIsNew);
}

// By their offsets in the file. Each change refers to the start of its part.
std::map<uint64_t, std::vector<ContentChange>> parts_of(const WithheldFile& file) {
  const std::map<uint64_t, uint64_t> ranges = file.ranges();
  std::map<uint64_t, std::vector<ContentChange>> parts;
  for (const WithheldFiles::Piece& piece : file.pieces) {
    const KeptContent& kept = piece.change.kept;
    if (kept.what != KeptContent::kData && kept.what != KeptContent::kZeros) continue;
    auto range = ranges.upper_bound(kept.begin);
    if (range != ranges.begin() && std::prev(range)->second > kept.begin) --range;
    for (; range != ranges.end() && range->first < kept.end; ++range) {
      KeptContent& moved = parts[range->first].emplace_back(piece.change).kept;
      moved.begin = std::max(kept.begin, range->first) - range->first;
      moved.end = std::min(kept.end, range->second) - range->first;
    }
  }
  return parts;
}

// The mount's previous process has written this file. If it no longer exists, its data goes to root.
Task<void> learn_owner(Client& client, WithheldFile& file) {
  const Result<AttributesView> view = co_await get_attributes(client, InodeId(file.kept.inode));
  file.kept.uid = view ? view->attributes.uid : 0;
  file.kept.gid = view ? view->attributes.gid : 0;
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
    if (done) done = co_await publish();
    if (done) done = co_await client_.journal.wait_told({}, client_.for_writers.deadline());
    co_await tell_kernel();
    client_.saved_copies.clear();
    if (session != client_.session()) done = session_ended(ErrorCode::kIo);
    if (done)
      log_warning("client.files_saved", "path={} files={}", quoted(path_of(client_, directory_, name_)), made_.size());
    co_return done;
  }

 private:
  std::string name_for(std::string_view state, int number) const {
    std::string host = client_.options.host.substr(0, kHostInNameMax);
    std::ranges::replace(host, '/', '_');
    const std::chrono::sys_seconds now(std::chrono::seconds(client_.master.now() / 1'000'000'000));
    return fmt::format(".{}-{}-{:%Y%m%dT%H%M%SZ}{}", state, host, now, number == 1 ? "" : fmt::format("-{}", number));
  }

  // Elsewhere, the owner might reach files from which the directories above them have kept that user.
  Task<Result<void>> make_top() {
    const Ownership mounter = client_.options.saves_files_as.value();
    const Caller owner = directory_ == tree_.beside ? tree_.owner : Caller{.uid = mounter.uid, .gid = mounter.gid};
    Result<Entry> made(ErrorCode::kExists);
    for (int number = 1; made.failed_with(ErrorCode::kExists) && number <= kEqualNamesMax; ++number) {
      name_ = name_for("incomplete", number);
      made = co_await client_.make_directory(directory_, name_, 0700, owner);
    }
    if (!made) co_return made.error();
    top_ = made->attributes.inode;
    client_.saved_copies.insert(top_);
    co_await client_.view.kernel()->forget_name(directory_, name_);
    const Result<void> done = co_await set(top_, {.mode = 0700});  // with set-group-ID, all copies would get one group
    co_return done;
  }

  Task<Result<void>> publish() {
    const std::string incomplete = name_;
    Result<void> done(ErrorCode::kExists);
    for (int number = 1; done.failed_with(ErrorCode::kExists) && number <= kEqualNamesMax; ++number) {
      name_ = name_for("recovered", number);
      done = co_await rename(client_, directory_, incomplete, directory_, name_, kNoReplace, {}, 0);
    }
    co_await client_.view.kernel()->forget_name(directory_, incomplete);
    co_await client_.view.kernel()->forget_name(directory_, name_);
    co_return done;
  }

  Task<Result<Entry>> make_as(const WithheldFile& file, std::string name) {
    const auto found = made_.find(file.kept.parent);
    const InodeId parent = found != made_.end() ? found->second : top_;
    if (is_saved_in_parts(file)) return client_.make_directory(parent, name + ".parts", 0700, owner_of(file));
    if (type_of(file) == FileType::kDirectory)
      return client_.make_directory(parent, std::move(name), 0700, owner_of(file));
    if (type_of(file) == FileType::kSymlink)
      return client_.make_symlink(parent, std::move(name), file.target, owner_of(file));
    return client_.create(parent, std::move(name), 0600, owner_of(file));
  }

  Task<Result<void>> make(const WithheldFile& file) {
    Result<Entry> made(ErrorCode::kExists);
    if (!file.name.empty()) made = co_await make_as(file, file.name);
    if (made.failed_with(ErrorCode::kExists) || made.failed_with(ErrorCode::kNameTooLong))
      made = co_await make_as(file, fmt::format("inode-{}", file.kept.inode));
    if (!made) co_return made.error();
    const InodeId copy = made_[file.kept.inode] = made->attributes.inode;
    client_.saved_copies.insert(copy);
    Result<void> done;
    if (is_saved_in_parts(file)) {
      done = co_await make_parts(file, copy);
    } else if (type_of(file) == FileType::kRegular) {
      auto content =
          file.pieces | std::views::transform(&WithheldFiles::Piece::change) | std::ranges::to<std::vector>();
      done = co_await fill(copy, std::move(content));
    }
    co_return done;
  }

  Task<Result<void>> make_parts(const WithheldFile& file, InodeId directory) {
    std::map<uint64_t, std::vector<ContentChange>> parts = parts_of(file);
    for (auto& [offset, content] : parts) {
      const Result<Entry> made = co_await client_.create(directory, std::to_string(offset), 0600, owner_of(file));
      if (!made) co_return made.error();
      client_.saved_copies.insert(made->attributes.inode);
      const Result<void> filled = co_await fill(made->attributes.inode, std::move(content));
      if (!filled) co_return filled;
    }
    co_return Result<void>();
  }

  // For a file that was just created.
  Task<Result<void>> fill(InodeId copy, std::vector<ContentChange> content) {
    const Result<HandleId> handle = client_.opened_by_create(copy, {.write = true});
    if (!handle) co_return handle.error();
    client_.handles.end_with_process(*handle);
    Result<void> done;
    for (ContentChange& change : content) {
      if (done) done = co_await repeat(std::move(change), *handle);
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

  // A copy may be unfinished work, so it must not run with its owner's rights.
  Task<Result<void>> finish(const WithheldFile& file) {
    FileSystem::Changes changes;
    if (type_of(file) != FileType::kSymlink && !is_saved_in_parts(file))
      changes.mode = file.kept.mode & (type_of(file) == FileType::kDirectory ? 03777 : 01777);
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
