#include "fs/mirror/verify/check_sender.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "common/base/bytes.h"
#include "common/base/error_words.h"
#include "common/namespace/mirror_fields.h"
#include "fs/mirror/file_attributes.h"
#include "fs/mirror/verify/hashes.h"
#include "fs/mirror/verify/snapshot_walk.h"

namespace cairn::mirror {
namespace {

constexpr uint64_t kBytesPerInode = 80 * kKiB;  // 200 files take as long as 16 MiB

struct CheckCursor {
  uint64_t bytes_min = 0;  // that the answer from here must read
  uint64_t offset = 0;
  std::vector<uint64_t> cookies;
};

std::string encode_cursor(const CheckCursor& cursor) {
  ByteWriter writer;
  writer.varint(cursor.bytes_min);
  writer.varint(cursor.offset / kMiB);
  for (const uint64_t cookie : cursor.cookies)
    writer.varint(cookie);
  return writer.take();
}

CheckCursor decode_cursor(const std::string& bytes) {
  ByteReader reader(bytes);
  CheckCursor cursor{.bytes_min = reader.varint(), .offset = reader.varint() * kMiB};
  while (reader.ok() && !reader.at_end())
    cursor.cookies.push_back(reader.varint());
  return reader.ok() ? cursor : CheckCursor();
}

Task<Result<std::pair<Check, uint64_t>>> check_of(FileSystem& fs, Attributes inode, uint64_t offset, uint64_t bytes) {
  const uint64_t end = inode.type == FileType::kRegular ? inode.size : 0;
  offset = std::min(offset, end);
  Result<std::string> attributes = co_await hash_attributes(fs, inode);
  if (!attributes) co_return attributes.error();
  Result<DataHash> data = co_await hash_data(fs, inode, offset, end, bytes);
  if (!data) co_return data.error();
  Check check{.type = inode.type,
              .size = inode.size,
              .offset = offset,
              .end = data->end,
              .attributes_hash = std::move(*attributes),
              .data_hash = std::move(data->hash)};
  co_return std::pair(std::move(check), std::max(data->read_bytes, kBytesPerInode));
}

// Where the next cursor would be too long, the walk goes on to a shallower place.
Task<Result<Checked>> put_checks(Site& site, RecordSink& sink, InodeId top, CheckCursor from) {
  uint64_t bytes = from.bytes_min;
  SnapshotWalk walk(site.fs(), top, from.cookies);
  for (;;) {
    Result<std::optional<SnapshotWalk::Visit>> next = co_await walk.next();
    if (!next || !*next) co_return next ? Result<Checked>(Checked{}) : next.error();
    SnapshotWalk::Visit& visit = **next;
    const bool may_stop = visit.depth > 0 && visit.depth < kCheckCursorBytesMax / 10 - 1;
    if (bytes == 0 && may_stop) co_return Checked{encode_cursor({.cookies = walk.cookies()})};
    Result<void> done = site.check_not_stopped();
    if (done && visit.depth > 0)
      done = co_await sink.put(Path{.kept = visit.depth - 1, .names = {std::move(visit.name)}});
    if (!done) co_return done.error();
    if (visit.is_repeated) continue;
    const uint64_t offset = from.offset != 0 && walk.cookies() == from.cookies ? from.offset : 0;
    from.offset = 0;
    auto check = co_await check_of(site.fs(), visit.attributes, offset, may_stop ? bytes : UINT64_MAX);
    if (!check)
      co_return Checked{.obstacle = shortened("at the source: " + reason_of(error_at(walk.path(), check.error())))};
    bytes -= std::min(bytes, check->second);
    const uint64_t end = check->first.end;
    done = co_await sink.put(std::move(check->first));
    if (!done) co_return done.error();
    if (visit.attributes.type == FileType::kRegular && end < visit.attributes.size)
      co_return Checked{encode_cursor({.offset = end, .cookies = walk.cookies()})};
  }
}

}  // namespace

Task<Result<void>> send_checks(Site& site, RecordSink& sink, InodeId top, std::string cursor, uint64_t bytes) {
  const uint64_t at_least = 2 * kBytesPerInode;  // the top, and one entry
  CheckCursor from = decode_cursor(cursor);
  from.bytes_min = std::max({from.bytes_min, bytes, at_least});
  Result<Checked> next = co_await put_checks(site, sink, top, from);
  if (!next) co_return next.error();
  next->again = encode_cursor(from);
  Result<void> done = co_await sink.put(std::move(*next));
  co_return done;
}

}  // namespace cairn::mirror
