#include "chunkserver/store/log/compressed_format.h"

#include <algorithm>
#include <cstring>
#include <memory>
#include <zstd.h>

#include "common/base/bytes.h"
#include "common/base/check.h"
#include "common/base/crc32c.h"

namespace cairn {
namespace {

constexpr uint8_t kUnitTableFormat = 1;
constexpr uint64_t kUnitTableFixedBytes = 13;  // the blocks twice, the format, and the checksum
constexpr int kZstdLevel = 1;                  // level 3 saves at most 5 % more

}  // namespace

uint64_t UnitTable::bytes_for(uint32_t blocks) {
  return round_up_to_block(kUnitTableFixedBytes + sizeof(uint32_t) * units_for(blocks));
}

std::string UnitTable::encode() const {
  ByteWriter out;
  out.u32(blocks);
  out.u8(kUnitTableFormat);
  for (const uint32_t end : ends)
    out.u32(end);
  out.u32(crc32c(std::string_view(out.str())));
  out.bytes(std::string(bytes_for(blocks) - out.size() - sizeof blocks, '\0'));
  out.u32(blocks);
  return out.take();
}

std::optional<UnitTable> UnitTable::decode(std::string_view bytes) {
  ByteReader in(bytes);
  UnitTable table{.blocks = in.u32(), .ends = {}};
  if (bytes.size() != bytes_for(table.blocks) || in.u8() != kUnitTableFormat) return std::nullopt;
  table.ends.resize(units_for(table.blocks));
  uint32_t begin = 0;
  for (uint32_t& end : table.ends) {
    end = in.u32();
    if (end < begin || end - begin > kUnitBytes) return std::nullopt;
    begin = end;
  }
  const uint32_t checksum = crc32c(bytes.substr(0, bytes.size() - in.remaining()));
  if (in.u32() != checksum) return std::nullopt;
  return table;
}

size_t compress_unit(std::span<const std::byte> plain, std::span<std::byte> out) {
  CHECK(plain.size() == kUnitBytes && out.size() == kUnitBytes);
  if (plain[0] == std::byte{0} && std::memcmp(plain.data(), plain.data() + 1, kUnitBytes - 1) == 0) return 0;
  thread_local const std::unique_ptr<ZSTD_CCtx, size_t (*)(ZSTD_CCtx*)> context(ZSTD_createCCtx(), ZSTD_freeCCtx);
  CHECK(context != nullptr);
  const size_t size =
      ZSTD_compressCCtx(context.get(), out.data(), worthwhile_bytes(kUnitBytes), plain.data(), kUnitBytes, kZstdLevel);
  if (ZSTD_isError(size) == 0) return size;
  std::memcpy(out.data(), plain.data(), kUnitBytes);
  return kUnitBytes;
}

bool expand_unit(std::span<const std::byte> stored, std::span<std::byte> out) {
  CHECK(out.size() == kUnitBytes);
  if (stored.empty()) {
    std::memset(out.data(), 0, kUnitBytes);
    return true;
  }
  if (stored.size() == kUnitBytes) {
    std::memcpy(out.data(), stored.data(), kUnitBytes);
    return true;
  }
  thread_local const std::unique_ptr<ZSTD_DCtx, size_t (*)(ZSTD_DCtx*)> context(ZSTD_createDCtx(), ZSTD_freeDCtx);
  CHECK(context != nullptr);
  return ZSTD_decompressDCtx(context.get(), out.data(), kUnitBytes, stored.data(), stored.size()) == kUnitBytes;
}

}  // namespace cairn
