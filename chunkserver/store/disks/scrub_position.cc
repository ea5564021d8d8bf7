#include "chunkserver/store/disks/scrub_position.h"

#include "common/base/bytes.h"
#include "common/base/crc32c.h"

namespace cairn {

namespace {
constexpr uint8_t kScrubFormat = 1;

std::string encode_position(const ScrubPosition& position) {
  ByteWriter out;
  out.u8(kScrubFormat);
  out.u64(position.after.value);
  out.i64(position.since.ns);
  out.u32(crc32c(std::string_view(out.str())));
  return out.take();
}
}  // namespace

Result<ScrubPosition> load_scrub_position(Disk& disk, const std::string& folder) {
  Result<std::string> bytes = read_file(disk, folder + "/SCRUB");
  if (!bytes) return bytes.error();
  ByteReader in(*bytes);
  (void)in.u8();
  ScrubPosition position;
  position.after = ChunkId(in.u64());
  position.since.ns = in.i64();
  if (*bytes != encode_position(position)) return Error(ErrorCode::kCorrupt, folder + "/SCRUB is damaged");
  return position;
}

Result<void> save_scrub_position(Disk& disk, const std::string& folder, const ScrubPosition& position) {
  return write_file(disk, folder + "/SCRUB", encode_position(position));
}

}  // namespace cairn
