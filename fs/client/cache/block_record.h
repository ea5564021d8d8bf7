// The record of one block in a segment of the cache: its key, its length, a checksum per 4 KiB, and its data. Each
// checksum also covers the key, the length and its own position (docs/internals/formats.md). Thread-safe.
#pragma once

#include <cstdint>
#include <string>

#include "common/base/buffer.h"
#include "common/runtime/disk.h"
#include "fs/client/cache/block_key.h"

namespace cairn {

// Everything before the data.
std::string record_head(const BlockKey& key, const Buffer& data);

// Reads [offset, offset + size) of the block from the record that begins at `at`. kNotFound: the record is for another
// key, or too short. kCorrupt: it is damaged. Blocking.
Result<Buffer> read_record(File& file, uint64_t at, const BlockKey& key, uint32_t offset, uint32_t size);

}  // namespace cairn
