#include "fs/admin/cluster/status.h"

#include <algorithm>
#include <iterator>

#include "common/examine/certificate_expiry.h"
#include "common/runtime/task_group.h"
#include "fs/admin/cluster/ask_masters.h"
#include "fs/admin/cluster/survival_text.h"

namespace cairn {

namespace {

constexpr uint32_t kSessionsAPage = 2000;
// With the default chunks.server_dead, a new leader waits 3 s for chunkservers, and their silence begins at 3 s.
constexpr Duration kNewLeaderWait = std::chrono::seconds(4);
constexpr uint64_t kNewLeaderSilentMsMax = 7000;
constexpr Duration kNewLeaderPause = std::chrono::milliseconds(200);

// A new leader calls chunkservers down until they have found it, and does not yet know which chunks are unreadable.
bool awaits_chunkservers(const StatusReply& status) {
  return status.reachable.counting && std::ranges::any_of(status.servers, [](const ServerStatus& server) {
           return server.program.empty() && server.silent_ms < kNewLeaderSilentMsMax;
         });
}

Task<Result<StatusReply>> ask_settled_leader(RealWorld& world, std::vector<Address> masters, StatusRequest request) {
  Result<StatusReply> status = co_await ask_masters(world, masters, request, kAskLimit);
  const TimePoint until = world.clock().now() + kNewLeaderWait;
  TaskGroup tasks(world.executor(), world.clock());
  while (status && awaits_chunkservers(*status) && world.clock().now() < until) {
    (void)co_await tasks.sleep_for(kNewLeaderPause);
    status = co_await ask_masters(world, masters, request, kAskLimit);
  }
  co_await tasks.stop();
  co_return status;
}

Task<Result<StatusReply>> ask_status(RealWorld& world, std::vector<Address> masters, bool all_sessions) {
  StatusRequest request{.sessions_max = all_sessions ? kSessionsAPage : kSessionsShown, .judges_certificates = true};
  Result<StatusReply> status = co_await ask_settled_leader(world, masters, request);
  if (!status) co_return status;
  while (all_sessions && status->more_sessions && !status->sessions.empty()) {
    request.sessions_after = status->sessions.back().session;
    Result<StatusReply> page = co_await ask_masters(world, masters, request, kAskLimit);
    if (!page) co_return page;
    std::ranges::move(page->sessions, std::back_inserter(status->sessions));
    status->more_sessions = page->more_sessions && !page->sessions.empty();
  }
  co_return status;
}

void add_certificates(ClusterStatus& status, World& world) {
  const ExpiringCertificates unreported{.warn_before_ms = Credentials::kWarnBefore / 1ms};
  status.certificates = status.leader ? status.leader->certificates.value_or(unreported) : unreported;
  const WallTime now = world.clock().wall();
  if (const std::optional<CertificateTerm> own = world.transport().certificate(); own && !status.group.no_access)
    add_if_expiring(status.certificates, use_of("this command", *own), now);
  std::ranges::move(certificate_warnings(status.certificates, now), std::back_inserter(status.warnings));
}

}  // namespace

Task<ClusterStatus> cluster_status(RealWorld& world, std::vector<Address> masters, bool all_sessions) {
  Result<StatusReply> leader = co_await ask_status(world, masters, all_sessions);
  SeenGroup group = co_await look_at_masters(world, masters);
  const bool just_elected = !leader && group.leader && !group.leading()->stalled;
  if (just_elected) leader = co_await ask_status(world, masters, all_sessions);
  if (!leader && group.has_unreached_leader())
    leader = Error(ErrorCode::kUnavailable, "the leading master does not answer this command");
  if (leader) group.no_access.reset();
  if (group.no_access) leader = *group.no_access;
  std::vector<Warning> warnings = group.warnings();
  if (leader) std::ranges::copy(leader->coded_warnings, std::back_inserter(warnings));
  ClusterStatus status{.leader = std::move(leader), .group = std::move(group), .warnings = std::move(warnings)};
  add_certificates(status, world);
  co_return status;
}

Task<Survival> ask_survival(RealWorld& world, std::vector<Address> masters, std::vector<ServerId> without) {
  const StatusRequest request{.sessions_max = 1, .without = std::move(without)};
  const Result<StatusReply> status = co_await ask_masters(world, std::move(masters), request, kAskLimit);
  co_return survival_of(status);
}

}  // namespace cairn
