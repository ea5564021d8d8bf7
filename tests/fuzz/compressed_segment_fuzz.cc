// Fuzzes the reader of compressed segments. The input changes a valid file: each three bytes are an offset and a value.
// A first byte that is odd also truncates the file.
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "chunkserver/store/compression/compressed_copy.h"
#include "common/base/check.h"
#include "common/base/log.h"
#include "common/sim/memory_disk.h"

namespace cairn {
namespace {

constexpr uint32_t kBlocks = 3 * kUnitBlocks + 2;
constexpr const char* kPath = "00000001.zlog";

std::string valid_file() {
  MemoryDisk disk;
  std::string plain;
  while (plain.size() < size_t{kBlocks} * kBlockSizeBytes)
    plain += std::to_string(plain.size() % 9973);
  CHECK(write_file(disk, "plain", plain));
  CompressedCopy copy(disk, std::make_shared<SegmentFile>(disk, "plain"), std::vector<bool>(kBlocks, true), kPath);
  while (copy.step(UINT64_MAX).value()) {
  }
  return read_file(disk, kPath).value();
}

void read_changed_file(const uint8_t* data, size_t size) {
  static const std::string kValid = valid_file();
  set_log_level(LogLevel::kOff);
  std::string bytes = kValid;
  size_t offset = 0;
  for (size_t i = 0; i + 3 <= size; i += 3) {
    // Half of the changes hit the starts of the tables.
    const size_t number = size_t{data[i]} << 8 | data[i + 1];
    offset = number % 2 == 0 ? number % bytes.size() : number % 32 + (number & 64 ? bytes.size() - kBlockSizeBytes : 0);
    bytes[offset] = static_cast<char>(data[i + 2]);
  }
  if (size > 0 && data[0] % 2 == 1) bytes.resize(offset);
  MemoryDisk disk;
  CHECK(write_file(disk, kPath, bytes));
  const std::unique_ptr<File> file = open_segment(disk, kPath, {}).value();
  const uint64_t plain_bytes = file->size().value();
  std::vector<std::byte> out(kUnitBytes + kBlockSizeBytes);
  for (uint64_t at = 0; at <= plain_bytes; at += out.size())
    CHECK(file->read(at, out).value_or(0) <= out.size());
  CHECK(file->punch_hole(kBlockSizeBytes, plain_bytes));
}

}  // namespace
}  // namespace cairn

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  cairn::read_changed_file(data, size);
  return 0;
}
