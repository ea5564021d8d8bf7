// The contents of files and replicas in `cairn_sim --recovery`. They consist of cells, and each cell names the write
// that has filled it. So any copy or part shows which writes it has.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/ids.h"

namespace cairn::recovery {

inline constexpr size_t kCellBytes = 1024;

// The number of a write. Later writes have higher numbers. 0: zeros.
using Stamp = uint32_t;
inline constexpr Stamp kNoCell = UINT32_MAX;  // bytes that no write has made
using Content = std::vector<Stamp>;           // one per cell

// Identifies the data of a file on the disks.
struct Data {
  ChunkId chunk;     // 0: none
  Stamp newest = 0;  // of the cells that the file shows
};

// The cells from `first` up to `end`.
std::string bytes_of(const Content& content, size_t first, size_t end);
// `is_whole`: the bytes begin with the first cell of a chunk, so each cell must be at its place. Not so in a part.
Content content_of(std::string_view bytes, bool is_whole);
Stamp newest_in(const Content& content);
// For example "7*3 0 9*2".
std::string text_of(const Content& content);

}  // namespace cairn::recovery
