// FileJudge keeps the history of each file, and judges reads and disks by the promises of docs/recovery.md.
// Each file has at most one chunk.
//
// Each recovery begins a new *era*. After a recovery, a file may show one of several earlier states. The first read
// *settles* which one, and later reads must agree.
//
// One thread. It does not run the simulation.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "master/namespace/machine.h"
#include "tests/sim/mirror/run_record.h"
#include "tests/sim/recovery/disk_contents.h"

namespace cairn::recovery {

using mirror::RunRecord;

struct FileState {
  enum class Cause : uint8_t { kCreate, kWrite, kUnsyncedWrite, kTruncate, kClone, kDelete, kFailure, kRead };

  Cause cause = Cause::kCreate;
  Content content = {};
  ChunkId chunk = {};  // 0: none, or unknown
  int64_t begun_ns = 0, ended_ns = 0;
  int64_t closed_ns = 0;  // a write keeps its chunk open until then
  size_t era = 0;
  bool may_return = false;  // after the latest recovery

  Data data() const { return {chunk, newest_in(content)}; }
};

const char* name_of(FileState::Cause cause);

struct JudgedFile {
  std::string path;
  std::vector<FileState> states = {};
  bool exists = true;
  bool is_settled = true;
  // A change has failed, or the chunk may have been exchanged. Each cell may come from another state.
  bool is_mixed = false;

  // ---- only for FileJudge
  std::vector<std::pair<int64_t, int64_t>> lives = {};  // the times in which it certainly existed
  size_t oldest = 0;                                    // the first state that a recovery can bring back
  size_t cut = SIZE_MAX;                                // the lowest size to which its chunk was cut, except 0
  std::optional<Data> due = {};                         // the file must be readable if the disks have this
  bool needs_late_parts = false;                        // it was lost at the acceptance
  bool was_read = false;                                // in this era
  bool has_tail = false;                                // a recovery has left later data past its end
  bool had_tail = false;                                // a further recovery can undo the change that has removed it
  uint64_t version = 0;                                 // of its chunk's record, at the last read

  const Content& content() const { return states.back().content; }
  bool is_known() const { return is_settled && !is_mixed; }
};

struct RestoredMetadata {
  bool is_rescue = false;
  int64_t as_of_ns = 0;
  int64_t lost_ns = 0;         // when the previous masters ended
  std::set<InodeId> findable;  // `cairn rescue` has asked the disks with their newest data
  DiskSet reported;            // have certainly reported before the recovery finished
};

class FileJudge {
 public:
  FileJudge(RunRecord& record, const DiskContents& disks) : record_(record), disks_(disks) {}

  const std::map<InodeId, JudgedFile>& files() const { return files_; }
  bool is_accepted() const { return is_accepted_; }

  // ---- the users' changes
  void add_state(InodeId inode, FileState state);
  void create(InodeId inode, std::string path, FileState state);
  // For a file in a snapshot.
  void freeze(InodeId inode, std::string path, InodeId source, FileState state);
  // Call it after a clone. If the source may stay unreadable, so may the clone.
  void share_loss(InodeId clone, InodeId source);
  void close(InodeId inode, int64_t now_ns);

  // ---- recoveries
  // Call it when the masters have ended.
  void lose_masters();
  // The files whose newest data is on running chunkservers.
  std::set<InodeId> findable() const;
  // Whether a file's newest data is only on disks that are away, while an older copy or parts exist.
  bool has_only_older_copy() const;
  // `paths`: all files of the restored metadata, except those in snapshots that had been deleted.
  void restore(const RestoredMetadata& restored, const std::map<InodeId, std::string>& paths, int64_t now_ns);
  // Call it after the first reads of all files, before any change.
  void check_rescued(const std::map<InodeId, Content>& read);
  // Whether a disk that returns later could complete a lost coded chunk.
  bool lacks_parts(const Machine& machine) const;
  // The administrator gives up all that the metadata does not show.
  void accept(const Machine& machine);

  // ---- checks
  void check_read(InodeId inode, const Content& content, const FileChunk& chunk, int64_t now_ns);
  // For a cluster that has had time to use all its disks.
  void check_unreadable(InodeId inode);
  // Call it after each look at the disks.
  void check_disks();

 private:
  // The beginning of a file that a rescue must find.
  struct Rescued {
    InodeId inode;
    size_t state = 0, cells = 0;
    size_t uncut_cells = 0;  // those before an earlier truncation
  };
  void choose_states(JudgedFile& file, const RestoredMetadata& restored, bool existed);
  void expect_rescue(InodeId inode, const JudgedFile& file, const RestoredMetadata& restored);
  bool may_show(const JudgedFile& file, const Content& content, size_t cut) const;
  bool has_own_cells(const JudgedFile& file, const Content& content) const;
  bool lacks_parts(const JudgedFile& file, const Machine& machine) const;
  // Whether an earlier era has written to the chunk after this data.
  bool has_lost_writes(Data data) const;
  // Whether the masters of this era have written or recovered the chunk.
  bool was_bumped(ChunkId chunk) const { return disks_.highest_version(chunk) > version_at_loss_; }
  std::string describe(InodeId inode) const;

  RunRecord& record_;
  Gaps& gaps_ = *record_.options().gaps;
  const DiskContents& disks_;
  std::map<InodeId, JudgedFile> files_;
  size_t era_ = 0;
  bool is_accepted_ = false;    // no further recovery follows
  bool has_old_sizes_ = false;  // after an import, or a rescue that has missed a disk
  int64_t era_began_ns_ = 0;
  uint64_t version_at_loss_ = 0;  // the highest one of any chunk when the masters were last lost
  std::set<ChunkId> bumped_;      // in the eras before this one, except the first
  // The newest data of files at the loss of the masters. The disks must keep it until it is given up.
  std::map<InodeId, Data> kept_;
  std::set<InodeId> adopted_;  // their newest data was reported in time
  std::vector<Rescued> rescued_;
};

}  // namespace cairn::recovery
