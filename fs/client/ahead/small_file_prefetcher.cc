#include "fs/client/ahead/small_file_prefetcher.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "common/base/units.h"
#include "fs/client/ahead/distance.h"
#include "fs/client/read/file_reader.h"

namespace cairn {

namespace {
constexpr size_t kWindowMin = 2;  // correct guesses before anything is fetched
constexpr size_t kWindowMax = 16;
constexpr size_t kExpectedMax = 4 * kWindowMax;  // for several programs; at most 8 MiB of data
// An open must not hang with a chunkserver: the program may never read.
constexpr Duration kFetchWait = std::chrono::milliseconds(100);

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

bool has_fetched_data(const Inode& file) {
  return file.reader() && file.reader()->has_fetched();
}
}  // namespace

SmallFilePrefetcher::SmallFilePrefetcher(ReaderShared& shared, Inodes& inodes, Names& names, LocalFiles& files,
                                         OpenEarly open_early, List list)
    : shared_(shared),
      inodes_(inodes),
      names_(names),
      files_(files),
      open_early_(std::move(open_early)),
      list_(std::move(list)),
      fetched_(shared.world.executor()),
      fetched_files_(shared.world.metrics().counter("cairn_client_read_ahead_files_total",
                                                    "small files that were fetched before a program opened them")) {}

void SmallFilePrefetcher::note_read(const Inode& file) {
  if (!has_fetched_data(file)) count_in_directory(file);
  follow_listing(file);
}

// ---------------------------------------------------------------- in the order of the listing

void SmallFilePrefetcher::follow_listing(const Inode& file) {
  started_.erase(file.id());
  window_ = is_expected(file.id()) ? std::min(window_ + 1, kWindowMax) : window_ / 2;
  std::vector<InodeId> next = names_.files_after(file.parent, file.id(), std::max<size_t>(window_, 1));
  for (InodeId id : next)
    expect(id);
  if (window_ < kWindowMin) return;
  // Fetch half a window at a time, so that several requests share a message and a wake-up of the server.
  const auto worth = [this](InodeId id) { return is_worth_fetching(id); };
  const auto first = std::ranges::find_if(next, worth);
  if (static_cast<size_t>(first - next.begin()) > window_ / 2) return;
  for (InodeId id : next) {
    if (fetching_.size() < kExpectedMax && is_expected(id) && worth(id)) shared_.tasks.spawn(fetch_and_open(id));
  }
}

bool SmallFilePrefetcher::is_expected(InodeId file) const {
  return std::ranges::find(expected_, file) != expected_.end();
}

void SmallFilePrefetcher::expect(InodeId file) {
  if (is_expected(file)) return;
  expected_.push_back(file);
  if (expected_.size() <= kExpectedMax) return;
  const Inode* oldest = inodes_.find(expected_.front());
  if (oldest && oldest->reader()) oldest->reader()->drop_fetched();
  started_.erase(expected_.front());
  expected_.pop_front();
}

// If the file was open here, the kernel may still have its pages. But it has just asked for those of its neighbors.
bool SmallFilePrefetcher::is_worth_fetching(InodeId file) const {
  const Inode* inode = inodes_.find(file);
  if (!inode || started_.contains(file) || fetching_.contains(file)) return false;
  if (files_.in_use(*inode) || inode->writer() || inode->close_on_its_way) return false;
  const bool known = inode->edition != 0 && inode->changing == 0 && !inode->in_journal && shared_.leases.usable(*inode);
  const Attributes& attributes = inode->attributes;
  return known && attributes.nlink > 0 && attributes.size > 0 && attributes.size <= kSmallFileBytesMax;
}

// Ignores errors: the program's own open and read get them.
Task<void> SmallFilePrefetcher::fetch_and_open(InodeId file) {
  started_.insert(file);
  fetching_.insert(file);
  fetched_files_.add();
  Inode& inode = inodes_.get(file);
  const Using use(inode);
  Promise<void> done(shared_.world.executor());
  Future<void> data = done.future();
  shared_.tasks.spawn(fetch_data(inode, std::move(done)));
  co_await open_early_(inode);
  (void)co_await std::move(data);
  if (inode.reader() && !is_expected(file)) inode.reader()->drop_fetched();
  files_.note_if_unknown_to_kernel(inode);
  fetching_.erase(file);
  fetched_.notify_all();
}

// fetch_and_open() keeps `file` alive until `done`.
Task<void> SmallFilePrefetcher::fetch_data(Inode& file, Promise<void> done) {
  co_await files_.reader(file).fetch(static_cast<uint32_t>(file.attributes.size));
  done.set({});
}

Task<void> SmallFilePrefetcher::wait_for(InodeId file) {
  Clock& clock = shared_.world.clock();
  const TimePoint until = clock.now() + kFetchWait;
  while (fetching_.contains(file) && clock.now() < until)
    (void)co_await fetched_.wait_until(clock, until);
}

// ---------------------------------------------------------------- in any order

void SmallFilePrefetcher::count_in_directory(const Inode& file) {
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
  // A listing may not help: it has no layouts for files without a lease.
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
    fetch_directory_if_worthwhile(*directory, state);
}

Task<void> SmallFilePrefetcher::list(InodeId directory) {
  co_await list_(directory);
  directories_[directory].listing = false;
}

void SmallFilePrefetcher::fetch_directory_if_worthwhile(const Inode& directory, Directory& state) {
  const double trip = std::chrono::duration<double>(shared_.master.round_trip()).count();
  const double spent = state.reads * trip;
  if (static_cast<double>(directory.attributes.size) * kFileSeconds > spent) return;
  const TimePoint now = shared_.world.clock().now();
  std::vector<Inode*> unread;
  uint64_t bytes = 0;
  for (const InodeId id : names_.files_after(directory.id(), InodeId(), kFetchedEntriesMax)) {
    Inode* file = inodes_.find(id);
    if (!file || file->attributes.size > kSmallFileBytesMax || !file->only_chunk(now)) continue;
    const bool is_here = file->file && (file->file->pages_given || has_fetched_data(*file));
    if (is_here || !shared_.leases.usable(*file)) continue;
    unread.push_back(file);
    bytes += file->attributes.size;
  }
  double rate = std::min(kBytesPerSecond, static_cast<double>(shared_.link.limit_bytes()) / trip);
  // Files that stay unread use up the program's allowance, too.
  if (const std::shared_ptr<RateListener> limits = shared_.master.rate_listener())
    rate = std::min(rate, static_cast<double>(limits->bytes_per_second(directory.id())));
  const double cost = static_cast<double>(unread.size()) * kFileSeconds + static_cast<double>(bytes) / rate;
  if (cost > spent || bytes > shared_.ahead_memory.free() / kPartOfMemoryMax) return;
  state.reads = 0;
  for (Inode* file : unread)
    shared_.tasks.spawn(fetch(*file));
}

Task<void> SmallFilePrefetcher::fetch(Inode& file) {
  const Using use(file);
  co_await files_.reader(file).fetch(static_cast<uint32_t>(file.attributes.size));
  files_.note_if_unknown_to_kernel(file);
}

}  // namespace cairn
