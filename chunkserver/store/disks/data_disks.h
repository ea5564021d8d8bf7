// DataDisks has the data directories of a chunkserver, each with its store. It chooses a directory for each new
// chunk, and stops using those that fail, hang, or are much too slow. They stay out of use until the next open().
// The last directory stays in use while another one hangs, because close() would wait for that one.
//
// A directory is identified by its number, in the order of the configuration. Event-loop thread only. Await close()
// before destroying it.
#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "chunkserver/store/chunk_store.h"
#include "chunkserver/store/data_folders.h"
#include "chunkserver/store/disks/disk_watch.h"
#include "common/runtime/future.h"
#include "common/runtime/task_group.h"

namespace cairn {

// True for errors of the configuration, which make open() fail even if other directories work. All others (missing,
// unreadable, full, damaged) concern only one disk.
bool is_the_configurations(ErrorCode code);

// For DataDisks::ask(), with a request that cannot fail.
template <class T>
Task<Result<T>> as_result(Task<T> task) {
  T value = co_await std::move(task);
  co_return value;
}

class DataDisks {
 public:
  // `lost` runs when a directory goes out of use. `hangs`: DiskWatch gave up on it, so even reads may never return.
  DataDisks(World& world, std::function<void(uint32_t number, bool hangs)> lost);

  // As StoreSet::open_set(). Returns the identity that all directories agree on.
  Task<Result<StoreIdentity>> open(std::vector<StoreOptions> options, StoreIdentity identity,
                                   std::vector<std::string> left_out);
  Task<void> close();

  uint32_t size() const { return static_cast<uint32_t>(members_.size()); }
  // Also if the directory is out of use.
  ChunkStore& store(uint32_t number) const { return *members_[number]->store; }
  const std::string& folder(uint32_t number) const { return members_[number]->folder; }
  bool in_use(uint32_t number) const { return !members_[number]->out; }
  // Runs a request of store(number), and stops using the directory if its store has failed. If the directory goes out
  // of use first, returns kIo immediately: the request may hang forever, and its caller may hold locks or memory.
  template <class T>
  Task<Result<T>> ask(uint32_t number, Task<Result<T>> request);
  // Draws a directory for a new chunk, weighted by free space. Unlike accepts_chunks(), it allows a full one. None: all
  // are out of use, being drained, or in `except`.
  std::optional<uint32_t> choose(const std::vector<uint32_t>& except = {});
  // True if the directory is in use, is not being drained, and has space for a whole chunk.
  bool accepts_chunks(uint32_t number) const;
  // Of the directory's whole filesystem, so that directories on one filesystem are equally full.
  double percent_used(uint32_t number) const;
  // True if the directory is known to be on the same physical disk as one of `others`, or is one of them.
  bool shares_disk(uint32_t number, const std::vector<uint32_t>& others) const;
  // Also true if the disk of one of them is unknown.
  bool may_share_disk(uint32_t number, const std::vector<uint32_t>& others) const;
  // As choose(), for a part whose siblings are in these directories. Prefers another disk, then another directory, as
  // long as that accepts chunks.
  std::optional<uint32_t> choose_apart(const std::vector<uint32_t>& siblings);

  struct InUse {
    uint32_t number = 0;
    bool draining = false;
  };
  std::vector<InUse> all_in_use() const;
  // As in ChunkStore.
  Task<Result<void>> drain(std::string folder, bool draining);
  StoreSpace space();
  std::vector<std::string> failures() const;
  std::vector<DiskReport> reports();
  DiskWork work();
  std::vector<KnownFolder> folders() const;

 private:
  using Waiters = std::list<std::function<void(const Error&)>>;
  struct Member {
    std::string folder;
    std::unique_ptr<ChunkStore> store;
    DiskIdentity disk;
    bool out = false;
    bool draining = false;
    std::string why_out;  // if DiskWatch gave up on it
    std::unique_ptr<DiskWatch> watch;
    Waiters waiters;  // one for each running request
  };
  template <class T>
  static Task<void> answer(Task<Result<T>> request, Promise<T> promise, Waiters& waiters);
  // For DiskReport::reason. Empty if no other directory in use is on its disk.
  std::string describe_sharing(uint32_t number) const;
  void check(uint32_t number);
  void take_out(uint32_t number, std::string why);
  // Stops using a directory whose disk hangs or is much too slow. Returns false if it stays in use as the last one.
  bool give_up(uint32_t number, const std::string& why);

  World& world_;
  const std::function<void(uint32_t, bool)> lost_;
  std::vector<std::unique_ptr<Member>> members_;
  std::vector<std::string> unusable_;   // "DIRECTORY: reason" for directories that could not be opened
  std::unique_ptr<BlockingPool> pool_;  // for the DRAINING files
  TaskGroup requests_;
};

template <class T>
Task<Result<T>> DataDisks::ask(uint32_t number, Task<Result<T>> request) {
  if (!in_use(number)) co_return Error(ErrorCode::kIo, folder(number) + " has failed");
  Promise<T> promise(world_.executor());
  Future<T> future = promise.future();
  requests_.spawn(answer<T>(std::move(request), std::move(promise), members_[number]->waiters));
  Result<T> result = co_await std::move(future);
  check(number);
  co_return result;
}

template <class T>
Task<void> DataDisks::answer(Task<Result<T>> request, Promise<T> promise, Waiters& waiters) {
  auto waiter = waiters.insert(waiters.end(), [&promise](const Error& error) { promise.set(error); });
  Result<T> result = co_await std::move(request);
  waiters.erase(waiter);
  promise.set(std::move(result));
}

}  // namespace cairn
