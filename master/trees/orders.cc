#include "master/trees/orders.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace cairn {

namespace {
constexpr Duration kOrderWait = std::chrono::seconds(20);          // then the mount gets an answer, and asks again
constexpr Duration kOrderMargin = std::chrono::milliseconds(500);  // before the request's own deadline
constexpr Duration kEndedLook = std::chrono::milliseconds(100);    // how often a wait checks for ended sessions
constexpr size_t kFailureBytesMax = 300;
}  // namespace

std::shared_ptr<Orders::Mount> Orders::mount_of(SessionId session) {
  if (const auto known = mounts_.find(session); known != mounts_.end()) return known->second;
  if (mounts_.size() > 2 * core_.machine().counters().sessions)
    std::erase_if(mounts_, [this](const auto& mount) { return !core_.machine().session(mount.first); });
  return mounts_[session] = std::make_shared<Mount>(core_.world().executor());
}

Task<Result<Order>> Orders::take(TakeOrderRequest request, TimePoint deadline) {
  Clock& clock = core_.world().clock();
  const std::shared_ptr<Mount> mount = mount_of(request.session);
  auto is_current = [&] { return request.term == core_.term() && request.number == mount->number; };
  if (request.done && is_current()) {
    mount->done = mount->number;
    mount->failure = request.failure.substr(0, kFailureBytesMax);
    reported_.notify_all();
  }

  const TimePoint until = std::min(clock.now() + kOrderWait, deadline - kOrderMargin);
  for (bool waits = !request.done;;) {
    if (!waits || !is_current() || mount->reclaims != request.reclaims)
      co_return Order{core_.term(), mount->number, mount->kind, mount->reclaims,
                      core_.machine().counters().trees.rules()};
    Result<void> woken = co_await mount->changed.wait_until(clock, until);
    waits = woken.has_value();
  }
}

void Orders::give(OrderKind kind, Mount& mount) {
  ++mount.number;
  mount.kind = kind;
  mount.changed.notify_all();
}

// A new order would void the report of a flush that is under way, for which other callers wait.
void Orders::flush(const std::set<SessionId>& sessions) {
  for (SessionId session : sessions) {
    Mount& mount = *mount_of(session);
    if (mount.kind != OrderKind::kFreeze && !mount.is_flushing()) give(OrderKind::kFlush, mount);
  }
}

void Orders::freeze(const std::set<SessionId>& sessions) {
  for (SessionId session : sessions)
    give(OrderKind::kFreeze, *mount_of(session));
}

// Another caller may take the report of this order for that of its flush. So a mount that did not freeze must flush.
void Orders::thaw(const std::set<SessionId>& sessions) {
  for (SessionId session : sessions) {
    Mount& mount = *mount_of(session);
    give(mount.done == mount.number && mount.failure.empty() ? OrderKind::kRun : OrderKind::kFlush, mount);
  }
}

void Orders::announce() {
  for (const auto& [session, mount] : mounts_) {
    if (mount->kind != OrderKind::kFreeze) give(mount->is_flushing() ? OrderKind::kFlush : OrderKind::kRun, *mount);
  }
}

Task<Result<void>> Orders::wait_done(std::set<SessionId> sessions, TimePoint deadline,
                                     std::function<Result<void>(SessionId)> may_wait) {
  struct Awaited {
    SessionId session;
    std::shared_ptr<Mount> mount;
    uint64_t number = 0;
  };
  std::vector<Awaited> all;
  for (SessionId session : sessions) {
    const std::shared_ptr<Mount> mount = mount_of(session);
    all.push_back({session, mount, mount->number});
  }
  Clock& clock = core_.world().clock();
  for (const auto& [session, mount, number] : all) {
    while (mount->done < number && core_.machine().session(session)) {
      if (Result<void> waits = may_wait ? may_wait(session) : Result<void>(); !waits) co_return waits;
      if (clock.now() >= deadline)
        co_return Error(ErrorCode::kOverload, "the mount " + name_of(session) + " did not write its data back in time");
      (void)co_await reported_.wait_until(clock, std::min(deadline, clock.now() + kEndedLook));
    }
    if (mount->done >= number && !mount->failure.empty()) {
      co_return Error(ErrorCode::kOverload,
                      "the mount " + name_of(session) + " cannot write its data back: " + mount->failure);
    }
  }
  co_return Result<void>();
}

void Orders::reclaim_escrow(SessionId session) {
  const std::shared_ptr<Mount> mount = mount_of(session);
  ++mount->reclaims;
  mount->changed.notify_all();
}

std::string Orders::name_of(SessionId session) const {
  Result<SessionRecord> record = core_.machine().session(session);
  return record ? record->host + ':' + record->mountpoint : "of session " + to_string(session);
}

}  // namespace cairn
