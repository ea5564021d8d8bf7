#include "fs/admin/mirror/mirror_commands.h"

#include <csignal>
#include <fcntl.h>
#include <filesystem>
#include <sys/stat.h>
#include <unistd.h>
#include <utility>

#include "common/base/error_words.h"
#include "common/base/shell_word.h"
#include "common/base/version.h"
#include "common/namespace/snapshot_inodes.h"
#include "common/runtime/resource_limits.h"
#include "fs/admin/cluster/ask_masters.h"
#include "fs/admin/files/mounted_file.h"
#include "fs/admin/mirror/reported_mirrors.h"
#include "fs/admin/mirror/source_command.h"
#include "fs/admin/run_on_loop.h"
#include "fs/admin/setup/cluster_files.h"
#include "fs/admin/trees/snapshot_restore.h"
#include "fs/admin/trees/snapshots.h"
#include "fs/mirror/resync/begin_resync.h"
#include "fs/mirror/service/forget.h"
#include "fs/mirror/service/serve.h"
#include "fs/mirror/service/standby.h"
#include "fs/mirror/site.h"
#include "fs/mirror/verify/hashes.h"

namespace cairn {
namespace {

using mirror::Site;
using mirror::SiteOptions;

constexpr Duration kMirrorSilenceMax = std::chrono::hours(1);  // `pull` may remove a large tree before it asks again
constexpr int kExitBySignal = 128;

class NoOutput final : public mirror::Pipe {
 public:
  Task<Result<Buffer>> read(size_t /*size*/) override { co_return Buffer(); }
  Task<Result<void>> write(Buffer /*bytes*/) override { co_return Result<void>(); }
};

// The event loop of one command. The first signal stops `stopper`, and the second one ends the process.
class CommandLoop {
 public:
  CommandLoop() {
    ::signal(SIGPIPE, SIG_IGN);
    signals_.spawn(watch_signals());
  }
  RealWorld& world() { return *world_; }
  TaskGroup& stopper() { return stopper_; }
  DescriptorPipe standard_pipe(Duration patience = {}) {
    return {*world_, {.input = STDIN_FILENO, .output = STDOUT_FILENO}, patience, stopper_};
  }

  Result<SiteOptions> secured(Result<SiteOptions> options) {
    if (!options) return options;
    if (const auto credentials = use_client_tls(*world_, options->client.masters); !credentials)
      return credentials.error();
    options->client.host = world_->host_name();
    return options;
  }
  // Runs body(site), and closes the site.
  template <class Body>
  auto on_site(Result<SiteOptions> options, Site::Role role, Body body) {
    return run_task(*world_, open_and_run(secured(std::move(options)), role, std::move(body)));
  }
  template <class Body>
  std::invoke_result_t<Body&, Site&> open_and_run(Result<SiteOptions> options, Site::Role role, Body body) {
    if (!options) co_return options.error();
    const Result<std::unique_ptr<Site>> site = co_await Site::open(*world_, std::move(*options), role, stopper_);
    if (!site) co_return site.error();
    auto result = co_await body(**site);
    co_await (*site)->close();
    co_return result;
  }

 private:
  Task<void> watch_signals() {
    (void)co_await world_->next_stop_signal();
    stopper_.ask_to_stop();
    const int second = co_await world_->next_stop_signal();
    ::_exit(kExitBySignal + second);
  }

