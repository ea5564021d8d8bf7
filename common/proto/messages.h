// All messages as plain C++ types, with their limits. The schemas in this directory define and describe the types:
// `struct LinkOp` in meta.capnp is cairn::LinkOp, and its field `newParent` is the member `new_parent`. codec.h encodes
// and decodes them. This header must not depend on Cap'n Proto or Asio, because the masters' state machine uses it.
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "common/base/export_rule.h"
#include "common/base/ids.h"
#include "common/base/rate_limit.h"
#include "common/base/result.h"
#include "common/base/revoked_name.h"
#include "common/base/units.h"
#include "common/base/wait.h"
#include "common/proto/goal.h"

// Generated; needs the headers above.
#include "common/proto/message_structs.h"

namespace cairn {

// ---------------------------------------------------------------- files (meta.capnp)

// Nanoseconds since 1970, negative before that.
using FileTime = int64_t;

// The master seals a file's chunks when no session has held its exclusive lease for kIdleChunkSealMs
// (master/chunks/writing/idle_chunks.cc). A writer that returns after kWriterKeepsChunksMs without the lease must
// therefore request the chunks again.
inline constexpr uint32_t kWriterKeepsChunksMs = 30'000;
inline constexpr uint32_t kIdleChunkSealMs = 60'000;

inline constexpr uint64_t kLockRangeEnd = INT64_MAX;  // the end of the file, wherever it is
// Above this number of holders an UnlinkOp or RenameOp has a shorter form.
inline constexpr size_t kHoldersListedMax = 30'000;
inline constexpr uint64_t kCloneChunksMax = 4096;    // per CloneRangeOp: 256 GiB
inline constexpr size_t kAccessTimesMax = 1024;      // per SetAccessTimesOp
inline constexpr uint32_t kInodesGrantedMax = 4096;  // per GrantInodesOp
inline constexpr size_t kJournalEntriesMax = 1024;   // per JournalOp
// Per GetLayoutReply. A reply with fewer contains all chunks of the range.
inline constexpr uint32_t kLayoutChunksMax = 1024;

// ---------------------------------------------------------------- chunks (chunk.capnp)

inline constexpr size_t kWriteRangesMax = 1024;  // per ChunkWriteManyRequest
inline constexpr size_t kWrittenFilesMax = 256;  // per WriteFilesRequest
inline constexpr size_t kRelativesMax = 256;     // the leader may read the record of each, for every copy
inline constexpr size_t kComparedMax = 8;        // relatives; the source loads the extents of each, for every copy
// Chunks up to this size are copied whole: they are rarely in the value log, and asking would slow their repair.
inline constexpr uint32_t kCopiedWholeBytes = 64 * kKiB;

// Leaders store metadata dumps on the chunkservers, as files with inode numbers from here on. Newer dumps have higher
// numbers. Other inodes never reach this range.
inline constexpr uint64_t kKeptDumpInodeBase = 1ULL << 63;
constexpr bool is_kept_dump(InodeId inode) {
  return inode.value >= kKeptDumpInodeBase;
}

// ---------------------------------------------------------------- trash, snapshots and quotas (trees.capnp)

inline constexpr uint64_t kScheduleEveryMinMs = 1000;
inline constexpr size_t kKeepRulesMax = 16;
inline constexpr uint64_t kTreeTimeMaxMs = 100ULL * 366 * 24 * 3600 * 1000;  // of all durations in that schema
inline constexpr size_t kPurgedAtOnceMax = 1024;                             // per PurgeTrashOp
inline constexpr size_t kRatesAskedMax = 256;                                // per RatesRequest
inline constexpr size_t kCarriedAtOnceMax = 256;                             // per MirrorOp
inline constexpr size_t kParentsAskedMax = 256;                              // per SnapshotChangesRequest
inline constexpr uint32_t kUnknownUser = UINT32_MAX;
inline constexpr Amount kNoLimit{.bytes = UINT64_MAX / 2, .files = UINT64_MAX / 2};

}  // namespace cairn
