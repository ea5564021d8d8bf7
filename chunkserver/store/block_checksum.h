// Computes checksums of blocks with and without trailing zeros. A chunk's last block is stored as a whole block, padded
// with zeros, with the checksum of all 4096 bytes. It is sent without the padding, with the checksum of the remaining
// bytes. CRC32C is linear, so each checksum follows from the other without reading the data again. Errors therefore
// remain detectable all the way from the writer to the reader.
//
// Pure; thread-safe.
#pragma once

#include <cstdint>

namespace cairn {

// The checksum of `bytes + zeros` from that of `bytes`. `zeros` is below 2^16.
uint32_t checksum_with_zeros(uint32_t checksum, uint32_t zeros);
// The checksum of `bytes` from that of `bytes + zeros`.
uint32_t checksum_without_zeros(uint32_t checksum, uint32_t zeros);
uint32_t zero_block_checksum();

}  // namespace cairn
