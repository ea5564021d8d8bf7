#include "master/activity/activity_board.h"

#include <algorithm>
#include <array>
#include <unordered_map>
#include <utility>

#include "common/activity/load.h"
#include "common/runtime/brief_address.h"

namespace cairn {

namespace {

constexpr Duration kWatchLasts = 5s;
constexpr Duration kSumLasts = 500ms;
constexpr Duration kDetailsLast = 3s;  // three reports
constexpr Duration kLoadLasts = 10s;   // three renewals
// By then, each mount that works has renewed its session and sent a report.
constexpr Duration kCompleteAfter = 6s;

// The limits keep a report below 70 KiB, and an answer below the limit of a message.
constexpr size_t kReportedRowsMax = 20;
constexpr size_t kReportedCallsMax = 5;
constexpr size_t kSummedRowsMax = 50;
constexpr size_t kSummedCallsMax = 20;
constexpr size_t kMemberRowsMax = 200;

constexpr std::array kViews{&Activity::users, &Activity::programs, &Activity::directories, &Activity::files};

std::string limited(const std::string& text, size_t bytes = kLoadNameBytesMax) {
  return text.substr(0, bytes);
}

// A mount is not trusted to keep the limits.
Activity limited(const Activity& activity) {
  Activity out{.total = activity.total};
  for (const auto view : kViews) {
    for (const LoadRow& row : activity.*view) {
      if ((out.*view).size() == kReportedRowsMax) break;
      (out.*view).push_back({.name = limited(row.name), .load = row.load, .process = row.process});
    }
  }
  for (const CallRecord& call : activity.slowest) {
    if (out.slowest.size() == kReportedCallsMax) break;
    out.slowest.push_back({.began = call.began,
                           .duration_us = call.duration_us,
                           .uid = call.uid,
                           .process = call.process,
                           .program = limited(call.program, kWaitNameBytesMax),
                           .call = limited(call.call, kWaitNameBytesMax),
                           .path = limited(call.path),
                           .error = call.error,
                           .bytes = call.bytes,
                           .waits = decode_waits(encode_waits(call.waits))});
  }
  return out;
}

// Adds up the rows of one view by their names.
class RowSum {
 public:
  void add(const LoadRow& row, const std::string& mount) {
    Sum& sum = sums_[row.name];
    sum.row.load += row.load;
    ++sum.row.places;
    if (row.load.calls < sum.largest_calls) return;
    sum.largest_calls = row.load.calls;
    sum.row.place = mount;
    sum.row.process = row.process;
  }
  std::vector<LoadRow> take() {
    std::vector<LoadRow> rows;
    for (auto& [name, sum] : sums_) {
      sum.row.name = name;
      rows.push_back(std::move(sum.row));
    }
    keep_heaviest(rows, kSummedRowsMax);
    return rows;
  }

 private:
  struct Sum {
    LoadRow row;
    uint64_t largest_calls = 0;
  };
  std::unordered_map<std::string, Sum> sums_;
};

void add_servers(ActivityReply& reply, const std::vector<ServerStatus>& servers) {
  for (const ServerStatus& server : servers) {
    LoadRow sum{.name = limited(brief_address(server.address)), .reported = false};
    for (const DiskReport& disk : server.space.disks) {
      const bool reported = server.alive && disk.load;
      reply.disks.push_back({.name = limited(disk.folder),
                             .load = reported ? *disk.load : Load(),
                             .place = sum.name,
                             .reported = reported});
      sum.load += reply.disks.back().load;
      sum.reported = sum.reported || reported;
    }
    reply.chunkservers.push_back(std::move(sum));
  }
  keep_heaviest(reply.chunkservers, kMemberRowsMax);
  keep_heaviest(reply.disks, kMemberRowsMax);
}

}  // namespace

bool ActivityBoard::renewed(SessionId session, const std::optional<Load>& load) {
  Report& report = reports_[session];
  report.load = load;
  report.heard = clock_.now();
  if (!watched()) report.details.reset();
  return watched();
}

bool ActivityBoard::report(SessionId session, const Activity& activity) {
  if (!watched()) return false;
  Report& report = reports_[session];
  report.load = activity.total;
  report.details = limited(activity);
  report.heard = report.details_heard = clock_.now();
  return true;
}

ActivityReply ActivityBoard::sum(const ActivityRequest& request, const std::function<Members()>& members) {
  const TimePoint now = clock_.now();
  if (request.details && !watched()) {
    watched_since_ = now;
    sum_until_ = {};
  }
  if (request.details) watched_until_ = now + kWatchLasts;
  if (now < sum_until_) return sum_;
  const Members all = members();
  sum_ = sum_mounts(all.mounts);
  sum_.complete = watched() && (sum_.complete || now >= watched_since_ + kCompleteAfter);
  add_servers(sum_, all.servers);
  sum_until_ = now + kSumLasts;
  return sum_;
}

ActivityReply ActivityBoard::sum_mounts(const std::map<SessionId, std::string>& mounts) const {
  const TimePoint now = clock_.now();
  ActivityReply reply{.complete = true, .mounts_total = static_cast<uint32_t>(mounts.size())};
  std::array<RowSum, kViews.size()> sums;
  for (const auto& [session, whole_name] : mounts) {
    const auto found = reports_.find(session);
    const Report* report = found == reports_.end() ? nullptr : &found->second;
    const std::optional<Load> load = report && now < report->heard + kLoadLasts ? report->load : std::nullopt;
    const Activity* details = load && watched() && report->details && now < report->details_heard + kDetailsLast
                                  ? &*report->details
                                  : nullptr;
    const std::string name = limited(whole_name);
    reply.mounts.push_back(
        {.name = name, .load = details ? details->total : load.value_or(Load()), .reported = load.has_value()});
    reply.activity.total += reply.mounts.back().load;
    if (!load) ++reply.mounts_not_reported;
    if (!report || (load && !details)) reply.complete = false;
    if (!details) continue;
    for (size_t view = 0; view < kViews.size(); ++view) {
      for (const LoadRow& row : details->*kViews.at(view))
        sums.at(view).add(row, name);
    }
    for (const CallRecord& call : details->slowest)
      reply.activity.slowest.emplace_back(call).mount = name;
    if (reply.activity.slowest.size() > 2 * kSummedCallsMax) keep_slowest(reply.activity.slowest, kSummedCallsMax);
  }
  for (size_t view = 0; view < kViews.size(); ++view)
    reply.activity.*kViews.at(view) = sums.at(view).take();
  keep_slowest(reply.activity.slowest, kSummedCallsMax);
  keep_heaviest(reply.mounts, kMemberRowsMax);
  return reply;
}

}  // namespace cairn
