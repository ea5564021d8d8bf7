#include "fs/mirror/receive/work_directory.h"

#include <algorithm>
#include <fmt/core.h>
#include <utility>
#include <vector>

#include "common/base/shell_word.h"
#include "common/namespace/keep_rules.h"
#include "common/namespace/mirror_fields.h"
#include "common/namespace/snapshot_inodes.h"
#include "common/proto/codec.h"
#include "common/proto/methods.h"
#include "fs/mirror/file_attributes.h"
#include "fs/mirror/listing.h"

namespace cairn::mirror {
namespace {

// Adds the steps that let the round continue to `problem`, the harmless one first.
Task<Error> refuse_for_snapshots(Site& site, InodeId directory, std::string problem) {
  User user{.admin = true};
  const Result<std::string> answer = co_await site.fs().command(
      directory, std::move(user), Method<MirrorInfoRequest>::kId, cairn::encode(MirrorInfoRequest{}), 0);
  const Result<MirrorInfoReply> info = answer ? decode<MirrorInfoReply>(*answer) : answer.error();
  if (!info) co_return info.error();
  const Result<std::vector<SnapshotInfo>> snapshots = co_await site.snapshots(directory);
  if (!snapshots) co_return snapshots.error();
  uint64_t locked_ms = 0;
  for (const SnapshotInfo& snapshot : *snapshots)
    locked_ms = std::max(locked_ms, snapshot.locked_ms);
  std::string steps = "First copy what you need from them";
  if (locked_ms > 0) {
    steps += fmt::format(
        ". Their last lock ends in {}: wait for that, or end all locks in and below that directory with 'cairn "
        "snapshot unlock {} --since 2000-01-01', as root on a master's machine",
        lock_time_words(locked_ms), shell_word(info->path));
  }
  const std::string top = site.options().path == "/" ? "/" : site.options().path + '/';
  const bool has_mount = info->path.starts_with(top) && !site.as_argument().starts_with("--master ");
  const std::string path =
      has_mount ? site.as_argument() + '/' + shell_word(info->path.substr(top.size())) : shell_word('.' + info->path);
  co_return Error(ErrorCode::kBusy,
                  fmt::format("{}, which no other site has. {}. Then let the round continue with 'cairn snapshot "
                              "delete {}/.snapshots/*' at the mirror{}",
                              problem, steps, path, has_mount ? "" : ", in a mount of the cluster's root"));
}

}  // namespace

// Users of the source cannot guess the nanoseconds, and so cannot take the name.
WorkDirectory::WorkDirectory(Site& site, const StateId& round)
    : site_(site),
      fs_(site.fs()),
      top_(site.directory()),
      name_(fmt::format("{}{}-{:x}", kWorkDirectoryPrefix, round.epoch, static_cast<uint64_t>(round.created))) {}

Task<Result<Attributes>> WorkDirectory::look_up_for_stream(InodeId directory, std::string name) {
  if (directory == top_ && (name == kSnapshotsName || name == name_))
    co_return Error(ErrorCode::kInvalid, "a stream must not use this name");
  Result<Attributes> found = co_await look_up(fs_, directory, std::move(name));
  if (!found || !in_snapshot(found->inode)) co_return found;
  Error refusal = co_await refuse_for_snapshots(site_, directory, "it would hide the directory's snapshots");
  co_return refusal;
}

Task<Result<InodeId>> WorkDirectory::find() {
  if (inode_) co_return inode_;
  const Result<Attributes> found = co_await look_up(fs_, top_, name_);
  if (!found) co_return found.error();
  inode_ = found->inode;
  co_return inode_;
}

Task<Result<InodeId>> WorkDirectory::find_or_create() {
  const Result<InodeId> found = co_await find();
  if (!found || *found) co_return found;
  const Result<Entry> made = co_await fs_.make_directory(top_, name_, 0700, {});
  if (!made) co_return made.error();
  inode_ = made->attributes.inode;
  co_return inode_;
}

Task<Result<void>> WorkDirectory::remove() {
  const Result<InodeId> found = co_await find();
  if (!found || !*found) co_return found ? Result<void>() : found.error();
  Result<void> done = co_await empty_directory(site_, std::exchange(inode_, {}), name_);
  if (done) done = co_await fs_.remove_directory(top_, name_);
  co_return done;
}

// A directory may have moved to the work directory with its parent. The round cannot stop before that move, because
// only later records tell whether the directory stays.
Task<Error> snapshots_in_the_way(Site& site, InodeId directory) {
  Error refusal = co_await refuse_for_snapshots(site, directory, "the round removes a directory that has snapshots");
  co_return refusal;
}

Task<Result<void>> empty_directory(Site& site, InodeId directory, std::string path) {
  FileSystem& fs = site.fs();
  struct Level {
    InodeId inode;
    std::string name;
    Listing entries;
  };
  std::vector<Level> levels;
  levels.push_back(
      {.inode = directory, .name = std::move(path), .entries = Listing(fs, directory, Listing::With::kNames)});
  for (;;) {
    if (const Result<void> running = site.check_not_stopped(); !running) co_return running;
    Result<std::optional<DirectoryEntry>> next = co_await levels.back().entries.next();
    Result<void> done = next ? Result<void>() : next.error();
    std::string name;
    if (next && *next && (*next)->type == FileType::kDirectory) {
      const InodeId below = (*next)->inode;
      levels.push_back({.inode = below, .name = (*next)->name, .entries = Listing(fs, below, Listing::With::kNames)});
    } else if (next && *next) {
      name = (*next)->name;
      done = co_await fs.unlink(levels.back().inode, name);
    } else if (next) {
      if (levels.size() == 1) co_return done;
      const InodeId emptied = levels.back().inode;
      name = std::move(levels.back().name);
      levels.pop_back();
      done = co_await fs.remove_directory(levels.back().inode, name);
      if (done.failed_with(ErrorCode::kBusy)) {
        Error refusal = co_await snapshots_in_the_way(site, emptied);
        co_return refusal;
      }
    }
    if (done) continue;
    std::string where;
    for (const Level& level : levels)
      where += level.name + '/';
    co_return error_at(where + name, done.error());
  }
}

}  // namespace cairn::mirror
