#include "master/consensus/entry_batcher.h"

#include "master/consensus/raft_core.h"

namespace cairn {

namespace {
constexpr size_t kEntriesInFlight = 4;  // beyond that, commands wait and share an entry
// If nothing is in flight, an entry with so many commands does not wait for the other requests of this pass of the
// loop. The disk writes it while the loop reads those requests, and its replies are sent while they are applied.
constexpr size_t kCommandsAtOnce = 8;
}  // namespace

Future<Committed> EntryBatcher::add(Proposal proposal) {
  if (commands_.size() + proposal.bytes.size() + kLogEntryCommandOverheadBytes > kMaxEntryBytes) submit();
  commands_.add(proposal.bytes);
  decoded_.push_back(std::move(proposal.decoded));
  waiters_.emplace_back(executor_);
  Future<Committed> future = waiters_.back().future();
  if (commands_.count() >= kCommandsAtOnce && callbacks_.in_flight() == 0) {
    flush();
  } else {
    schedule_flush();
  }
  return future;
}

// Submits the entry after the rest of this pass of the loop, so that requests that arrived together share it.
void EntryBatcher::schedule_flush() {
  if (std::exchange(flush_scheduled_, true)) return;
  executor_.post([this, alive = std::weak_ptr(alive_)] {
    if (alive.expired()) return;
    flush_scheduled_ = false;
    flush();
  });
}

void EntryBatcher::flush() {
  if (commands_.count() > 0 && callbacks_.in_flight() < kEntriesInFlight) submit();
}

void EntryBatcher::submit() {
  if (stopped_) return;
  auto entry = std::make_shared<RaftEntry>();
  entry->type = CAIRN_RAFT_COMMAND;
  entry->payload = commands_.finish(callbacks_.stamp());
  entry->decoded = std::exchange(decoded_, {});
  callbacks_.submit(std::move(entry), std::exchange(waiters_, {}));
}

void EntryBatcher::refuse(const Error& error) {
  commands_.finish({});
  decoded_.clear();
  for (Promise<Committed>& waiter : std::exchange(waiters_, {}))
    waiter.set(error);
}

}  // namespace cairn
