#include "fs/mirror/resync/batch_sender.h"

#include <algorithm>
#include <utility>

#include "fs/mirror/file_attributes.h"
#include "fs/mirror/stream/stream_reader.h"

namespace cairn::mirror {
namespace {

constexpr size_t kQueuedRecordsMax = 96;  // a small file has three
constexpr size_t kFetchedRangesMax = 32;
constexpr Duration kBatchTime = std::chrono::seconds(5);
constexpr size_t kRangesWorthAFrame = 16;  // the mirror should begin to hash them now

Task<void> make_record(Task<Result<Record>> task, std::string path, Promise<Record> made) {
  Result<Record> record = co_await std::move(task);
  if (!record) record = error_at(path, record.error());
  made.set(std::move(record));
}

Task<Result<Record>> close_of(FileSystem& fs, Attributes inode) {
  Result<FileAttributes> attributes = co_await read_attributes(fs, inode);
  if (!attributes) co_return attributes.error();
  co_return Record(Close{std::move(*attributes)});
}

}  // namespace

BatchSender::BatchSender(Site& site, StreamWriter& writer, Pipe& pipe, uint64_t read_bytes_per_second)
    : site_(site),
      writer_(writer),
      pipe_(pipe),
      batch_began_(site.world().clock().now()),
      reader_(site, tasks_, read_bytes_per_second),
      tasks_(site.world().executor(), site.world().clock()) {}

Future<Record> BatchSender::start(Task<Result<Record>> task, std::string path) {
  Promise<Record> made(tasks_.executor());
  Future<Record> record = made.future();
  tasks_.spawn(make_record(std::move(task), std::move(path), std::move(made)));
  return record;
}

Task<Result<void>> BatchSender::add(Record record) {
  Promise<Record> made(tasks_.executor());
  made.set(std::move(record));
  return enqueue({.record = made.future()});
}

Task<Result<void>> BatchSender::add_hashes(Attributes file, uint64_t offset, uint64_t end, std::string path) {
  Future<Record> hashes = start(reader_.hash(file, offset, end), path);
  return enqueue({.record = std::move(hashes),
                  .bytes = std::min(end - offset, kChunkSizeBytes),
                  .part = {.file = file.inode, .path = std::move(path)}});
}

Task<Result<void>> BatchSender::add_close(Attributes inode, std::string path) {
  return enqueue({.record = start(close_of(site_.fs(), inode), std::move(path))});
}

// A large file is read in order, so that the client reads ahead.
Task<Result<void>> BatchSender::enqueue(Queued queued) {
  queued.mark = std::exchange(mark_, {});
  queued_bytes_ += queued.bytes;
  queue_.push_back(std::move(queued));
  Result<void> done;
  while (done && (queue_.size() >= kQueuedRecordsMax || queued_bytes_ >= kChunkSizeBytes))
    done = co_await send_oldest();
  co_return done;
}

Task<Result<void>> BatchSender::send_oldest() {
  Queued oldest = std::move(queue_.front());
  queue_.pop_front();
  queued_bytes_ -= oldest.bytes;
  Result<void> done;
  const bool is_full = batch_.weight >= kBatchWeight || tasks_.clock().now() >= batch_began_ + kBatchTime;
  if (is_full && !oldest.mark.empty()) done = co_await end_batch(std::move(oldest.mark));
  if (!done) co_return done;
  Result<Record> record = co_await std::move(oldest.record);
  if (!record) co_return record.error();
  batch_.weight += weight_of(*record);
  if (const auto* hashes = std::get_if<Hashes>(&*record)) oldest.part.ranges = hashes->ranges;
  done = co_await writer_.put(std::move(*record));
  if (done && oldest.part.ranges.size() >= kRangesWorthAFrame) done = co_await writer_.flush();
  if (!oldest.part.ranges.empty()) batch_.parts.push_back(std::move(oldest.part));
  co_return done;
}

// The mirror compares one batch while the source hashes the next, which also hides the link's latency.
Task<Result<void>> BatchSender::end_batch(std::string position) {
  batch_.end = std::move(position);
  asked_.push_back(std::exchange(batch_, {}));
  Result<void> done = co_await writer_.put(Ask{});
  if (done) done = co_await writer_.flush();
  if (done && asked_.size() == kOpenBatchesMax) done = co_await complete_oldest_batch();
  batch_began_ = tasks_.clock().now();
  co_return done;
}

Task<Result<void>> BatchSender::finish(std::string position) {
  Result<void> done;
  while (done && !queue_.empty())
    done = co_await send_oldest();
  if (done) done = co_await end_batch(std::move(position));
  while (done && !asked_.empty())
    done = co_await complete_oldest_batch();
  co_return done;
}

Task<Result<Wants>> BatchSender::read_wants() {
  StreamReader reader(pipe_);
  const Result<bool> opened = co_await reader.open();
  if (!opened || !*opened) co_return opened ? Error(ErrorCode::kUnavailable, "the mirror has ended") : opened.error();
  Result<Record> record = co_await reader.next();
  if (!record) co_return record.error();
  if (auto* wants = std::get_if<Wants>(&*record)) co_return std::move(*wants);
  co_return Error(ErrorCode::kCorrupt, "the input is not from 'cairn mirror pull'");
}

Task<Result<void>> BatchSender::complete_oldest_batch() {
  Batch batch = std::move(asked_.front());
  asked_.pop_front();
  const Result<Wants> wants = co_await read_wants();
  if (!wants) co_return wants.error();
  size_t index = 0;
  for (const Part& part : batch.parts) {
    for (const HashedRange& range : part.ranges) {
      if (!wants->has(index++)) continue;
      fetched_.push_back(start(reader_.fetch(part.file, range.offset, range.length), part.path));
      const Result<void> sent = co_await send_fetched(kFetchedRangesMax);
      if (!sent) co_return sent;
    }
  }
  Result<void> done = co_await send_fetched(0);
  if (done) done = co_await writer_.put(Checkpoint{std::move(batch.end)});
  co_return done;
}

Task<Result<void>> BatchSender::send_fetched(size_t left) {
  Result<void> done;
  for (; done && fetched_.size() > left; fetched_.pop_front()) {
    Result<Record> data = co_await std::move(fetched_.front());
    if (!data) co_return data.error();
    done = co_await writer_.put(std::move(*data));
  }
  co_return done;
}

}  // namespace cairn::mirror
