#include "fs/client/ahead/read_ahead.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "common/base/units.h"

namespace cairn {

namespace {
constexpr size_t kWindowMin = 2;                // correct guesses before anything is fetched
constexpr size_t kWindowMax = 16;
constexpr size_t kExpectedMax = 4 * kWindowMax;  // for several programs; at most 8 MiB of data
// An open must not hang with a chunkserver: the program may never read.
constexpr Duration kFetchWait = std::chrono::milliseconds(100);
}  // namespace

ReadAhead::ReadAhead(World& world, LeaseKeeper& leases, Inodes& inodes, Names& names, LocalFiles& files,
                     TaskGroup& tasks, OpenEarly open_early)
    : world_(world),
      leases_(leases),
      inodes_(inodes),
      names_(names),
      files_(files),
      tasks_(tasks),
      open_early_(std::move(open_early)),
      fetched_(world.executor()),
      fetched_files_(world.metrics().counter("cairn_client_read_ahead_files_total",
                                             "small files that were fetched before a program opened them")) {}

void ReadAhead::note_read(const Inode& file) {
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
    if (fetching_.size() < kExpectedMax && is_expected(id) && worth(id)) tasks_.spawn(fetch(id));
  }
}

bool ReadAhead::is_expected(InodeId file) const {
  return std::ranges::find(expected_, file) != expected_.end();
}

void ReadAhead::expect(InodeId file) {
  if (is_expected(file)) return;
  expected_.push_back(file);
  if (expected_.size() <= kExpectedMax) return;
  const Inode* oldest = inodes_.find(expected_.front());
  if (oldest && oldest->reader()) oldest->reader()->drop_fetched();
  started_.erase(expected_.front());
  expected_.pop_front();
}

// If the file was open here, the kernel may still have its pages. But it has just asked for those of its neighbors.
bool ReadAhead::is_worth_fetching(InodeId file) const {
  const Inode* inode = inodes_.find(file);
  if (!inode || started_.contains(file) || fetching_.contains(file)) return false;
  if (files_.in_use(*inode) || inode->writer() || inode->close_on_its_way) return false;
  const bool known = inode->edition != 0 && inode->changing == 0 && !inode->in_journal && leases_.usable(*inode);
  const Attributes& attributes = inode->attributes;
  return known && attributes.nlink > 0 && attributes.size > 0 && attributes.size <= kSmallFileBytesMax;
}

// Ignores errors: the program's own open and read get them.
Task<void> ReadAhead::fetch(InodeId file) {
  started_.insert(file);
  fetching_.insert(file);
  fetched_files_.add();
  Inode& inode = inodes_.get(file);
  const Using use(inode);
  Promise<void> done(world_.executor());
  Future<void> data = done.future();
  tasks_.spawn(fetch_data(inode, std::move(done)));
  co_await open_early_(inode);
  (void)co_await std::move(data);
  if (inode.reader() && !is_expected(file)) inode.reader()->drop_fetched();
  files_.note_if_unknown_to_kernel(inode);
  fetching_.erase(file);
  fetched_.notify_all();
}

// fetch() keeps `file` alive until `done`.
Task<void> ReadAhead::fetch_data(Inode& file, Promise<void> done) {
  co_await files_.reader(file).fetch(static_cast<uint32_t>(file.attributes.size));
  done.set({});
}

Task<void> ReadAhead::wait_for(InodeId file) {
  Clock& clock = world_.clock();
  const TimePoint until = clock.now() + kFetchWait;
  while (fetching_.contains(file) && clock.now() < until)
    (void)co_await fetched_.wait_until(clock, until);
}

}  // namespace cairn
