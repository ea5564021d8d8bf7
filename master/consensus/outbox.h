// Outbox: sends messages to the other masters. A message of libraft's core waits until the term and vote that this
// master had then are on disk. Otherwise it could vote twice in one term after a crash.
//
// Loop thread only. Await stop() before destroying it.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <span>
#include <string>

#include "common/runtime/blocking_pool.h"
#include "common/runtime/task_group.h"
#include "master/consensus/log_store.h"
#include "master/consensus/log_writer.h"
#include "master/consensus/master_folder.h"
#include "master/consensus/peers.h"
#include "master/consensus/raft_message.h"
#include "master/consensus/raft_steps.h"
#include "master/consensus/recent_entries.h"

namespace cairn {

class Outbox {
 public:
  // Sends entries from `recent`, or else reads them from `store` on the thread `files`. `failed`: the log cannot be
  // read. Without `peers`, all messages are dropped.
  Outbox(Clock& clock, MasterIdentity self, Peers* peers, const RaftSteps& steps, const LogWriter& writer,
         const LogStore& store, BlockingPool& files, const RecentEntries& recent,
         std::function<void(const Error&)> failed);

  // Messages that are added after this wait until the writer has written item `number`, which contains the new term or
  // vote.
  void wait_for_vote(uint64_t number) { vote_number_ = number; }
  void add(std::span<const CairnRaftMessage> messages);
  // Sends the messages that no longer wait. Call it when the writer has written something.
  void send_ready();

  // Sends a message immediately. Fills in the sender and the receiver.
  void send(MasterId to, const std::string& address, RaftMessage message);

  Task<void> stop() { return tasks_.stop(); }

 private:
  struct Waiting {
    uint64_t number;  // of the write that it waits for
    CairnRaftMessage core;
    MasterId to;
    std::string address;
  };
  // Entries that were sent to a master, beginning with a large batch.
  struct UnderWay {
    Term term = 0;
    LogIndex after = 0;
    LogIndex last = 0;
    TimePoint until{};  // when they have passed a slow link
  };
  // Returns how many of the first entries may still be on their way. The others count as sent now.
  size_t count_under_way(LogIndex after, MasterId to, std::span<const RaftEntryPtr> entries);
  void send_entries(const CairnRaftMessage& core, MasterId to, const std::string& address,
                    std::span<const RaftEntryPtr> entries);
  Task<void> send_stored_entries(CairnRaftMessage core, MasterId to, std::string address);

  const MasterIdentity self_;
  Peers* const peers_;
  const RaftSteps& steps_;
  const LogWriter& writer_;
  const LogStore& store_;
  BlockingPool& files_;
  const RecentEntries& recent_;
  const std::function<void(const Error&)> failed_;
  uint64_t vote_number_ = 0;
  std::deque<Waiting> waiting_;
  std::map<MasterId, UnderWay> under_way_;
  TaskGroup tasks_;
};

}  // namespace cairn
