#include "chunkserver/store/disks/data_disks.h"

#include <algorithm>
#include <fmt/format.h>
#include <utility>

#include "chunkserver/store/disk_meter.h"
#include "common/base/error_words.h"
#include "common/base/log.h"
#include "common/runtime/shortage.h"

namespace cairn {
namespace {

constexpr const char* kDrainingMark = "/DRAINING";  // an empty file

using OpenedStore = Result<std::unique_ptr<ChunkStore>>;

Task<void> open_into(World* world, StoreOptions options, StoreIdentity identity, std::optional<OpenedStore>* out) {
  OpenedStore opened = co_await ChunkStore::open(*world, std::move(options), std::move(identity));
  out->emplace(std::move(opened));
}

// A hard disk takes seconds. Opens nothing while the identity is incomplete: each store then passes its own to the
// next.
Task<std::vector<std::optional<OpenedStore>>> open_hard_disks_together(World* world, std::vector<StoreOptions> options,
                                                                       StoreIdentity identity) {
  std::vector<std::optional<OpenedStore>> opened(options.size());
  TaskGroup tasks(world->executor(), world->clock());
  for (size_t i = 0; i < options.size() && identity.cluster && identity.server; ++i) {
    if (options[i].hard_disk) tasks.spawn(open_into(world, options[i], identity, &opened[i]));
  }
  co_await tasks.stop();
  co_return opened;
}

}  // namespace

bool is_the_configurations(ErrorCode code) {
  return code == ErrorCode::kWrongCluster || code == ErrorCode::kBusy || code == ErrorCode::kNotSupported ||
         code == ErrorCode::kNotEmpty || code == ErrorCode::kInvalid || code == ErrorCode::kCancelled;
}

DataDisks::DataDisks(World& world, std::function<void(uint32_t, bool)> lost)
    : world_(world),
      lost_(std::move(lost)),
      pool_(world.make_pool("disks", 1)),
      requests_(world.executor(), world.clock()) {}

Task<Result<StoreIdentity>> DataDisks::open(std::vector<StoreOptions> options, StoreIdentity identity,
                                            std::vector<std::string> left_out) {
  if (options.empty()) co_return Error(ErrorCode::kInvalid, "no data directory is configured (store.directories)");
  unusable_ = std::move(left_out);
  Error last(ErrorCode::kIo);
  std::vector<ServerId> formerly;
  std::vector<std::optional<OpenedStore>> stores = co_await open_hard_disks_together(&world_, options, identity);
  for (size_t i = 0; i < options.size(); ++i) {
    StoreOptions& one = options[i];
    std::string folder = one.folder;
    const bool watched = one.watched;
    const auto on_given_up = one.on_given_up;
    const DiskIdentity disk = one.disk;
    if (!stores[i]) co_await open_into(&world_, std::move(one), identity, &stores[i]);
    OpenedStore& opened = *stores[i];
    if (!opened && is_the_configurations(opened.code())) co_return opened.error();
    if (is_shortage(opened)) co_return opened.error();  // without the directory, its copies would count as missing
    if (!opened) {
      log_error("store_set.unusable", "directory={} error={}", folder, quoted(opened.error().message()));
      last = opened.error();
      unusable_.push_back(folder + ": " + in_words(opened.error()));
      continue;
    }
    const StoreIdentity& found = (*opened)->identity();
    identity.cluster = found.cluster;
    identity.server = found.server;
    for (ServerId former : found.formerly) {
      if (std::ranges::find(formerly, former) == formerly.end()) formerly.push_back(former);
    }
    for (const auto& member : members_) {
      if (member->store->identity().store_id != found.store_id) continue;
      co_return Error(ErrorCode::kInvalid,
                      fmt::format("{} is a copy of {}: they have the same store id", folder, member->folder));
    }
    const uint32_t number = size();
    members_.push_back(std::make_unique<Member>(Member{folder, std::move(*opened), disk}));
    if (!watched) continue;
    auto given_up = [this, number, on_given_up](const GivenUpDisk& slow) {
      if (store(number).failed()) return true;
      const bool is_out = give_up(number, slow.why);
      if (is_out && on_given_up) on_given_up(slow);
      return is_out;
    };
    auto failed = [this, number](const Error& error) {
      store(number).fail(error);
      check(number);
    };
    auto work = [this, number] { return store(number).disk_work(); };
    members_.back()->watch = std::make_unique<DiskWatch>(world_, folder, std::move(given_up), std::move(failed), work);
  }
  if (members_.empty()) co_return last;
  StoreIdentity common = members_.front()->store->identity();
  common.cluster = identity.cluster;
  common.server = identity.server;
  common.formerly = std::move(formerly);
  for (const auto& member : members_) {
    Result<bool> draining = co_await pool_->run(
        [&disk = world_.disk(), mark = member->folder + kDrainingMark] { return disk.exists(mark); });
    member->draining = draining && *draining;
  }
  for (const auto& member : members_) {
    if (member->watch) member->watch->start(member->store->identity().index);
  }
  co_return common;
}

Task<void> DataDisks::close() {
  for (const auto& member : members_) {
    if (member->watch) co_await member->watch->stop();
  }
  for (const auto& member : members_)
    co_await member->store->close();
  co_await requests_.stop();
}

// ---- choosing

bool DataDisks::accepts_chunks(uint32_t number) const {
  const Member& member = *members_[number];
  return !member.out && !member.draining && member.store->space().free_bytes >= kChunkSizeBytes;
}

double DataDisks::percent_used(uint32_t number) const {
  const uint64_t filesystem = members_[number]->disk.filesystem;
  double total = 0, free = 0;
  for (uint32_t other = 0; other < size(); ++other) {
    const bool is_beside = in_use(other) && filesystem != 0 && members_[other]->disk.filesystem == filesystem;
    if (other != number && !is_beside) continue;
    const StoreSpace space = store(other).space();
    total += static_cast<double>(space.total_bytes);
    free += static_cast<double>(space.free_bytes);
  }
  return total == 0 ? 0 : 100 - 100 * free / total;
}

bool DataDisks::shares_disk(uint32_t number, const std::vector<uint32_t>& others) const {
  const DiskIdentity& own = members_[number]->disk;
  return std::ranges::any_of(others, [&](uint32_t other) {
    const DiskIdentity& its = members_[other]->disk;
    return other == number || (own.device != 0 && own.device == its.device) ||
           (own.filesystem != 0 && own.filesystem == its.filesystem);
  });
}

bool DataDisks::may_share_disk(uint32_t number, const std::vector<uint32_t>& others) const {
  const auto is_unknown = [this](uint32_t one) { return members_[one]->disk.device == 0; };
  if (others.empty()) return false;
  return is_unknown(number) || std::ranges::any_of(others, is_unknown) || shares_disk(number, others);
}

std::optional<uint32_t> DataDisks::choose_apart(const std::vector<uint32_t>& siblings) {
  for (const bool other_disk : {true, false}) {
    std::vector<uint32_t> except = siblings;
    for (uint32_t number = 0; number < size(); ++number) {
      if (!accepts_chunks(number) || (other_disk && shares_disk(number, siblings))) except.push_back(number);
    }
    if (const std::optional<uint32_t> chosen = choose(except)) return chosen;
  }
  return choose();
}

// Random, weighted by free space, so that an empty new disk does not get everything. A chunk cannot grow beyond its
// disk, so a disk without space for a whole chunk is chosen only if no disk has more.
std::optional<uint32_t> DataDisks::choose(const std::vector<uint32_t>& except) {
  uint64_t total = 0;
  std::optional<uint32_t> emptiest;
  uint64_t most = 0;
  std::vector<uint64_t> free(members_.size(), 0);
  for (uint32_t number = 0; number < size(); ++number) {
    const Member& member = *members_[number];
    if (member.out || member.draining || std::ranges::count(except, number) > 0) continue;
    const uint64_t free_bytes = member.store->space().free_bytes;
    if (free_bytes >= kChunkSizeBytes) free[number] = free_bytes / kMiB;
    total += free[number];
    if (!emptiest || free_bytes > most) {
      emptiest = number;
      most = free_bytes;
    }
  }
  if (total == 0) return emptiest;
  uint64_t draw = world_.random().below(total);
  uint32_t number = 0;
  while (draw >= free[number])
    draw -= free[number++];
  return number;
}

// ---- directories that go out of use

void DataDisks::check(uint32_t number) {
  if (in_use(number) && members_[number]->store->failed()) take_out(number, {});
}

void DataDisks::take_out(uint32_t number, std::string why) {
  Member& member = *members_[number];
  member.out = true;
  member.why_out = std::move(why);
  log_error("store_set.taken_out", "directory={} why={}", member.folder, quoted(member.why_out));
  for (const auto& fail : member.waiters)
    fail(Error(ErrorCode::kIo, member.folder + " has failed"));
  lost_(number, /*hangs=*/!member.why_out.empty());
}

bool DataDisks::give_up(uint32_t number, const std::string& why) {
  const bool others = std::ranges::any_of(all_in_use(), [number](const InUse& one) { return one.number != number; });
  const auto still_hangs = [](const auto& member) {
    return member->out && member->watch && member->watch->is_probing();
  };
  // If all disks hang, the server falls silent, because it cannot save its state.
  if (!others && std::ranges::any_of(members_, still_hangs)) return false;
  take_out(number, why);
  store(number).fail(Error(ErrorCode::kIo, why));  // ends its background work
  return true;
}

std::vector<DataDisks::InUse> DataDisks::all_in_use() const {
  std::vector<InUse> all;
  for (uint32_t number = 0; number < size(); ++number) {
    if (in_use(number)) all.push_back({number, members_[number]->draining});
  }
  return all;
}

// ---- draining

Task<Result<void>> DataDisks::drain(std::string folder, bool draining) {
  const auto is_meant = [&folder](const auto& member) {
    return member->folder == folder || member->folder + "/" == folder;
  };
  auto found = std::ranges::find_if(members_, is_meant);
  if (found == members_.end() || (*found)->out)
    co_return Error(ErrorCode::kNotFound, "this chunkserver does not use the data directory " + folder);
  Member* member = found->get();
  const bool others = std::ranges::any_of(
      members_, [member](const auto& other) { return other.get() != member && !other->out && !other->draining; });
  if (draining && !others)
    co_return Error(ErrorCode::kInvalid, folder + " is the only data directory left: drain the whole chunkserver");
  auto keep = [&disk = world_.disk(), folder = member->folder, draining]() -> Result<void> {
    const std::string mark = folder + kDrainingMark;
    if (draining) return write_file(disk, mark, "");
    Result<void> removed = disk.remove(mark);
    return removed || removed.failed_with(ErrorCode::kNotFound) ? disk.sync_folder(folder) : removed;
  };
  Result<void> kept = co_await pool_->run(std::move(keep));
  if (!kept) co_return kept;
  member->draining = draining;
  log_info("store_set.drain", "directory={} draining={}", folder, draining);
  co_return Result<void>();
}

// ---- state

StoreSpace DataDisks::space() {
  StoreSpace sum;
  sum.stores = 0;
  sum.stores_failed = static_cast<uint32_t>(unusable_.size());
  for (uint32_t number = 0; number < size(); ++number) {
    check(number);
    if (!in_use(number)) {
      ++sum.stores_failed;
      continue;
    }
    StoreSpace one = members_[number]->store->space();
    sum.total_bytes += one.total_bytes;
    const auto inherits_share = [filesystem = members_[number]->disk.filesystem](const auto& other) {
      return filesystem != 0 && other->disk.filesystem == filesystem && !other->out && !other->draining;
    };
    if (!members_[number]->draining || std::ranges::any_of(members_, inherits_share)) {
      sum.free_bytes += one.free_bytes;
      sum.freeing_bytes += one.freeing_bytes;
    }
    sum.saved_bytes += one.saved_bytes;
    sum.chunks += one.chunks;
    ++sum.stores;
  }
  return sum;
}

DiskWork DataDisks::work() {
  std::vector<DiskWork> each;
  for (const auto& member : members_) {
    if (!member->out) each.push_back(member->store->disk_work());
  }
  return work_of_server(each);
}

std::vector<KnownFolder> DataDisks::folders() const {
  std::vector<KnownFolder> folders;
  for (const auto& member : members_) {
    if (!member->out) folders.push_back({member->store->identity().store_id, member->folder});
  }
  return folders;
}

std::vector<std::string> DataDisks::failures() const {
  std::vector<std::string> failures = unusable_;
  for (const auto& member : members_) {
    std::vector<std::string> its = member->store->failures();
    if (!member->why_out.empty()) its = {member->folder + ": " + member->why_out};
    failures.insert(failures.end(), its.begin(), its.end());
  }
  return failures;
}

std::string DataDisks::describe_sharing(uint32_t number) const {
  std::string others;
  for (uint32_t other = 0; other < size(); ++other) {
    if (other == number || !in_use(other) || !shares_disk(number, {other})) continue;
    if (!others.empty()) return "on the same disk as " + others + " and others";
    others = folder(other);
  }
  return others.empty() ? "" : "on the same disk as " + others;
}

std::vector<DiskReport> DataDisks::reports() {
  std::vector<DiskReport> reports;
  for (uint32_t number = 0; number < size(); ++number) {
    const Member* member = members_[number].get();
    for (DiskReport& report : member->store->disk_reports()) {
      if (member->out) {
        report.state = "failed";
        if (!member->why_out.empty()) report.reason = member->why_out;
      } else if (member->draining) {
        report.state = report.chunks == 0 ? "empty" : "draining";
      }
      if (report.reason.empty()) report.reason = describe_sharing(number);
      reports.push_back(std::move(report));
    }
  }
  for (const std::string& failure : unusable_) {
    const size_t end = failure.find(": ");
    reports.push_back({.folder = failure.substr(0, end),
                       .state = "failed",
                       .reason = end == std::string::npos ? "" : failure.substr(end + 2)});
  }
  return reports;
}

}  // namespace cairn
