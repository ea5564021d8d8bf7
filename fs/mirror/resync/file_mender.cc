#include "fs/mirror/resync/file_mender.h"

#include <algorithm>
#include <utility>

#include "fs/mirror/file_attributes.h"
#include "fs/mirror/listing.h"

namespace cairn::mirror {
namespace {

// The parts of a large file are read one after the other, so that the client reads ahead.
constexpr uint64_t kComparedBytesMax = kChunkSizeBytes;
constexpr uint64_t kComparedFilesMax = 32;
constexpr uint64_t kMendedFilesMax = 64;   // that are being closed
constexpr const char* kHoleName = "hole";  // in the work directory

Error unwanted_data() {
  return {ErrorCode::kCorrupt, "the source has not sent the data that the mirror has asked for"};
}

}  // namespace

FileMender::FileMender(Site& site, WorkDirectory& work, uint64_t read_bytes_per_second)
    : fs_(site.fs()),
      work_(work),
      reader_(site, tasks_, read_bytes_per_second),
      comparing_(site.world().executor(), kComparedBytesMax),
      closing_(site.world().executor(), kMendedFilesMax),
      tasks_(site.world().executor(), site.world().clock()) {}

Task<void> FileMender::stop() {
  co_await tasks_.stop();
  for (File& file : files_)
    co_await file.receiver.release();
}

// ---------------------------------------------------------------- comparing

Task<Result<void>> FileMender::open(FileReceiver file, std::string path) {
  const Result<Attributes> inode = co_await attributes_of(fs_, file.inode());
  files_.push_back({.receiver = file, .path = path, .size = inode ? inode->size : 0});
  co_return inode ? Result<void>() : error_at(path, inode.error());
}

Task<void> FileMender::compare(Hashes hashes) {
  const uint64_t bytes = std::max(hashes.end - hashes.offset, kComparedBytesMax / kComparedFilesMax);
  Semaphore::Permit turn = co_await comparing_.acquire(bytes);
  Promise<PartDifference> done(tasks_.executor());
  described_.emplace_back(Comparison{.ranges = hashes.ranges, .difference = done.future()});
  tasks_.spawn(compare_part(files_.back(), std::move(hashes), std::move(done), std::move(turn)));
}

Task<void> FileMender::compare_part(File file, Hashes hashes, Promise<PartDifference> done,
                                    Semaphore::Permit /*turn*/) {
  Result<PartDifference> difference = co_await reader_.compare(file.receiver.inode(), file.size, std::move(hashes));
  if (!difference) difference = error_at(file.path, difference.error());
  done.set(std::move(difference));
}

Task<Result<void>> FileMender::close(Close close) {
  const uint64_t size = close.attributes.size;
  described_.emplace_back(std::move(close));
  if (!files_.back().receiver.has_copied_more_than(size)) co_return Result<void>();
  (void)co_await comparing_.acquire(kComparedBytesMax);  // the file must not change while it is compared
  const Result<void> cut = co_await files_.back().receiver.cut_copy(size);
  co_return cut ? cut : error_at(files_.back().path, cut.error());
}

Task<Result<Wants>> FileMender::end_batch() {
  Wants wants;
  size_t index = 0;
  for (auto& item : described_) {
    auto* part = std::get_if<Comparison>(&item);
    if (part == nullptr) {
      changes_.emplace_back(std::move(std::get<Close>(item)));
      continue;
    }
    const Result<PartDifference> difference = co_await std::move(part->difference);
    if (!difference) co_return difference.error();
    for (const uint64_t chunk : difference->unreadable)
      changes_.emplace_back(Drop{chunk});
    changes_.insert(changes_.end(), difference->holes.begin(), difference->holes.end());
    for (size_t i = 0; i < part->ranges.size(); ++i, ++index) {
      if (!difference->wanted[i]) continue;
      wants.add(index);
      changes_.emplace_back(std::move(part->ranges[i]));
    }
  }
  described_.clear();
  changes_.emplace_back(Ask{});
  co_return wants;
}

// ---------------------------------------------------------------- changing

// RecordOrder ensures that a batch is open, so an Ask ends the loop.
Task<Result<void>> FileMender::make_changes() {
  for (; !failure_; changes_.pop_front()) {
    Result<void> done;
    if (const auto* drop = std::get_if<Drop>(&changes_.front())) {
      done = co_await drop_chunk(&files_.front(), drop->chunk_index);
    } else if (const auto* hole = std::get_if<Hole>(&changes_.front())) {
      done = co_await files_.front().receiver.punch(*hole);
    } else if (auto* close = std::get_if<Close>(&changes_.front())) {
      Semaphore::Permit turn = co_await closing_.acquire(1);
      tasks_.spawn(close_file(std::move(files_.front()), std::move(close->attributes), std::move(turn)));
      files_.pop_front();
    } else {
      co_return done;
    }
    if (!done) co_return error_at(files_.front().path, done.error());
  }
  co_return *failure_;
}

Task<Result<void>> FileMender::write(Data data) {
  Result<void> done = co_await make_changes();
  if (!done) co_return done;
  const auto* wanted = std::get_if<HashedRange>(&changes_.front());
  if (wanted == nullptr || wanted->offset != data.offset || wanted->length != data.bytes.size())
    co_return unwanted_data();
  changes_.pop_front();
  done = co_await files_.front().receiver.write(std::move(data));
  co_return done ? done : error_at(files_.front().path, done.error());
}

Task<Result<void>> FileMender::complete_batch() {
  const Result<void> done = co_await make_changes();
  if (!done) co_return done;
  if (!std::holds_alternative<Ask>(changes_.front())) co_return unwanted_data();
  changes_.pop_front();
  (void)co_await closing_.acquire(kMendedFilesMax);
  co_return failure_ ? *failure_ : done;
}

// Writing and punching both need the chunk. Cloning a hole over it does not, and keeps the rest of the file.
Task<Result<void>> FileMender::drop_chunk(File* file, uint64_t index) {
  const uint64_t offset = index * kChunkSizeBytes;
  if (file->size <= offset + kChunkSizeBytes) {
    const Result<AttributesView> cut = co_await fs_.set_attributes(file->receiver.inode(), {.size = offset});
    co_return cut ? Result<void>() : cut.error();
  }
  const Result<InodeId> work = co_await work_.find_or_create();
  if (!work) co_return work.error();
  Result<Entry> hole = co_await fs_.lookup(*work, kHoleName);
  if (hole && !hole->attributes.inode) hole = co_await fs_.make_node(*work, kHoleName, FileType::kRegular, 0600, 0, {});
  if (!hole) co_return hole.error();
  const Result<AttributesView> sized = co_await fs_.set_attributes(hole->attributes.inode, {.size = kChunkSizeBytes});
  if (!sized) co_return sized.error();
  Result<void> done = co_await file->receiver.copy_to(offset, hole->attributes.inode);
  co_return done;
}

Task<void> FileMender::close_file(File file, FileAttributes attributes, Semaphore::Permit /*turn*/) {
  const Result<void> closed = co_await file.receiver.close(std::move(attributes));
  if (!closed && !failure_) failure_ = error_at(file.path, closed.error());
}

}  // namespace cairn::mirror
