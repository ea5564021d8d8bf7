// Journal reports this mount's changes under exclusive leases (Lease::exclusive) to the masters: in order, and many in
// one message, which becomes one entry in the masters' log. It gathers changes for up to kJournalGather, unless a
// caller waits for them.
//
// A change is answered as soon as it is in the journal. When its position is acknowledged, it is on the masters' disks,
// and so are all changes before it. So a mount that dies loses only its last changes, never one from the middle.
//
// Event-loop thread only. Before destroying it, close the MasterLink and await stop().
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <span>
#include <utility>
#include <vector>

#include "common/base/metrics.h"
#include "common/base/units.h"
#include "common/namespace/inode_numbers.h"
#include "common/proto/messages.h"
#include "common/runtime/sync.h"
#include "common/runtime/task_group.h"
#include "fs/client/inodes.h"
#include "fs/client/jobs.h"
#include "fs/client/master/master_link.h"

namespace cairn {

// Limits for what can be lost with the mount's machine. At each of them, the next change waits.
inline constexpr size_t kJournalWaitingMax = 4096;
inline constexpr size_t kJournalBytesMax = 16 * kMiB;
inline constexpr Duration kJournalAgeMax = std::chrono::seconds(1);

// How long a change may wait for others, so that they share a message.
inline constexpr Duration kJournalGather = std::chrono::milliseconds(20);
inline constexpr size_t kMessageEntriesMax = 512;

class Journal final : public OwnChanges {
 public:
  Journal(World& world, MasterLink& master, Inodes& inodes);
  Journal(const Journal&) = delete;
  Journal& operator=(const Journal&) = delete;

  // Called when the masters have refused a change that this mount had already answered: because of a bug, or an
  // administrator's repair.
  using Refused = std::function<void(const MetaOp&, const std::vector<InodeId>& touched)>;
  void on_refused(Refused refused) { refused_ = std::move(refused); }
  // Called for answered changes that the masters have refused, or that have ended with the session. The oldest is
  // first.
  struct Lost {
    const MetaOp* op = nullptr;
    InodeId inode;  // that it has created, named or changed
    JobId job = kNoJob;
  };
  void on_lost(std::function<void(std::span<const Lost>)> callback) { lost_ = std::move(callback); }
  // Takes over the changes and the inode numbers of the previous process. Add none until these are reported.
  void restore(Jobs& jobs);
  void add_numbers(InodeId first, uint32_t count);
  // Call when the session is open. Begins to send, and requests inode numbers. Further calls do nothing.
  void start();
  Task<void> stop();

  // Whether this mount may make changes without asking: the masters accept a journal, and the session is valid.
  bool usable() const { return kept_by_masters_ && master_.takes_journals() && !master_.suspended(); }
  // A number for a new inode. 0: none is left, and more have been requested.
  InodeId take_number();
  // Waits while one of the limits above is reached. kIo at the deadline.
  Task<Result<void>> wait_for_room(Deadline deadline);

  // Adds a change of the inodes `touched`, whose cached attributes must already include it. The first one is its
  // object. Returns its position.
  uint64_t add(MetaOp op, FileTime at, const std::vector<InodeId>& touched, RequestId request = 0, JobId job = kNoJob);
  // Adds a commit of written data, and waits for its result. The reply has the file's attributes as this mount then
  // knows them. `urgent`: a program or another mount waits for it. kIo at the deadline: the commit may still be
  // applied.
  Task<Result<MutationReply>> commit(CommitOp op, bool urgent, Deadline deadline);

  // Wait until everything up to a position, or up to the last change of an inode (0: everything), is on the masters'
  // disks. kIo at the deadline; kSessionEnded if it was lost with the session.
  Task<Result<void>> wait_for(uint64_t place, Deadline deadline);
  Task<Result<void>> wait_told(InodeId inode, Deadline deadline) override;
  bool untold(InodeId inode) const override;
  bool empty() const { return entries_.empty(); }
  size_t size() const { return entries_.size(); }
  // A caller waits for changes that were added by others: sends them without gathering more.
  void hurry() { hurry(last_); }

  // The session has ended: changes without an acknowledgement are lost.
  void lost();

 private:
  struct Outcome {  // of a change for which commit() waits
    bool known = false;
    Result<void> result;
  };
  struct Entry {
    JournalEntry entry;
    std::vector<InodeId> touched;
    JobId job = kNoJob;
    size_t bytes = 0;
    TimePoint added{};
    std::shared_ptr<Outcome> outcome;  // shared with commit(); null for other changes
    Record record = {};
    bool inherited = false;  // from the previous process
  };

  uint64_t append(Entry entry);
  void keep(Entry& entry);
  void keep_numbers();
  void hurry(uint64_t place);
  bool message_is_full() const;
  Task<void> send_forever();
  Task<void> gather();
  JournalOp next_message() const;
  void answered(size_t count, const Result<MutationReply>& reply);
  void refuse(std::span<Entry> entries, const Error& error);
  void tell_lost(std::span<const Entry> entries);
  void ask_for_numbers();
  Task<void> get_numbers();

  World& world_;
  MasterLink& master_;
  Inodes& inodes_;
  Refused refused_;
  std::function<void(std::span<const Lost>)> lost_;
  bool kept_by_masters_ = false;  // the masters' record of the session says that it has a journal
  std::deque<Entry> entries_;     // those after `acknowledged_`, the oldest first
  size_t bytes_ = 0;              // in all entries
  size_t entries_at_once_ = kMessageEntriesMax;
  uint64_t acknowledged_ = 0;
  uint64_t last_ = 0;
  uint64_t hurried_ = 0;  // a caller waits for the changes up to here
  uint64_t losses_ = 0;   // number of sessions that have ended
  uint64_t kept_ = 0;     // the last position that was acknowledged before that
  InodeNumbers numbers_;
  Record numbers_record_;
  bool asking_for_numbers_ = false;
  bool started_ = false;
  ChangeTag unanswered_;  // the message that the previous process had sent; sequence 0: none
  Condition news_;
  Condition send_now_;  // there are entries to send, or a reason to send them earlier
  Counter& changes_;
  Counter& messages_;
  Counter& differ_;
  TaskGroup tasks_;
};

}  // namespace cairn
