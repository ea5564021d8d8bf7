// Requests of mounts that contain lists, at their maximum length: the masters' log would refuse a longer one at every
// attempt.
#include <gtest/gtest.h>
#include <string>
#include <utility>
#include <vector>

#include "common/locks/inode_locks.h"
#include "common/proto/codec.h"
#include "fs/client/write/file_writer.h"
#include "master/consensus/engine.h"
#include "master/core/command_codec.h"

namespace cairn {
namespace {

constexpr uint64_t kAny = UINT64_MAX / 2;  // takes many bytes in a variable-length encoding

std::vector<MetaOp> longest_operations() {
  const InodeId inode{kAny};
  const std::string name(255, 'n');
  const CommitOp::Chunk chunk{.index = kMaxFileSizeBytes / kChunkSizeBytes - 1,
                              .chunk = ChunkId{kAny},
                              .version = kAny,
                              .allocated_bytes = kChunkSizeBytes,
                              .trimmed = true,
                              .length = kChunkSizeBytes,
                              .seal = true,
                              .sequence = kAny};
  const FileLock lock{.session = SessionId{kAny}, .owner = kAny, .start = kAny, .end = kAny, .pid = UINT32_MAX};
  return {
      CommitOp{.inode = inode,
               .size_at_least = kMaxFileSizeBytes,
               .mtime = INT64_MAX,
               .chunks = std::vector<CommitOp::Chunk>(kCommitChunksMax, chunk),
               .reservations = std::vector<CommitOp::Reservation>(kReservationsMax, {kAny, kAny, true}),
               .overwritten = std::vector<CommitOp::Overwritten>(kCommitChunksMax, {ChunkId{kAny}, kAny, kAny})},
      CreateOp{.parent = inode, .name = name, .type = FileType::kSymlink, .symlink_target = std::string(4095, 't')},
      SetXattrOp{.inode = inode, .name = name, .value = std::string(kMaxXattrValueBytes, 'v')},
      ReplaceLocksOp{.inode = inode, .locks = std::vector<FileLock>(kInodeLocksMax, lock)},
      ReleaseLocksOp{.inode = inode, .owners = std::vector<uint64_t>(kInodeLocksMax, kAny)},
      SetAccessTimesOp{.items = std::vector<SetAccessTimesOp::Item>(kAccessTimesMax, {inode, INT64_MAX})},
  };
}

TEST(LongestLists, EachOperationOfAMountFitsTheMastersLog) {
  for (MetaOp& op : longest_operations()) {
    size_t kind = op.index();
    MutateRequest request{.session = SessionId{kAny}, .sequence = kAny, .first_unacknowledged = kAny, .now = INT64_MAX};
    request.op = std::move(op);
    EXPECT_LE(encode(request).size(), kMaxMessageBytes) << "operation " << kind;
    EXPECT_LE(encode_command(Command(std::move(request))).size(), kMaxCommandBytes) << "operation " << kind;
  }
}

}  // namespace
}  // namespace cairn
