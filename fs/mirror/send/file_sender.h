// FileSender sends the blocks in which a file of the target differs from one of the base, or all its blocks.
//
// It never decides by times. Chunks with the same id are equal, and so are blocks that two chunks share on a disk. It
// reads the other blocks of both files, and compares them. So a loss of sharing costs local reads, but no traffic.
//
// Event-loop thread only. Sends one file.
#pragma once

#include <bitset>
#include <cstdint>
#include <deque>
#include <optional>
#include <vector>

#include "common/runtime/future.h"
#include "fs/mirror/send/round_output.h"

namespace cairn::mirror {

class FileSender {
 public:
  // `older`: no value if the receiver's file is empty.
  FileSender(Site& site, RoundOutput& output, std::optional<Attributes> older, Attributes newer);

  Task<Result<void>> run();
  // The large chunks of which only a part has changed. Each of them costs both sites a new chunk.
  uint64_t rewritten_chunks() const { return rewritten_chunks_; }

 private:
  using Blocks = std::bitset<kChunkSizeBytes / kBlockSizeBytes>;
  // One of the two files, and its chunks from `listed_to` backwards.
  struct Version {
    Attributes attributes;
    FileSystem::HandleId handle = 0;
    std::deque<ChunkLocation> chunks = {};
    uint64_t listed_to = 0;
  };
  // A range of at most kDataBytesMax, or a hole, whose records are being made.
  struct Piece {
    uint64_t bytes = 0, end = 0;
    Future<std::vector<Record>> records;
  };

  Task<Result<void>> open(Version* version);
  Task<Result<void>> send_chunks();
  // The index of the version's next chunk; UINT64_MAX: it has no more.
  Task<Result<uint64_t>> next_index(Version* version);
  Task<Result<void>> send_chunk(uint64_t index, std::optional<ChunkLocation> older, std::optional<ChunkLocation> newer);
  Task<Result<Blocks>> blocks_with_data(const Version* version, uint64_t index);
  enum class Action : uint8_t { kNothing, kSend, kCompare, kPunch };
  Task<Result<void>> add_piece(Action action, uint64_t offset, uint64_t end);
  Task<void> read_piece(Action action, uint64_t offset, uint32_t size, Promise<std::vector<Record>> done);
  Task<Result<void>> send_oldest_piece();

  FileSystem& fs_;
  RoundOutput& output_;
  Version older_;  // without an inode if there is none
  Version newer_;
  bool older_is_readable_ = true;  // in the present chunk
  std::deque<Piece> pieces_;
  uint64_t piece_bytes_ = 0;
  uint64_t rewritten_chunks_ = 0;
  TaskGroup reads_;
};

}  // namespace cairn::mirror
