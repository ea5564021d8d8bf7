#include "fs/client/read/data_search.h"

#include <algorithm>
#include <utility>

#include "common/base/units.h"

namespace cairn {

namespace {
constexpr Duration kSearchTime = std::chrono::seconds(30);

// Both search [from, end) of the chunk, and return `end` if they find nothing.
uint32_t first_data(const DataRanges& map, uint32_t from, uint32_t end) {
  for (const ChunkMapReply::Range& range : map) {
    if (range.offset + range.length > from) return std::min(std::max(from, range.offset), end);
  }
  return end;
}
uint32_t first_hole(const DataRanges& map, uint32_t from, uint32_t end) {
  for (const ChunkMapReply::Range& range : map) {
    if (range.offset > from) break;
    from = std::max(from, range.offset + range.length);
  }
  return std::min(from, end);
}
}  // namespace

Task<Result<DataRanges>> map_chunk(ReaderShared& shared, ChunkFinder& chunks, uint64_t index) {
  DataRanges map;
  ChunkFinder::Ask ask = [&shared, &map](ReplicaAddress replica, ChunkPlace place) {
    return shared.replicas.read_map(std::move(replica), std::move(place), &map);
  };
  const Result<void> asked = co_await chunks.ask_replicas(index, 0, std::move(ask));
  if (!asked) co_return asked.error();
  co_return map;
}

Task<Result<uint64_t>> search_data(ReaderShared& shared, ChunkFinder& chunks, uint64_t offset, uint64_t end,
                                   bool data) {
  Clock& clock = shared.world.clock();
  TimePoint until = clock.now() + kSearchTime;
  uint64_t last = (end - 1) / kChunkSizeBytes;
  while (offset < end) {
    // Out of time: reporting the rest as data is correct, if not useful.
    if (clock.now() >= until) co_return data ? offset : end;
    uint64_t index = offset / kChunkSizeBytes;
    const Deadline deadline =
        shared.master.patience().is_hard() ? shared.master.request_deadline() : clock.now() + kSearchTime;
    Result<uint64_t> there = co_await chunks.next_chunk(index, last, deadline);
    if (!there) co_return there.error();
    if (!data && *there > index) co_return offset;
    if (*there > last) break;
    uint64_t begin = *there * kChunkSizeBytes;
    const Result<DataRanges> map = co_await map_chunk(shared, chunks, *there);
    if (!map) co_return map.error();
    auto from = static_cast<uint32_t>(std::max(offset, begin) - begin);
    auto to = static_cast<uint32_t>(std::min(end - begin, kChunkSizeBytes));
    uint32_t found = data ? first_data(*map, from, to) : first_hole(*map, from, to);
    if (found < to) co_return begin + found;
    offset = begin + to;
  }
  co_return end;
}

}  // namespace cairn
