// Overwrites a part of a disk cache with the input. A read must then fail, or return the right data.
#include <algorithm>
#include <cstdint>

#include "common/base/bytes.h"
#include "common/base/check.h"
#include "common/sim/memory_disk.h"
#include "fs/client/cache/block_store.h"

// The input: one byte that chooses the file, an offset of two bytes, and the bytes to write.
extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace cairn;
  constexpr uint64_t kCacheBytes = 2 * kMiB;
  const std::string content = std::string(4096, 'c') + std::string(4096, '\0') + std::string(900, 'd');
  MemoryDisk disk;
  CHECK(disk.make_folder("/c").has_value());
  CHECK((*BlockStore::open(disk, "/c", kCacheBytes, 1))->put({}, Buffer::copy_of(content), 0, 1).has_value());

  ByteReader in({reinterpret_cast<const char*>(data), size});
  const std::string path = in.u8() % 2 == 0 ? "/c/index-2" : "/c/segment-1";
  const uint64_t offset = in.u16() % *disk.file_size(path);
  const std::string_view damage = in.bytes(in.remaining());
  CHECK((*disk.open(path, {}))->write(offset, std::as_bytes(std::span(damage))).has_value());

  const std::shared_ptr<BlockStore> store = *BlockStore::open(disk, "/c", kCacheBytes, 2);
  for (const uint32_t from : {0U, 4100U, 8000U}) {
    const Result<Buffer> read = store->get({}, from, 900, 3);
    CHECK(!read || read->view() == content.substr(from, 900));
  }
  CHECK(store->put({}, Buffer::copy_of(content), INT64_MAX, 4).has_value());
  return 0;
}
