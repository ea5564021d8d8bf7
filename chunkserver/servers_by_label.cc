#include "chunkserver/servers_by_label.h"

#include <algorithm>
#include <set>
#include <utility>

#include "chunkserver/store/disks/store_set.h"
#include "chunkserver/store/identity.h"
#include "chunkserver/store/index_age.h"
#include "common/base/log.h"
#include "common/base/units.h"
#include "common/proto/disk_state.h"
#include "common/runtime/backoff.h"

namespace cairn {

namespace {

constexpr Duration kLookPeriod = std::chrono::seconds(1);
constexpr Backoff kStartPauses(5s, 60s);
constexpr Duration kReturnPeriod = std::chrono::seconds(10);
constexpr Duration kReturnsAgain = std::chrono::hours(24);  // per directory: each return moves chunks
// With less free space, a directory may be writable and yet fail to open: LevelDB must turn its logs into tables.
constexpr uint64_t kSpaceToOpenBytes = 64 * kMiB;
// The storage below all servers may be slow, and a slow cluster is better than none.
constexpr Duration kWithoutDisksMax = std::chrono::minutes(5);

// Increases the port, or extends the path of a socket. An empty address and port 0 (any free port) stay unchanged.
std::string moved_on(const std::string& text, size_t steps) {
  Result<Address> address = parse_address(text);
  if (!address || steps == 0) return text;
  if (address->kind == Address::Kind::kTcp) {
    if (address->port != 0) address->port = static_cast<uint16_t>(address->port + steps * kPortsApart);
  } else {
    address->host_or_path += "." + std::to_string(steps);
  }
  return to_string(*address);
}

std::string joined(const std::vector<std::string>& labels) {
  std::string text;
  for (const std::string& label : labels)
    text += (text.empty() ? "" : ",") + label;
  return text;
}

// Whether a stop might wait for a call that hangs.
bool has_hanging_calls(ChunkStore& store) {
  return std::ranges::any_of(store.disks(), [](ChunkStore* disk) {
    const DiskWork work = disk->disk_work();
    return work.stuck || (disk->failed() && work.silent_us > 0);
  });
}

// Writes nothing to the mount point of a disk that is not mounted.
Result<void> probe_data_folder(Disk& disk, const std::string& folder) {
  const Result<std::optional<StoreIdentity>> identity = read_identity(disk, folder);
  if (!identity || !*identity) return ErrorCode::kNotFound;
  Result<void> written = write_probe(disk, folder);
  if (written && !(*identity)->index.empty()) written = write_probe(disk, (*identity)->index);
  return written.failed_with(ErrorCode::kNoSpace) ? Result<void>() : written;
}

// Fails if the disk of the directory, or of its index, is nearly full.
Result<void> check_space_to_open(Disk& disk, const std::string& folder) {
  const Result<std::optional<StoreIdentity>> identity = read_identity(disk, folder);
  if (!identity || !*identity) return ErrorCode::kNotFound;
  for (const std::string& path : {folder, index_home(folder, **identity)}) {
    const Result<DiskSpace> space = disk.space(path);
    if (!space || space->free_bytes < kSpaceToOpenBytes) return ErrorCode::kNoSpace;
  }
  return {};
}

// Whether a file that the store needs has the wrong owner or mode, as after a copy by root.
bool denies_access(Disk& disk, const std::string& folder, const std::string& home) {
  const auto is_denied = [&disk](const std::string& path) {
    return disk.open(path, {.read_only = !path.ends_with(".log") && !path.ends_with(".zlog")})
        .failed_with(ErrorCode::kAccess);
  };
  for (const std::string& below : {home + "/kv", folder + "/log"}) {
    const Result<std::vector<std::string>> names = disk.list(below);
    if (names.failed_with(ErrorCode::kAccess)) return true;
    if (names && std::ranges::any_of(*names, [&](const std::string& name) { return is_denied(below + "/" + name); }))
      return true;
  }
  return is_denied(folder + "/STARTS");
}

// Returns one of the directories in `left_out` that is writable again, has its index, and belongs to this cluster.
// Its server may differ, because this one got a new id if it started with only new disks.
// Skips copies of a store that is `in_use`: the server would refuse to start with them.
Result<std::string> returned(Disk& disk, const std::set<std::string>& left_out, const StoreIdentity& own,
                             const std::set<uint64_t>& in_use) {
  for (const std::string& folder : left_out) {
    Result<std::optional<StoreIdentity>> found = read_identity(disk, folder);
    if (!found || !*found || (*found)->cluster != own.cluster) continue;
    const std::string home = index_home(folder, **found);
    if (in_use.contains((*found)->store_id) || !check_index_exists(disk, folder, home)) continue;
    const auto is_writable = [&disk](const std::string& path) {
      return write_file(disk, path + "/PROBE", "is the disk there?\n").has_value();
    };
    if (!is_writable(folder) || (home != folder && !is_writable(home))) continue;
    if (!denies_access(disk, folder, home)) return folder;  // a useless restart would use up the day's only return
  }
  return ErrorCode::kNotFound;
}

}  // namespace

Result<std::vector<ChunkServerSettings>> split_by_labels(const ChunkServerSettings& settings,
                                                         const std::vector<std::string>& directory_labels) {
  std::map<std::string, std::set<std::string>> own;
  for (const std::string& text : directory_labels) {
    const size_t at = text.rfind('=');
    const std::string folder = text.substr(0, at);
    if (at == std::string::npos || at + 1 == text.size())
      return Error(ErrorCode::kInvalid, "store.labels: '" + text + "' is not DIRECTORY=LABEL");
    if (std::ranges::find(settings.folders, folder) == settings.folders.end())
      return Error(ErrorCode::kInvalid, "store.labels: " + folder + " is not among store.directories");
    own[folder].insert(text.substr(at + 1));
  }
  std::map<std::set<std::string>, std::vector<std::string>> folders;  // sorted: the empty set is first
  for (const std::string& folder : settings.folders)
    folders[own[folder]].push_back(folder);
  for (const std::string& text : {settings.listen, settings.advertise}) {
    Result<Address> address = parse_address(text);
    if (address && address->port + (folders.size() - 1) * kPortsApart > UINT16_MAX)
      return Error(
          ErrorCode::kInvalid,
          "store.labels: the port of " + text +
              " is too high: each group of directories with the same labels needs a port 10 above the previous one");
  }
  std::vector<ChunkServerSettings> each;
  for (const auto& [labels, those] : folders) {
    ChunkServerSettings one = settings;
    one.folders = those;
    for (const std::string& label : labels) {
      if (std::ranges::find(one.labels, label) == one.labels.end()) one.labels.push_back(label);
    }
    one.listen = moved_on(settings.listen, each.size());
    one.advertise = moved_on(settings.advertise, each.size());
    if (folders.size() > 1) one.others_here.emplace();
    each.push_back(std::move(one));
  }
  return each;
}

ServersByLabel::ServersByLabel(World& world, std::vector<ChunkServerSettings> settings, std::string http_listen,
                               std::function<void(const Error&)> on_fatal)
    : world_(world),
      http_listen_(std::move(http_listen)),
      on_fatal_(std::move(on_fatal)),
      tasks_(world.executor(), world.clock()) {
  for (ChunkServerSettings& one : settings)
    parts_.push_back(std::make_unique<Part>(Part{.settings = std::move(one), .server = nullptr}));
}

Task<Result<void>> ServersByLabel::start(Part& part) {
  ChunkServerSettings settings = part.settings;
  if (settings.others_here) {
    for (const auto& other : parts_) {
      if (other->server) settings.others_here->push_back(other->server->server());
    }
  }
  settings.on_fatal = [this, &part](const Error& error) { failed(part, error); };
  settings.store.on_given_up = [this, &part](const GivenUpDisk& disk) {
    part.probation.begin(disk, world_.clock().now());
    if (part.settings.store.on_given_up) part.settings.store.on_given_up(disk);
  };
  settings.folder_rules.kept_out = part.probation.release_passed(world_.clock().now());
  auto server = std::make_unique<ChunkServer>(world_, std::move(settings));
  Result<void> started = co_await server->start();
  if (started) {
    part.settings.last_incarnation = server->incarnation();
    part.server = std::move(server);
    co_return started;
  }
  co_await server->stop();
  part.why_not = started.error();
  co_return started;
}

Task<Result<void>> ServersByLabel::start() {
  Result<void> last;
  for (const auto& part : parts_) {
    Result<void> started = co_await start(*part);
    if (started) continue;
    if (is_the_configurations(started.code())) co_return started;
    last = started;
    if (parts_.size() > 1)
      log_error("server.left_out", "labels={} error={}", joined(part->settings.labels), quoted(last.error().message()));
  }
  if (std::ranges::none_of(parts_, [](const auto& part) { return part->server != nullptr; })) co_return last;
  tasks_.spawn(watch_disks());
  for (const auto& part : parts_)
    tasks_.spawn(take_disks_back(*part));
  co_return serve_pages();
}

Result<void> ServersByLabel::serve_pages() {
  if (http_listen_.empty()) return {};
  Result<Address> address = parse_address(http_listen_);
  if (!address) return address.error().in("chunkserver.http");
  http_.emplace(world_.executor(), world_.clock(), world_.plain_transport());
  auto update_gauges = [this] {
    for (const auto& part : parts_) {
      const std::string labels = part == parts_.front() ? "" : joined(part->settings.labels);
      if (part->server) part->server->export_gauges(labels.empty() ? Labels() : Labels{{"disks", labels}});
    }
  };
  http_->handle("/metrics", metrics_page(world_.metrics(), update_gauges));
  http_->handle("/health", health_page([this] { return check_all(&ChunkServer::health); }));
  http_->handle("/ready", health_page([this] { return check_all(&ChunkServer::readiness); }));
  return http_->listen(*address);
}

Result<void> ServersByLabel::check_all(Result<void> (ChunkServer::*check)() const) const {
  for (const auto& part : parts_) {
    Result<void> well = part->server ? (*part->server.*check)() : Result<void>(part->why_not);
    if (!well) return well;
  }
  return {};
}

void ServersByLabel::failed(Part& part, const Error& error) {
  if (error.code == ErrorCode::kExists) {
    tasks_.spawn(start_again(part, error));
  } else if (auto tell = std::exchange(on_fatal_, nullptr)) {
    tell(error);
  }
}

// Restarts servers with failed disks: a disk that was only full or detached for a while works again when it is
// reopened.
Task<void> ServersByLabel::watch_disks() {
  for (;;) {
    Result<void> slept = co_await tasks_.sleep_for(kLookPeriod);
    if (!slept) co_return;
    for (const auto& part : parts_) {
      if (part->starting) continue;
      if (!part->server) tasks_.spawn(start_again(*part, part->why_not));
      if (!part->server || !part->server->store().failed()) continue;
      const std::vector<std::string> failures = part->server->store().failures();
      tasks_.spawn(
          start_again(*part, Error(ErrorCode::kIo, failures.empty() ? "its disk has failed" : failures.front())));
    }
  }
}

Task<void> ServersByLabel::probe(Part& part, BlockingPool& pool, bool all) {
  for (const std::string& folder : part.settings.folders) {
    if (!all && !part.probation.contains(folder)) continue;
    const TimePoint began = world_.clock().now();
    const Result<void> written =
        co_await pool.run([&disk = world_.disk(), folder] { return probe_data_folder(disk, folder); });
    const TimePoint now = world_.clock().now();
    part.probation.probed(folder, written ? std::optional(now - began) : std::nullopt, now);
  }
}

Task<Result<std::string>> ServersByLabel::find_usable(Part& part, BlockingPool& pool) {
  if (!part.server) co_return Error(ErrorCode::kNotFound);
  ChunkStore& store = part.server->store();
  std::set<std::string> away;
  for (const DiskReport& report : store.disk_reports()) {
    if (part.probation.has_passed(report.folder)) co_return report.folder;
    const bool waits = part.probation.contains(report.folder) || world_.clock().now() < part.not_before[report.folder];
    if (disk_state(report) == DiskState::kFailed && !waits) away.insert(report.folder);
  }
  for (ChunkStore* disk : store.disks()) {
    if (disk->failed_in_shortage()) away.insert(disk->disk_reports().front().folder);  // needs no pause
  }
  if (away.empty()) co_return Error(ErrorCode::kNotFound);
  std::set<uint64_t> in_use;
  for (ChunkStore* disk : store.disks()) {
    if (!disk->failed()) in_use.insert(disk->identity().store_id);
  }
  Result<std::string> back = co_await pool.run(
      [&disk = world_.disk(), away, in_use, own = store.identity()] { return returned(disk, away, own, in_use); });
  co_return back;
}

// A return to a nearly full disk often fails, so the directory gets another one when its disk has space again.
Task<void> ServersByLabel::end_pauses_of_full_disks(Part& part, BlockingPool& pool) {
  for (const std::string& folder : part.settings.folders) {
    if (!part.returned_full.contains(folder)) continue;
    const Result<void> has_space =
        co_await pool.run([&disk = world_.disk(), folder] { return check_space_to_open(disk, folder); });
    if (!has_space) continue;
    part.returned_full.erase(folder);
    part.not_before.erase(folder);
  }
}

Task<void> ServersByLabel::take_disks_back(Part& part) {
  auto pool = world_.make_pool("returned-disks", 1);
  for (;;) {
    Result<void> slept = co_await tasks_.sleep_for(kReturnPeriod);
    if (!slept) co_return;
    const TimePoint began = world_.clock().now();
    co_await probe(part, *pool, /*all=*/false);
    co_await end_pauses_of_full_disks(part, *pool);
    const Result<std::string> back = co_await find_usable(part, *pool);
    if (!back) continue;
    const Result<void> has_space =
        co_await pool->run([&disk = world_.disk(), folder = *back] { return check_space_to_open(disk, folder); });
    // A restart would wait for a disk that hangs, and keep the healthy ones out of use meanwhile.
    co_await probe(part, *pool, /*all=*/true);
    const TimePoint now = world_.clock().now();
    if (now > began + 2 * DiskWatch::kHangs || tasks_.stop_requested()) continue;  // the first probes are outdated
    if (!part.server || part.starting || has_hanging_calls(part.server->store())) continue;
    if (!part.probation.contains(*back)) {
      part.not_before[*back] = now + kReturnsAgain;
      if (has_space.failed_with(ErrorCode::kNoSpace)) part.returned_full.insert(*back);
    } else if (!part.probation.has_passed(*back)) {
      continue;
    }
    tasks_.spawn(start_again(part, Error(ErrorCode::kIo, *back + " is usable again")));
  }
}

Task<void> ServersByLabel::start_again(Part& part, Error why) {
  if (std::exchange(part.starting, true)) co_return;
  // Let the caller return first: it may run inside the server that is stopped below.
  Result<void> done = co_await tasks_.sleep_for(std::chrono::milliseconds(1));
  part.why_not = why;
  if (std::unique_ptr<ChunkServer> server = std::exchange(part.server, nullptr)) {
    log_warning("server.starts_again", "server={} why={}", server->server(), quoted(why.message()));
    co_await server->stop();
  }
  if (done && why.code == ErrorCode::kExists) {
    auto pool = world_.make_pool("identity", 1);
    auto leave = [&disk = world_.disk(), folders = part.settings.folders] { return leave_server(disk, folders); };
    done = co_await pool->run(std::move(leave));
  }
  Backoff pauses = kStartPauses;
  const auto is_kept_out = [&part](const std::string& folder) {
    return part.probation.contains(folder) && !part.probation.has_passed(folder);
  };
  const TimePoint any_disk_at = world_.clock().now() + kWithoutDisksMax;
  while (done && !part.server) {
    if (world_.clock().now() >= any_disk_at) part.probation.pass_all_that_respond();
    if (std::ranges::all_of(part.settings.folders, is_kept_out)) {
      done = co_await tasks_.sleep_for(kLookPeriod);
      continue;
    }
    Result<void> started = co_await start(part);
    if (started) break;
    log_warning("server.does_not_start", "directory={} error={}", part.settings.folders.front(),
                quoted(started.error().message()));
    done = co_await tasks_.sleep_for(pauses.next());
  }
  part.starting = false;
  if (!done && !done.failed_with(ErrorCode::kCancelled)) failed(part, done.error().in("starting as a new server"));
}

Task<void> ServersByLabel::stop() {
  co_await tasks_.stop();
  if (http_) co_await http_->stop();
  for (const auto& part : parts_) {
    if (part->server) co_await part->server->stop();
  }
}

}  // namespace cairn
