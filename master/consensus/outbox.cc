#include "master/consensus/outbox.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "common/base/units.h"
#include "common/runtime/shortage.h"

namespace cairn {

namespace {
constexpr uint64_t kPieceBytes = 128 * kKiB;  // of entries in one message: a tenth of a second on a slow link
constexpr uint64_t kStoredBatchBytes = 512 * kKiB;
constexpr uint64_t kLargeBatchBytes = 64 * kKiB;
constexpr Duration kSlowLinkPerByte = std::chrono::microseconds(1);
constexpr Duration kUnderWayMax = std::chrono::seconds(1);  // delays entries that were really lost
}  // namespace

Outbox::Outbox(Clock& clock, MasterIdentity self, Peers* peers, const RaftSteps& steps, const LogWriter& writer,
               const LogStore& store, BlockingPool& files, const RecentEntries& recent,
               std::function<void(const Error&)> failed)
    : self_(std::move(self)),
      peers_(peers),
      steps_(steps),
      writer_(writer),
      store_(store),
      files_(files),
      recent_(recent),
      failed_(std::move(failed)),
      tasks_(files.executor(), clock) {}

void Outbox::add(std::span<const CairnRaftMessage> messages) {
  if (peers_ == nullptr) return;
  for (const CairnRaftMessage& core : messages) {
    waiting_.push_back({vote_number_, core, MasterId(core.peer), core.peer_address});
    waiting_.back().core.peer_address = nullptr;
  }
  send_ready();
}

void Outbox::send_ready() {
  while (!waiting_.empty() && waiting_.front().number <= writer_.durable_number()) {
    Waiting ready = std::move(waiting_.front());
    waiting_.pop_front();
    const CairnRaftMessage& core = ready.core;
    if (core.type == CAIRN_RAFT_MESSAGE_APPEND_ENTRIES && core.n_entries > 0) {
      std::optional<std::vector<RaftEntryPtr>> entries = recent_.find(core.index + 1, core.n_entries);
      if (entries) {
        send_entries(core, ready.to, ready.address, *entries);
      } else {
        tasks_.spawn(send_stored_entries(core, ready.to, std::move(ready.address)));
      }
      continue;
    }
    RaftMessage message{.core = core};
    // Add the oldest entry that this master can send: the receiver may not need the checkpoint.
    if (core.type == CAIRN_RAFT_MESSAGE_INSTALL_SNAPSHOT) message.core.commit = steps_.first_index();
    send(ready.to, ready.address, std::move(message));
  }
}

void Outbox::send(MasterId to, const std::string& address, RaftMessage message) {
  if (peers_ == nullptr) return;
  message.cluster = self_.cluster;
  message.from = self_.master;
  message.from_address = self_.address;
  message.to = to;
  peers_->send(to, address, encode_raft_message(message));
}

// Until a follower answers, libraft repeats its entries with each heartbeat. On a slow link, these copies would queue
// up faster than they leave.
size_t Outbox::count_under_way(LogIndex after, MasterId to, std::span<const RaftEntryPtr> entries) {
  const TimePoint now = tasks_.clock().now();
  UnderWay& sent = under_way_[to];
  const bool continues = sent.term == steps_.term() && now < sent.until && sent.after <= after && after <= sent.last;
  if (!continues) sent = {.term = steps_.term(), .after = after, .last = after, .until = now};
  const size_t count = std::min<size_t>(sent.last - after, entries.size());
  uint64_t bytes = 0;
  for (const RaftEntryPtr& entry : entries.subspan(count))
    bytes += entry->payload.size();
  if (continues || bytes >= kLargeBatchBytes) {
    sent.last += entries.size() - count;
    sent.until = std::min(sent.until + kSlowLinkPerByte * static_cast<int64_t>(bytes), now + kUnderWayMax);
  }
  return count;
}

// Sends entries in messages of limited size. A change of the group always begins a message: otherwise libraft gives it
// a wrong index (design.md 3.5, M2).
void Outbox::send_entries(const CairnRaftMessage& core, MasterId to, const std::string& address,
                          std::span<const RaftEntryPtr> entries) {
  RaftMessage message;
  message.core = core;
  if (const size_t skipped = count_under_way(core.index, to, entries); skipped > 0) {
    message.core.index += skipped;
    message.core.log_term = entries[skipped - 1]->term;
    entries = entries.subspan(skipped);  // if none are left, the message is a heartbeat
  }
  uint64_t bytes = 0;
  for (const RaftEntryPtr& entry : entries) {
    bool full = bytes + entry->payload.size() > kPieceBytes || entry->type == CAIRN_RAFT_CHANGE;
    if (full && !message.entries.empty()) {
      LogIndex next = message.core.index + message.entries.size();
      uint64_t next_term = message.entries.back().term;
      send(to, address, std::move(message));
      message = {.core = core};
      message.core.index = next;
      message.core.log_term = next_term;
      bytes = 0;
    }
    message.entries.push_back({entry->term, entry->type, entry->payload});
    bytes += entry->payload.size();
  }
  send(to, address, std::move(message));
}

Task<void> Outbox::send_stored_entries(CairnRaftMessage core, MasterId to, std::string address) {
  const Term sent_in = steps_.term();
  Result<std::vector<StoredEntry>> stored =
      co_await files_.run([&store = store_, from = core.index + 1]() { return store.read(from, kStoredBatchBytes); });
  // After a change of leader, these may be entries of a later term, which the old message must not contain.
  if (steps_.stopped() || !steps_.leading() || steps_.term() != sent_in) co_return;
  if (!stored) {
    // After a purge or a shortage, the follower will report what it lacks.
    if (!is_shortage(stored) && !stored.failed_with(ErrorCode::kNotFound) && !stored.failed_with(ErrorCode::kCancelled))
      failed_(stored.error());
    co_return;
  }
  std::vector<RaftEntryPtr> entries;
  for (StoredEntry& entry : *stored) {
    if (entries.size() == core.n_entries) break;
    entries.push_back(std::make_shared<RaftEntry>(
        RaftEntry{.index = entry.index, .term = entry.term, .type = entry.type, .payload = std::move(entry.payload)}));
  }
  send_entries(core, to, address, entries);
}

}  // namespace cairn
