// The record of one block in a segment of the cache: its key, its length, a checksum per page of 4 KiB, and the pages
// that are not all zeros. Each checksum also covers the key, the length, the list of stored pages and its own position
// (docs/internals/formats.md). Blocking; thread-safe.
#pragma once

#include <cstdint>

#include "common/base/buffer.h"
#include "common/runtime/disk.h"
#include "fs/client/cache/block_key.h"

namespace cairn {

// Returns the size of the record.
Result<uint64_t> write_record(File& file, uint64_t at, const BlockKey& key, const Buffer& data);

// Reads [offset, offset + size) of the block from the record that begins at `at`. kNotFound: the record is for another
// key, or too short. kCorrupt: it is damaged.
Result<Buffer> read_record(File& file, uint64_t at, const BlockKey& key, uint32_t offset, uint32_t size);

}  // namespace cairn
