#include "fs/fuse/callers/caller_watch.h"

#include <linux/fuse.h>
#include <map>
#include <optional>
#include <utility>

namespace cairn {

namespace {
constexpr Duration kLookAtCallers = std::chrono::milliseconds(50);
// A caller that handles the signal would see an EINTR that no local disk returns. It is released only after a time that
// no request takes in a healthy cluster.
constexpr Duration kStopSignalsAfter = std::chrono::seconds(5);
constexpr Duration kLookAtAllCallers = std::chrono::seconds(1);  // there may be thousands
}  // namespace

CallerWatch::CallerWatch(RequestGate& gate, const CallerInfo& callers, SystemCall system_call, TaskGroup& tasks)
    : gate_(gate), callers_(callers), system_call_(std::move(system_call)), tasks_(tasks) {
  gate_.when_doubtful([this] {
    if (watching_ || tasks_.stop_requested()) return;
    watching_ = true;
    tasks_.spawn(watch());
  });
}

Task<void> CallerWatch::look_for_signals(const FileSystem* file_system) {
  for (;;) {
    const TimePoint before = tasks_.clock().now();
    const Result<void> slept = co_await tasks_.sleep_for(kLookAtAllCallers);
    if (!slept) co_return;
    co_await look_for_stopped_transfers();
    if (!file_system->is_hard()) continue;
    if (!gate_.full() && !file_system->waits_for_servers() && !file_system->masters_are_away()) continue;
    for (const Reply* reply : gate_.waiting_since(before)) {
      if (callers_.fate(reply->caller()) == Fate::kIsBeingKilled) gate_.interrupted(reply->number());
    }
  }
}

// The READ for a page of a mapping goes on, because its failure would raise SIGBUS.
Task<void> CallerWatch::look_for_stopped_transfers() {
  stopped_.clear();
  std::multimap<int, std::pair<RequestId, uint32_t>> transfers;  // by thread: the number, and the opcode
  for (const Reply* reply : gate_.waiting_since(tasks_.clock().now() - kStopSignalsAfter)) {
    const uint32_t opcode = reply->call().opcode;
    const bool is_transfer = opcode == FUSE_READ || opcode == FUSE_WRITE;
    if (is_transfer && reply->caller() != 0 && callers_.state(reply->caller()) == CallerState::kAskedToStop)
      transfers.emplace(reply->caller(), std::pair(reply->number(), opcode));
  }
  // All threads show a signal to their process, but only one handles it: the first, if it can.
  std::map<uint32_t, int> first_threads;
  for (const auto& [thread, transfer] : transfers) {
    const std::string call = co_await system_call_(thread);
    if (transfer.second == FUSE_READ ? !is_reading_by(call) : is_writing_by(call) != true) continue;
    const std::optional<CallerInfo::Identity> who = callers_.identity(thread);
    if (!who || first_threads.try_emplace(who->process, thread).first->second != thread) continue;
    stopped_.insert(thread);
    gate_.interrupted(transfer.first);
  }
}

void CallerWatch::note_exits() {
  constexpr Duration kBetweenCloses = std::chrono::milliseconds(500);
  const TimePoint now = tasks_.clock().now();
  std::erase_if(exits_, [&](const auto& exit) { return now > exit.second.seen + kBetweenCloses; });
  for (const Reply* reply : gate_.doubtful()) {
    if (!reply->may_end() || !callers_.is_ending(reply->caller())) continue;
    Exit& exit = exits_.try_emplace(reply->caller(), Exit{.began = reply->started(), .seen = now}).first->second;
    // If the previous close has ended early, the servers answer. Thousands of such closes may take any time.
    if (reply->started() - exit.began < reply->exit_wait() / 2) exit.began = reply->started();
    exit.seen = now;
  }
}

// A rate limit must cause no error. So the Throttle releases such a call, and its time begins then.
bool CallerWatch::must_be_let_go(const Reply& reply) const {
  if (reply.is_limited()) return false;
  const auto exit = exits_.find(reply.caller());
  if (reply.may_end() && exit != exits_.end() && callers_.is_ending(reply.caller())) {
    const Duration waited = tasks_.clock().now() - exit->second.began;
    return waited >= reply.exit_wait() || callers_.fate(reply.caller()) != Fate::kLives;
  }
  if (!reply.interrupted()) return false;
  const CallerState state = callers_.state(reply.caller());
  if (state != CallerState::kAskedToStop || !reply.can_be_repeated()) return state == CallerState::kKilled;
  if (stopped_.contains(reply.caller()) && reply.time_limited() == Duration::zero()) return true;
  return tasks_.clock().now() - reply.started() - reply.time_limited() >= kStopSignalsAfter;
}

Task<void> CallerWatch::watch() {
  while (!gate_.doubtful().empty()) {
    // Most requests are answered before the first check.
    Result<void> slept = co_await tasks_.sleep_for(kLookAtCallers);
    if (!slept) break;
    note_exits();
    for (Reply* reply : gate_.doubtful()) {
      if (must_be_let_go(*reply)) reply->give_up();
    }
  }
  watching_ = false;
}

}  // namespace cairn
