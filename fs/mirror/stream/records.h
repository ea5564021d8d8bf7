// The records of a mirror's streams. docs/internals/formats.md describes their bytes, which never change: all later
// releases must read a stored stream. Plain values.
//
// A round is Begin, all Leaves, one Select for each changed inode, and End. A Select or a Create opens an inode, and
// the next Close ends it. The *base* is the state from which the round begins. Old inodes are named by their paths in
// the base, so no record can name anything outside the tree.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <variant>
#include <vector>

#include "common/base/buffer.h"
#include "common/base/result.h"
#include "common/proto/messages.h"
#include "common/runtime/task.h"

namespace cairn::mirror {

inline constexpr size_t kDataBytesMax = kMiB;                   // of one Data
inline constexpr uint64_t kCopiedBytesMax = uint64_t{1} << 46;  // of the file that a Create copies
inline constexpr size_t kPathNamesMax = 1024;                   // of one Path or Names
inline constexpr size_t kOfferedStatesMax = 1000;               // of one Request

struct FileAttributes {
  uint32_t mode = 0, uid = 0, gid = 0;
  uint64_t size = 0;  // of a directory: its entries
  FileTime atime = 0, mtime = 0;
  std::map<std::string, std::string> xattrs;  // with the ACLs
  bool operator==(const FileAttributes&) const = default;
};

// ---------------------------------------------------------------- a round

// `position` here and below: where a sender can resume the round; see kRoundOrderBytes.
struct Begin {
  StateId base;  // none: the empty directory
  StateId target;
  std::string name;    // of the target's snapshot
  std::string source;  // MirrorInfoReply::name; empty in a stored stream
  uint64_t age_ms = 0;
  bool is_final = false;
  int64_t repaired_at = 0;  // MirrorPin::repaired_at
  std::string resent;       // MirrorRound::resent
  std::string position;
  std::string base_name;  // of the base's snapshot at the sender, for messages
};
// Changes the *current path* in the base: keeps its first names, and adds others.
struct Path {
  uint64_t kept = 0;
  std::vector<std::string> names;
};
// The entry at the current path no longer exists. `stays`: its file gets or keeps another name.
struct Leave {
  bool stays = false;
};
// Opens the inode at the current path. `empties`: all its data follows.
struct Select {
  FileType type = FileType::kDirectory;
  bool empties = false;
};
// Gives the inode at the current path a name in the open directory.
struct Attach {
  std::string name;
};
// Creates an inode in the open directory, and opens it.
struct Create {
  std::string name;
  FileType type = FileType::kRegular;
  uint32_t rdev = 0;
  std::string target;     // of a symbolic link
  uint64_t link_key = 0;  // not 0: Links may follow
  bool copies = false;    // it begins as a copy of the file at the current path
};
// Gives a file that this round has created another name, in the open directory.
struct Link {
  std::string name;
  uint64_t link_key = 0;
};
struct Data {
  uint64_t offset = 0;
  Buffer bytes;
};
struct Hole {
  uint64_t offset = 0, length = 0;
};
struct Close {
  FileAttributes attributes;
};
// Everything before it must become durable.
struct Checkpoint {
  std::string position;
};
struct End {
  std::string position;
  FileAttributes top;
};

// ---------------------------------------------------------------- between `pull` and `serve`

// The only record of a stream from `pull`. The answer is a round, which Checks may precede, or Idle, or a Refusal.
struct Request {
  std::string mirror;  // MirrorInfoReply::name
  StateId base;
  std::vector<StateId> states;  // others that it has, oldest first
  StateId target;               // of its unfinished round
  std::string position;         // in that round
  std::string resend;           // as MirrorRound::resent
  bool wants_round = true;      // false: it only confirms its base
  bool wants_new_state = false;
  uint64_t every_ms = 0, pace_ms = 0;
  uint64_t bytes_per_second = 0;           // 0: no limit
  uint64_t verified_bytes_per_second = 0;  // 0: no Checks
  std::string cursor;                      // MirrorCheck::cursor
  MirrorReport report;
};
// Describes the inode at the current path, with the data in [offset, end).
struct Check {
  FileType type = FileType::kRegular;
  uint64_t size = 0, offset = 0, end = 0;
  std::string attributes_hash, data_hash;
};
// Follows the last Check. An empty cursor: they have reached the end of the tree.
struct Checked {
  std::string cursor;
  std::string obstacle;  // not empty: why the source cannot read the next file; `cursor` then has no meaning
  std::string again;     // a cursor from which the next answer begins like this one, and reads at least as much
};
// The source has no newer state.
struct Idle {
  bool is_final = false;  // it is still demoted, and the mirror has its final state
};
struct Refusal {
  enum class Reason : uint8_t { kFailure = 0, kNoBase = 1, kNoTarget = 2 };  // the source lacks that state
  Reason reason = Reason::kFailure;
  std::string message;
  StateId common;  // kNoBase: the newest of Request::states that the source has; else see explain_divergence()
};
// Like Request, the only record of its stream. The answer is all Settings and Idle; only Idle, if the source has the
// same ones or lacks the state; or a Refusal.
struct SettingsRequest {
  StateId state;     // for the paths
  std::string hash;  // of the mirror's settings
};
struct Settings {
  DirectorySettings own;
};

// A site's role. It is the only record of a question to `serve`, and of the answer.
struct Standing {
  enum class Changed : uint8_t { kUnknown = 0, kNo = 1, kYes = 2 };
  struct Pin {
    std::string mirror;
    bool is_of_former_source = false;
    bool was_recovered = false;  // or repaired, since the pin was made
    std::vector<StateId> states;
    bool has_later_state = false;  // than all that this site has received
  };
  std::string name;         // MirrorInfoReply::name
  std::string place, host;  // for messages: the directory as an argument of commands on that host
  bool is_writable = false;
  std::string source;  // MirrorRecord::source
  std::vector<Pin> pins;
  std::vector<StateId> states;          // in a question: its newest ones, oldest first
  StateId common;                       // in an answer: the newest state of the question that this site has
  bool warns = false;                   // in a question: store a warning if both are writable
  Changed changed = Changed::kUnknown;  // since `common`; only with `warns`, and in its answer
  bool has_received = false;            // it is or was a mirror
  bool is_empty = false;                // only in an answer
};

// ---------------------------------------------------------------- a resync
//
// After Resync and Begin, the source describes the entries of the top with Names, Create, Link, Hashes and Close. An
// Ask ends a *batch* of these records, and the mirror replies with Wants. The wanted Data and a Checkpoint follow
// later, and complete the oldest batch.

// A changed run of 1 MiB costs at most a quarter more, and the hashes cost 0.02 % of the data.
inline constexpr uint32_t kHashedRangeBytesMax = 256 * kKiB;
inline constexpr size_t kRangeHashBytes = 32;
inline constexpr uint64_t kBatchWeight = 2048;  // see weight_of(); the source then ends the batch as soon as it can
inline constexpr uint64_t kBatchWeightMax = 12'000;  // with one more chunk in which every other block is a hole
inline constexpr size_t kOpenBatchesMax = 2;
// The mirror never waits for the source to read, because all outstanding Wants fit into the smallest pipe.
static_assert(kOpenBatchesMax * (kBatchWeightMax / 8 + 64) <= 4096);

// Precedes a Request without a base, and the Begin that answers it.
struct Resync {
  uint64_t read_bytes_per_second = 0;  // 0: no limit
  // Only from the mirror, so that a wrong source can refuse before it takes a snapshot:
  std::string place = {};     // as in Standing
  std::string source = {};    // the name of the expected source; empty: unknown
  bool is_confirmed = false;  // the administrator has named that source, or the resync has begun with it
};
// Entries of the open directory. It has no others than those up to the last Names.
struct Names {
  std::vector<std::string> names;
  bool are_last = false;
};
struct HashedRange {
  uint64_t offset = 0;
  uint32_t length = 0;
  std::string hash;  // SHA-256
};
// Describes [offset, end) of the open file. The ranges lie in the chunk that begins at `offset`; the rest is holes.
struct Hashes {
  uint64_t offset = 0, end = 0;
  std::vector<HashedRange> ranges;  // ascending
};
struct Ask {};
// The only record of its stream. It has a bit for each range of the batch, without the zero bytes at the end.
struct Wants {
  std::string bits;
  void add(size_t index);
  bool has(size_t index) const;
};

// A record's type in a stream is its position here, so only append.
using Record =
    std::variant<Begin, Path, Leave, Select, Attach, Create, Link, Data, Hole, Close, Checkpoint, End, Request, Check,
                 Checked, Idle, Refusal, Standing, SettingsRequest, Settings, Resync, Names, Hashes, Ask, Wants>;

// Whether it is the last record of its stream.
bool ends_stream(const Record& record);
// A measure of the memory that the mirror needs for a record of a file, until its batch is complete.
uint64_t weight_of(const Record& record);
void append_record(std::string& frame, const Record& record);
// Removes the first record from the frame. kCorrupt if there is none.
Result<Record> take_record(Buffer& frame);
std::string encode(const FileAttributes& attributes);

class RecordSink {
 public:
  virtual ~RecordSink() = default;
  virtual Task<Result<void>> put(Record record) = 0;
};

}  // namespace cairn::mirror
