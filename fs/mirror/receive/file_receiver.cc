#include "fs/mirror/receive/file_receiver.h"

#include <utility>

#include "fs/mirror/file_attributes.h"

namespace cairn::mirror {

Task<Result<void>> FileReceiver::open() {
  if (handle_ != 0) co_return Result<void>();
  const Result<FileSystem::Opened> opened = co_await fs_->open(inode_, {.write = true});
  if (!opened) co_return opened.error();
  handle_ = opened->handle;
  co_return Result<void>();
}

Task<Result<void>> FileReceiver::empty() {
  const Result<AttributesView> emptied = co_await fs_->set_attributes(inode_, {.size = 0});
  co_return emptied ? Result<void>() : emptied.error();
}

Task<Result<void>> FileReceiver::copy(InodeId source) {
  Result<void> done = co_await empty();
  if (done) done = co_await copy_to(0, source);
  co_return done;
}

Task<Result<void>> FileReceiver::copy_to(uint64_t start, InodeId source) {
  Result<void> done = co_await open();
  if (!done) co_return done;
  const Result<FileSystem::Opened> from = co_await fs_->open(source, {.read = true, .no_atime = true});
  if (!from) co_return from.error();
  const uint64_t size = from->attributes.size;
  copied_bytes_ = size;
  if (size > kCopiedBytesMax) done = Error(ErrorCode::kCorrupt, "its previous version is too large to be copied");
  for (uint64_t offset = 0; done && offset < size;) {
    const Result<uint64_t> copied =
        co_await fs_->copy_range(from->handle, offset, handle_, start + offset, size - offset, {});
    if (!copied || *copied == 0)
      done = copied ? Error(ErrorCode::kIo, "its previous version has ended") : copied.error();
    offset += copied.value_or(0);
  }
  co_await fs_->release(from->handle);
  fs_->forget(source);
  co_return done;
}

Task<Result<void>> FileReceiver::cut_copy(uint64_t size) {
  if (!has_copied_more_than(size)) co_return Result<void>();
  const Result<AttributesView> cut = co_await fs_->set_attributes(inode_, {.size = size});
  co_return cut ? Result<void>() : cut.error();
}

Task<Result<void>> FileReceiver::write(Data data) {
  Result<void> done = co_await open();
  if (done) done = co_await fs_->write(handle_, data.offset, std::move(data.bytes));
  co_return done;
}

Task<Result<void>> FileReceiver::punch(Hole hole) {
  Result<void> done = co_await open();
  if (done)
    done = co_await fs_->change_range(handle_, FileSystem::RangeChange::kPunch, hole.offset, hole.length, true, {});
  co_return done;
}

Task<Result<void>> FileReceiver::close(FileAttributes attributes) {
  Result<void> done = co_await set_attributes(*fs_, inode_, std::move(attributes));
  if (done && handle_ != 0) done = co_await fs_->flush(handle_);
  co_await release();
  co_return done;
}

Task<void> FileReceiver::release() {
  if (handle_ != 0) co_await fs_->release(std::exchange(handle_, 0));
  fs_->forget(inode_);
}

}  // namespace cairn::mirror
