#include "fs/admin/mirror/descriptor_pipe.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <fcntl.h>
#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>
#include <utility>

#include "common/base/error_words.h"
#include "common/base/quantity.h"
#include "common/base/units.h"

namespace cairn {

namespace {
constexpr std::chrono::milliseconds kPollTime(200);
constexpr size_t kErrorBytesKept = 500;
constexpr size_t kBlockBytesMax = 4 * kMiB;  // above all frames that `send` writes
constexpr size_t kBlockBytesMin = 64 * kKiB;

// A tape refuses a read that is shorter than its next block, and a socket of packets drops the rest.
bool may_have_blocks(int descriptor) {
  struct stat found{};
  return ::fstat(descriptor, &found) == 0 && (S_ISCHR(found.st_mode) || S_ISSOCK(found.st_mode));
}

bool is_retried(int error) {
  return error == EINTR || error == EAGAIN;
}
}  // namespace

DescriptorPipe::DescriptorPipe(World& world, Descriptors descriptors, Duration patience, TaskGroup& stopper)
    : descriptors_(descriptors),
      patience_(patience),
      stopper_(stopper),
      reader_(world.make_pool("pipe-read", 1)),
      writer_(world.make_pool("pipe-write", 1)) {
  // With room for a whole frame, both ends work at the same time. Other descriptors than pipes refuse this.
  for (const int descriptor : {descriptors.input, descriptors.output})
    (void)::fcntl(descriptor, F_SETPIPE_SZ, static_cast<int>(kMiB));
  if (may_have_blocks(descriptors.input)) block_ = Buffer::allocate(kBlockBytesMax);
}

// Counts the waits instead of the time, which also passes while this process is stopped.
template <class Step>
Task<Result<size_t>> DescriptorPipe::repeat(BlockingPool& pool, size_t size, Step step) {
  size_t done = 0;
  for (Duration silent{}; done < size && !(&pool == reader_.get() && input_ended_);) {
    if (stopper_.stop_requested()) co_return Error(ErrorCode::kCancelled, "it was interrupted");
    if (patience_ != Duration::zero() && silent >= patience_) {
      const std::string time = duration_text(static_cast<uint64_t>(patience_ / 1ms));
      co_return Error(ErrorCode::kTimeout, "the other site has been silent for " + time);
    }
    const Result<size_t> now = co_await pool.run([step, done] { return step(done); });
    if (!now) co_return Error(now.code(), in_words(now.error()));
    silent = *now == done ? silent + kPollTime : Duration::zero();
    done = *now;
  }
  co_return done;
}

Task<Result<Buffer>> DescriptorPipe::read(size_t size) {
  const Buffer bytes = Buffer::allocate(size);
  const Result<size_t> done =
      co_await repeat(*reader_, size, [this, bytes](size_t from) { return read_some(bytes, from); });
  if (!done) co_return done.error();
  co_return bytes.slice(0, *done);
}

Task<Result<void>> DescriptorPipe::write(Buffer bytes) {
  const Result<size_t> done =
      co_await repeat(*writer_, bytes.size(), [this, bytes](size_t from) { return write_some(bytes, from); });
  co_return done ? Result<void>() : done.error();
}

Result<size_t> DescriptorPipe::read_some(Buffer bytes, size_t done) {
  while (done < bytes.size() && !input_ended_) {
    if (unread_.empty()) {
      std::array ready{pollfd{.fd = descriptors_.input, .events = POLLIN},
                       pollfd{.fd = descriptors_.errors, .events = POLLIN}};
      if (::poll(ready.data(), ready.size(), kPollTime.count()) <= 0) break;
      if (ready[1].revents != 0) read_errors();
      if (ready[0].revents == 0) break;
    }
    const ssize_t size = read_input(bytes.mutable_span().subspan(done));
    if (size < 0 && !is_retried(errno)) return errno_error("reading the stream");
    input_ended_ = size == 0;
    done += static_cast<size_t>(std::max<ssize_t>(size, 0));
  }
  return done;
}

// Returns like read(2). Some controllers of tapes refuse long reads, so a refused read is repeated at half its length.
ssize_t DescriptorPipe::read_input(std::span<std::byte> into) {
  if (block_.empty()) return ::read(descriptors_.input, into.data(), into.size());
  while (unread_.empty()) {
    const ssize_t size = ::read(descriptors_.input, block_.mutable_span().data(), block_.size());
    if (size > 0) {
      unread_ = block_.slice(0, static_cast<size_t>(size));
    } else if (size < 0 && (errno == EINVAL || errno == EBUSY || errno == EOVERFLOW) &&
               block_.size() > kBlockBytesMin) {
      block_ = block_.slice(0, block_.size() / 2);
    } else {
      return size;
    }
  }
  const size_t size = std::min(into.size(), unread_.size());
  std::ranges::copy(unread_.span().first(size), into.begin());
  unread_ = unread_.slice(size, unread_.size() - size);
  return static_cast<ssize_t>(size);
}

Result<size_t> DescriptorPipe::write_some(const Buffer& bytes, size_t done) const {
  pollfd ready{.fd = descriptors_.output, .events = POLLOUT};
  while (done < bytes.size() && ::poll(&ready, 1, kPollTime.count()) > 0) {
    const ssize_t size = ::write(descriptors_.output, bytes.data() + done, bytes.size() - done);
    if (size < 0 && errno == EPIPE) return Error(ErrorCode::kUnavailable, "the reader of the stream has ended");
    if (size < 0 && !is_retried(errno)) return errno_error("writing the stream");
    done += static_cast<size_t>(std::max<ssize_t>(size, 0));
  }
  return done;
}

void DescriptorPipe::read_errors() {
  std::array<char, 64 * kKiB> text{};
  const ssize_t size = ::read(descriptors_.errors, text.data(), text.size());
  if (size == 0 || (size < 0 && !is_retried(errno))) descriptors_.errors = -1;
  errors_.append(text.data(), static_cast<size_t>(std::max<ssize_t>(size, 0)));
  if (errors_.size() > kErrorBytesKept) errors_.erase(0, errors_.size() - kErrorBytesKept);
}

std::string DescriptorPipe::last_errors() {
  if (descriptors_.errors >= 0) read_errors();
  return errors_;
}

}  // namespace cairn
