#include "fs/dashboard/history_sampler.h"

#include <algorithm>
#include <cmath>
#include <limits>
#include <utility>

#include "common/base/bytes.h"
#include "common/base/log.h"
#include "fs/admin/activity/activity.h"
#include "fs/admin/cluster/health.h"

namespace cairn {

namespace {

// Shorter than a step of the history, so that no step stays empty.
constexpr Duration kSampleEvery = 4s;

void log_history_error(const Error& error) {
  log_warning("dashboard.history_not_saved", "error={}", quoted(error.message()));
}

std::vector<Address> with_members(std::vector<Address> masters, const SeenGroup& group) {
  for (const SeenMaster& master : group.masters) {
    if (!master.member) continue;
    const Result<Address> address = parse_address(master.address);
    if (address && std::ranges::count(masters, *address) == 0) masters.push_back(*address);
  }
  return masters;
}

}  // namespace

HistorySampler::HistorySampler(RealWorld& world, std::vector<Address> masters, std::string folder)
    : world_(world),
      given_(masters),
      masters_(std::move(masters)),
      folder_(std::move(folder)),
      pool_(world.make_pool("history", 1)),
      tasks_(world.executor(), world.clock()) {
  tasks_.spawn(run());
}

uint64_t HistorySampler::now_seconds() const {
  return static_cast<uint64_t>(std::max<int64_t>(world_.clock().wall().ns, 0)) / 1'000'000'000;
}

Task<void> HistorySampler::run() {
  for (Result<void> slept; slept;) {
    const TimePoint next = world_.clock().now() + kSampleEvery;
    co_await sample();
    slept = co_await tasks_.sleep_until(next);
  }
}

Task<void> HistorySampler::open(ClusterId cluster) {
  cluster_ = cluster;
  file_.reset();
  const std::string path = folder_ + "/history-" + to_string(cluster);
  Disk& disk = world_.disk();
  const Result<std::string> earlier = co_await pool_->run([&disk, path] { return read_file(disk, path); });
  history_ = History(earlier.value_or(""));
  Result<std::unique_ptr<File>> file =
      co_await pool_->run([&disk, path, bytes = history_.file()]() -> Result<std::unique_ptr<File>> {
        const Result<void> written = write_file(disk, path, bytes);
        if (!written) return written.error();
        return disk.open(path, {});
      });
  if (!file) log_history_error(file.error());
  if (file) file_ = std::move(*file);
}

// Without a leader, the history gets a gap.
Task<void> HistorySampler::sample() {
  const ClusterStatus status = co_await cluster_status(world_, masters_, false);
  if (!status.leader) co_return;
  if (status.group.leader) masters_ = with_members(given_, status.group);
  if (status.leader->cluster != cluster_) co_await open(status.leader->cluster);
  const Result<ActivityReply> activity = co_await cluster_activity(world_, masters_, false);
  const auto rate = [&activity](uint64_t Load::* part) {
    return activity ? static_cast<float>(activity->activity.total.*part) : std::numeric_limits<float>::quiet_NaN();
  };
  const RawSpace space = raw_space_of(*status.leader);
  const ChunkHealth& chunks = status.leader->reachable;
  std::vector<History::Change> changes =
      history_.add({rate(&Load::read_bytes), rate(&Load::written_bytes), rate(&Load::calls), rate(&Load::wait_us),
                    static_cast<float>(space.total_bytes - space.free_bytes), static_cast<float>(chunks.under_goal)},
                   now_seconds());
  if (!file_) co_return;
  const Result<void> written = co_await pool_->run([file = file_, changes = std::move(changes)] {
    Result<void> done;
    for (const History::Change& change : changes)
      done = done ? file->write(change.offset, bytes_of(change.bytes)) : done;
    return done;
  });
  if (!std::exchange(write_failed_, !written) && !written) log_history_error(written.error());
}

Result<boost::json::value> HistorySampler::json(const std::string& range) const {
  const auto* const found = std::ranges::find(History::kRanges, range, &History::Range::name);
  if (found == History::kRanges.end()) return Error(ErrorCode::kInvalid, "the range must be hour, day or month");
  const uint64_t now = now_seconds();
  const auto samples = history_.read(static_cast<size_t>(found - History::kRanges.begin()), now);
  boost::json::object out{{"step_seconds", found->step_seconds}, {"end_seconds", now}};
  for (size_t figure = 0; figure < kHistoryFigures.size(); ++figure) {
    boost::json::array values;
    for (const std::optional<HistorySample>& sample : samples) {
      const bool known = sample && std::isfinite(sample->at(figure));
      values.push_back(known ? boost::json::value(std::llround(sample->at(figure))) : nullptr);
    }
    out[kHistoryFigures.at(figure)] = std::move(values);
  }
  return boost::json::value(std::move(out));
}

}  // namespace cairn
