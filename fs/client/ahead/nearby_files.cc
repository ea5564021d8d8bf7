#include "fs/client/ahead/nearby_files.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "fs/client/ahead/distance.h"
#include "fs/client/read/file_reader.h"

namespace cairn {

namespace {
constexpr Duration kReadingLasts = std::chrono::seconds(2);
constexpr Duration kListAgain = std::chrono::minutes(10);
constexpr size_t kDirectoriesMax = 32'768;
constexpr uint64_t kListedEntriesMax = 5'000;
constexpr uint64_t kFetchedEntriesMax = 1'024;
// In a large data set, programs return to a directory so rarely that its fetched files would expire unread.
constexpr Duration kReadPauseMax = std::chrono::seconds(1);
constexpr double kFileSeconds = 50e-6;    // processor time to fetch a file
constexpr double kBytesPerSecond = 1e9;   // of a fast link
constexpr uint64_t kPartOfMemoryMax = 4;  // for one directory
}  // namespace

void NearbyFiles::note_read(const Inode& file) {
  const TimePoint now = shared_.world.clock().now();
  if (file.attributes.size > kChunkSizeBytes) return;
  reading_until_ = now + kReadingLasts;
  const Inode* directory = inodes_.find(file.parent);
  if (!directory || directory->edition == 0 || !shared_.leases.usable(*directory)) return;
  if (directories_.size() >= kDirectoriesMax) directories_.clear();
  Directory& state = directories_[directory->id()];
  state.reads = now > state.read_at + kReadPauseMax ? 1 : state.reads + 1;
  state.read_at = now;
  if (state.listing) return;
  const uint64_t entries = directory->attributes.size;
  // A layout costs a listing about as much as three further entries.
  const uint64_t worth = 2 + 4 * entries / entries_per_round_trip(shared_.master.round_trip());
  // A listing may not help: older masters send no layouts.
  const bool is_new = state.listed_edition != directory->edition || now >= state.listed_at + kListAgain;
  if (is_new && !file.only_chunk(now) && entries <= kListedEntriesMax && ++state.layouts_asked >= worth &&
      entries > worth) {
    state.layouts_asked = 0;
    state.listed_edition = directory->edition;
    state.listed_at = now;
    state.listing = true;
    return shared_.tasks.spawn(list(directory->id()));
  }
  if (state.reads > 1 && entries <= kFetchedEntriesMax && is_far(shared_.master.round_trip()))
    fetch_if_worthwhile(*directory, state);
}

Task<void> NearbyFiles::list(InodeId directory) {
  co_await list_(directory);
  directories_[directory].listing = false;
}

void NearbyFiles::fetch_if_worthwhile(const Inode& directory, Directory& state) {
  const double trip = std::chrono::duration<double>(shared_.master.round_trip()).count();
  const double spent = state.reads * trip;
  if (static_cast<double>(directory.attributes.size) * kFileSeconds > spent) return;
  const TimePoint now = shared_.world.clock().now();
  std::vector<Inode*> unread;
  uint64_t bytes = 0;
  for (const InodeId id : names_.files_after(directory.id(), InodeId(), kFetchedEntriesMax)) {
    Inode* file = inodes_.find(id);
    if (!file || file->attributes.size > kSmallFileBytesMax || !file->only_chunk(now)) continue;
    const bool is_here = file->file && (file->file->pages_given || (file->reader() && file->reader()->has_fetched()));
    if (is_here || !shared_.leases.usable(*file)) continue;
    unread.push_back(file);
    bytes += file->attributes.size;
  }
  const double rate = std::min(kBytesPerSecond, static_cast<double>(shared_.link.limit_bytes()) / trip);
  const double cost = static_cast<double>(unread.size()) * kFileSeconds + static_cast<double>(bytes) / rate;
  if (cost > spent || bytes > shared_.ahead_memory.free() / kPartOfMemoryMax) return;
  state.reads = 0;
  for (Inode* file : unread)
    shared_.tasks.spawn(fetch(*file));
}

Task<void> NearbyFiles::fetch(Inode& file) {
  const Using use(file);
  co_await files_.reader(file).fetch(static_cast<uint32_t>(file.attributes.size));
  files_.note_if_unknown_to_kernel(file);
}

}  // namespace cairn
