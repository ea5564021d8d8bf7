// ExclusiveLease manages the exclusive lease of one file for its writer. It requests the lease when something is
// written, and keeps it until it is recalled, or lowered after a pause in writing (FileWriter::may_lower).
//
// Each grant is used: a recall first lets the calls pass that have waited for it (finish_batch()).
//
// Dirty pages of mappings are different. A recall can be answered only after the kernel has written them, so they are
// written during the recall. This needs the page slot, which one mount has at a time. The holder of the exclusive
// lease has it without asking, and other mounts ask the masters (docs/decisions/007-recalls.md).
//
// Event-loop thread only.
#pragma once

#include <cstdint>
#include <optional>

#include "common/runtime/sync.h"
#include "common/runtime/task_group.h"
#include "fs/client/inode.h"
#include "fs/client/write/outcome.h"
#include "fs/client/write/outside_changes.h"
#include "fs/client/write/pending_attributes.h"
#include "fs/client/write/writer_shared.h"

namespace cairn {

class ExclusiveLease {
 public:
  // `changes` gets the attributes that come with a lease, before anything is written under it. `errors` tells this
  // object when the session ends.
  ExclusiveLease(WriterShared& shared, const Inode& inode, const PendingAttributes& pending, OutsideChanges& changes,
                 const WriteErrors& errors, TaskGroup& tasks);

  bool held() const { return leases_.writes(inode_); }
  // Whether the file's content may be changed now.
  bool may_write() const { return held() && (batching_ || !leases_.recalling(inode_)); }
  // Waits until may_write(). At the deadline, fails with kIo or the error of the last request. It can take longer:
  // OutsideChanges::heard() makes requests with their own timeouts.
  Task<Result<void>> take(Deadline until) { return take(until, false); }

  // Whether dirty pages of mappings may be written now.
  bool may_write_pages() const { return may_write() || has_page_slot(); }
  // Waits until may_write_pages(). Also fails if the session has ended since `began`: the pages may then be based on
  // outdated data.
  Task<Result<void>> take_for_pages(Deadline until, WriteErrors::Moment began);
  // Whether this mount has the page slot: its lease is being recalled, but dirty pages may still be written.
  bool has_page_slot() const;

  // The lease is being recalled. Waits for the calls that its grant has found Waiting. If it was first used only a
  // moment ago, and writes follow one another, keeps it for a few more of them. Otherwise, two busy writers would spend
  // their time passing it back and forth.
  Task<void> finish_batch();
  // The recall is about to be answered. The longer that has taken, the longer is the next batch.
  void handed_over();

  // Marks a call that needs the lease, until it has the Sender's lock, too.
  class Waiting {
   public:
    explicit Waiting(ExclusiveLease& lease) : lease_(lease), grants_(lease.grants_) { ++lease_.waiting_; }
    ~Waiting();
    Waiting(const Waiting&) = delete;
    Waiting& operator=(const Waiting&) = delete;

   private:
    ExclusiveLease& lease_;
    const uint64_t grants_;
  };
  bool is_awaited() const { return waiting_ > 0; }
  uint64_t grants() const { return grants_; }  // so far, including void ones

  // Marks a write in progress.
  class Writing {
   public:
    explicit Writing(ExclusiveLease& lease) : lease_(lease) { ++lease_.writing_; }
    ~Writing() {
      --lease_.writing_;
      lease_.written_at_ = lease_.now();
    }
    Writing(const Writing&) = delete;
    Writing& operator=(const Writing&) = delete;

   private:
    ExclusiveLease& lease_;
  };
  bool in_use() const { return writing_ > 0; }

 private:
  // Whether no master waits for the current recall any more: it was answered, or its master no longer leads.
  bool recall_is_over() const { return leases_.going(inode_) && over_ == leases_.newest_recall(inode_); }
  // `beside_recall`: also during a recall for which recall_is_over() is true.
  Task<Result<void>> take(Deadline until, bool beside_recall);
  Task<Result<void>> ask(Deadline until);
  Task<Result<WriteLeaseReply>> ask_masters(bool renew, Deadline until);
  Task<void> ask_for_pages(Deadline until);
  Task<Result<void>> ask_for_page_slot(Deadline until);
  TimePoint now() const { return shared_.world.clock().now(); }

  WriterShared& shared_;
  LeaseKeeper& leases_;
  const Inode& inode_;
  const PendingAttributes& pending_;
  OutsideChanges& changes_;
  const WriteErrors& errors_;
  TaskGroup& tasks_;
  Mutex asking_mutex_;
  uint32_t writing_ = 0;   // number of Writing objects
  uint32_t waiting_ = 0;   // number of Waiting objects
  uint32_t owed_ = 0;      // those of them that are older than the last grant
  uint64_t grants_ = 0;
  TimePoint first_use_{};  // of the last grant
  TimePoint written_at_{};
  bool batching_ = false;                    // finish_batch() is running
  std::optional<TimePoint> handover_began_;  // until handed_over()
  Duration handover_{};                      // the time of the last one

  uint64_t slot_recall_ = 0;             // the recall during which pages may be written
  uint64_t over_ = 0;                    // the recall that no master waits for
  bool asking_for_pages_ = false;        // ask_for_pages() is running
  std::optional<Error> none_for_pages_;  // the error of the last ask_for_pages()
};

}  // namespace cairn