  std::unique_ptr<RealWorld> world_ = RealWorld::make({.io_threads = default_io_threads()});
  TaskGroup stopper_{world_->executor(), world_->clock()};
  TaskGroup signals_{world_->executor(), world_->clock()};
};

// The place as arguments of a suggested command.
std::string as_argument(const MirrorPlace& place) {
  if (!place.masters.empty()) return "--master " + shell_word(place.masters) + " " + shell_word(place.path);
  std::error_code unknown;
  const std::string path = std::filesystem::absolute(place.path, unknown);
  return shell_word(unknown ? place.path : path);
}

Result<SiteOptions> find_site(const MirrorPlace& place) {
  SiteOptions site{.client = {.program = "cairn mirror " + std::string(version()), .threads = default_io_threads()},
                   .uid = ::geteuid()};
  site.as_argument = as_argument(place);
  site.replaced = place.replaced;
  if (!place.masters.empty()) {
    Result<std::vector<Address>> masters = parse_masters(place.masters);
    if (!masters) return masters.error();
    site.client.masters = with_recalled_masters(*masters, client_tls_folders(*masters));
    site.path = place.path;
    return site;
  }
  Result<MountedFile> file = find_file(place.path, "", {.follow = true});
  if (!file) return file.error();
  site.client.masters = std::move(file->cluster.masters);
  site.cluster = file->cluster.id;
  site.directory = file->inode;
  return site;
}

bool is_missing_on_mount(const MirrorPlace& place) {
  return place.masters.empty() && ::access(place.path.c_str(), F_OK) != 0 && errno == ENOENT;
}

// Only on a Cairn mount: the directory of a mount that is missing must stay empty.
Result<SiteOptions> find_or_create_site(const MirrorPlace& place) {
  std::error_code unknown;
  const std::filesystem::path path = std::filesystem::absolute(without_trailing_slashes(place.path), unknown);
  if (is_missing_on_mount(place)) {
    if (const Result<MountedFile> parent = find_file(path.parent_path(), "", {.follow = true}); !parent)
      return parent.error();
    if (::mkdir(path.c_str(), S_IRWXU) != 0 && errno != EEXIST) return errno_error(place.path);
  }
  return find_site(place);
}

// Replaces the path by that of its directory, and returns the name of the snapshot.
Result<std::string> split_snapshot_path(MirrorPlace& place) {
  const std::filesystem::path path = without_trailing_slashes(place.path);
  Result<SnapshotPath> snapshot = SnapshotPath{.directory = path.parent_path().parent_path(), .name = path.filename()};
  if (place.masters.empty()) {
    snapshot = find_snapshot_path(place.path);
  } else if (path.parent_path().filename() != kSnapshotsName) {
    return Error(ErrorCode::kInvalid, "it is not a snapshot: name one in " + (path / kSnapshotsName).string());
  }
  if (!snapshot) return snapshot.error();
  if (!snapshot->below.empty())
    return Error(ErrorCode::kInvalid,
                 "it is only a part of a snapshot: use " + path_of_snapshot(snapshot->directory, snapshot->name));
  place.path = snapshot->directory;
  return snapshot->name;
}

// A symbolic link is replaced in one step, but nothing else.
Result<void> point_link(const std::string& link, const std::string& target) {
  struct stat found{};
  if (::lstat(link.c_str(), &found) == 0 && !S_ISLNK(found.st_mode))
    return Error(ErrorCode::kExists, "--link " + link + " exists, and is not a symbolic link");
  const std::string next = link + ".cairn-new";
  (void)::unlink(next.c_str());
  if (::symlink(target.c_str(), next.c_str()) != 0 || ::rename(next.c_str(), link.c_str()) != 0) {
    const std::error_code code(errno, std::generic_category());
    return Error(from_errno(code.value()), in_words(errno_error("--link " + link, code)));
  }
  return {};
}

// In a thread, because the link may be on a mount that waits for this session.
Task<void> announce_round(const PullCommand* command, BlockingPool* pool, std::string directory, std::string snapshot,
                          uint64_t bytes) {
  if (!command->link.empty()) {
    const Result<void> pointed = co_await pool->run(
        [link = command->link, target = path_of_snapshot(directory, snapshot)] { return point_link(link, target); });
    if (!pointed) command->options.failed(reason_of(pointed.error()));
  }
  command->received(snapshot, bytes);
}

// Completes `command.options`, which are valid only while body(loop, site) runs.
template <class Body>
std::invoke_result_t<Body&, CommandLoop&, SiteOptions> with_sources(const MirrorPlace& place,
                                                                    Result<SiteOptions> options, PullCommand& command,
                                                                    Body body) {
  std::error_code unknown;
  const std::string directory = std::filesystem::absolute(place.path, unknown);
  CommandLoop loop;
  options = loop.secured(std::move(options));
  if (!options) return options.error();
  const std::unique_ptr<BlockingPool> pool = loop.world().make_pool("link", 1);
  for (const std::string& from : command.from)
    command.options.sources.emplace_back(
        [&loop, from] { return SourceCommand::start(loop.world(), from, loop.stopper()); });
  command.options.received = [&](std::string snapshot, uint64_t bytes) {
    return announce_round(&command, pool.get(), directory, std::move(snapshot), bytes);
  };
  return body(loop, std::move(*options));
}

Task<Result<void>> serve_or_refuse(CommandLoop* loop, Result<SiteOptions> options, std::string path,
                                   mirror::Pipe* pipe) {
  bool has_begun = false;
  const auto serve = [pipe, &has_begun](Site& site) {
    has_begun = true;
    return mirror::serve(site, *pipe);
  };
  const Result<void> done = co_await loop->open_and_run(std::move(options), Site::Role::kReader, serve);
  if (done || has_begun) co_return done;
  Error named(done.code(), "serving " + path + ": " + reason_of(done.error()));
  co_await mirror::refuse_to_serve(loop->world(), *pipe, std::move(named));
  co_return done;
}

}  // namespace

Result<uint64_t> send_stream(const MirrorPlace& snapshot, const std::string& since, bool dry_run) {
  MirrorPlace place = snapshot;
  const Result<std::string> name = split_snapshot_path(place);
  if (!name) return name.error();
  const Result<SiteOptions> options = find_site(place);
  CommandLoop loop;
  DescriptorPipe output = loop.standard_pipe();
  NoOutput no_output;
  mirror::Pipe& pipe = dry_run ? static_cast<mirror::Pipe&>(no_output) : output;
  return loop.on_site(options, Site::Role::kReader,
                      [&](Site& site) { return mirror::send_snapshot(site, pipe, *name, since); });
}

Result<std::string> checksum_of_snapshot(const MirrorPlace& snapshot) {
  MirrorPlace place = snapshot;
  const Result<std::string> name = split_snapshot_path(place);
  if (!name) return name;
  const Result<SiteOptions> options = find_site(place);
  return CommandLoop().on_site(options, Site::Role::kReader,
                               [&](Site& site) { return mirror::snapshot_checksum(site, *name); });
}

// A stream that is refused at its start leaves no new directory.
Result<void> receive_stream(const MirrorPlace& place, const std::function<void(const std::string&)>& received) {
  const bool is_new = is_missing_on_mount(place);
  const Result<SiteOptions> options = find_or_create_site(place);
  CommandLoop loop;
  DescriptorPipe pipe = loop.standard_pipe();
  const Result<void> done = loop.on_site(options, Site::Role::kReceiver,
                                         [&](Site& site) { return mirror::receive_streams(site, pipe, received); });
  if (!done && is_new && options && mirror_statuses(place).failed_with(ErrorCode::kNotFound))
    (void)::rmdir(place.path.c_str());
  return done;
}

Result<void> check_stream(const std::function<void(const mirror::Begin&, uint64_t)>& checked) {
  CommandLoop loop;
  DescriptorPipe pipe = loop.standard_pipe();
  return run_task(loop.world(), mirror::check_streams(pipe, checked));
}

Result<bool> pull_mirror(const MirrorPlace& place, PullCommand command) {
  const auto pull = [&command](CommandLoop& loop, SiteOptions site) -> Result<bool> {
    mirror::Puller puller(loop.world(), std::move(site), command.options, loop.stopper());
    const Result<void> done = run_task(loop.world(), puller.run());
    if (!done) return done.error();
    return puller.was_promoted();
  };
  return with_sources(place, find_or_create_site(place), command, pull);
}

Result<void> stand_by_mirror(const MirrorPlace& place, PullCommand command,
                             const std::function<void(const std::string&)>& waiting) {
  if (is_missing_on_mount(place))
    return Error(ErrorCode::kNotFound,
                 "it does not exist: check the mount. To create a mirror, pull once without --standby");
  return with_sources(place, find_site(place), command, [&](CommandLoop& loop, SiteOptions site) {
    return run_task(loop.world(),
                    mirror::stand_by(loop.world(), std::move(site), command.options, loop.stopper(), waiting));
  });
}

Result<std::string> fail_back_mirror(const MirrorPlace& place, PullCommand command,
                                     const mirror::FailbackOptions& options) {
  if (is_missing_on_mount(place))
    return Error(ErrorCode::kNotFound,
                 "it does not exist: check the mount. A site that has lost it needs a new mirror, which 'cairn mirror "
                 "pull' creates");
  return with_sources(place, find_site(place), command, [&](CommandLoop& loop, SiteOptions site) {
    return run_task(loop.world(),
                    mirror::fail_back(loop.world(), std::move(site), command.options, options, loop.stopper()));
  });
}

// Its output must not block, or a mirror that has stopped reading would keep this process forever.
Result<void> serve_mirror(const MirrorPlace& place) {
  Result<SiteOptions> options = find_site(place);
  if (options) options->client.reports_snapshot_reads = false;  // it pins the states that it needs
  CommandLoop loop;
  (void)::fcntl(STDOUT_FILENO, F_SETFL, ::fcntl(STDOUT_FILENO, F_GETFL) | O_NONBLOCK);
  DescriptorPipe pipe = loop.standard_pipe(kMirrorSilenceMax);
  return run_task(loop.world(), serve_or_refuse(&loop, loop.secured(options), place.path, &pipe));
}

Result<std::string> keep_mirror_state(const MirrorPlace& place, const std::string& snapshot, bool release) {
  const Result<SiteOptions> options = find_site(place);
  return CommandLoop().on_site(options, Site::Role::kReader,
                               [&](Site& site) { return mirror::keep_state(site, snapshot, release); });
}

Result<mirror::Pruned> prune_mirror_states(const MirrorPlace& place, const mirror::PruneOptions& options) {
  const Result<SiteOptions> found = find_site(place);
  return CommandLoop().on_site(found, Site::Role::kReader, [&](Site& site) { return mirror::prune(site, options); });
}

Result<std::string> revert_mirror(const MirrorPlace& place, const std::string& snapshot) {
  const Result<SiteOptions> options = find_site(place);
  return CommandLoop().on_site(options, Site::Role::kReceiver,
                               [&](Site& site) { return mirror::revert(site, snapshot); });
}

Result<std::string> resync_mirror(const MirrorPlace& place, bool adopt, const std::string& source) {
  const Result<SiteOptions> options = find_site(place);
  return CommandLoop().on_site(options, Site::Role::kReceiver,
                               [&](Site& site) { return mirror::begin_resync(site, adopt, source); });
}

Result<mirror::Promotion> promote_mirror(const MirrorPlace& place, bool force, uint64_t wait_ms,
                                         const std::function<void()>& waiting) {
  const Result<SiteOptions> options = find_site(place);
  return CommandLoop().on_site(options, Site::Role::kReceiver, [&](Site& site) {
    return mirror::promote(site, force, std::chrono::milliseconds(wait_ms), waiting);
  });
}

Result<mirror::Demotion> demote_source(const MirrorPlace& place, const std::string& to) {
  const Result<SiteOptions> options = find_site(place);
  return CommandLoop().on_site(options, Site::Role::kReceiver, [&](Site& site) { return mirror::demote(site, to); });
}

Result<MirrorPin> forget_mirror(const MirrorPlace& place, const std::string& name, bool force) {
  const Result<SiteOptions> options = find_site(place);
  return CommandLoop().on_site(options, Site::Role::kReader,
                               [&](Site& site) { return mirror::forget(site, name, force); });
}

Result<void> accept_mirror_damage(const MirrorPlace& place) {
  const Result<SiteOptions> options = find_site(place);
  return CommandLoop().on_site(options, Site::Role::kReader, [](Site& site) { return mirror::accept_damage(site); });
}

Result<std::vector<MirrorStatus>> mirror_statuses(const MirrorPlace& place) {
  Result<SiteOptions> site = SiteOptions();
  if (!place.path.empty()) site = find_site(place);
  if (!site) return site.error();
  const Result<std::vector<Address>> masters = place.path.empty() ? find_masters(place.masters) : site->client.masters;
  if (!masters) return masters.error();
  const std::unique_ptr<RealWorld> world = RealWorld::make({});
  Result<StatusReply> status = run_task(
      *world, ask_masters(*world, Cluster(*masters, site->cluster), StatusRequest{.sessions_max = 1}, kAskLimit));
  if (!status) return status.error();
  if (place.path.empty()) return reported_mirrors(std::move(*status), {}, "");
  return reported_mirrors(std::move(*status), site->directory,
                          without_trailing_slashes(std::filesystem::path("/") / place.path));
}

}  // namespace cairn
