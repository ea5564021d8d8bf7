// WaitableFd: a file descriptor in the loop's reactor. Coroutines can wait until it is readable or writable. Internal
// to common/runtime, because it includes Asio.
//
// The stream's coroutines and Asio's pending operations share it, so that neither uses freed memory: a coroutine that
// is destroyed while it waits is forgotten, and closing the descriptor resumes its waiters. Loop thread only. At most
// one waiter per direction.
#pragma once

#include <coroutine>
#include <memory>
#include <unistd.h>
#include <utility>

#include <boost/asio/io_context.hpp>
#include <boost/asio/posix/stream_descriptor.hpp>

#include "common/base/check.h"
#include "common/base/result.h"
#include "common/runtime/read_predictor.h"

namespace cairn {

class WaitableFd : public std::enable_shared_from_this<WaitableFd> {
 public:
  enum class For { kRead, kWrite };

  // Takes ownership of the descriptor, which must be non-blocking. Closes it if epoll cannot take it.
  static Result<std::shared_ptr<WaitableFd>> make(boost::asio::io_context& io, int fd) {
    std::shared_ptr<WaitableFd> made(new WaitableFd(io));
    boost::system::error_code error;
    made->descriptor_.assign(fd, error);
    if (!error) return made;
    ::close(fd);
    return Error(from_errno(error.value()), "registering with epoll: " + error.message());
  }

  int fd() { return descriptor_.native_handle(); }
  bool closed() const { return closed_; }
  // Why it was closed. Its waiters return this error.
  const Error& reason() const { return reason_; }
  // Only the first call has an effect. The loop resumes the waiters, not this call.
  void close(Error reason) {
    if (closed_) return;
    closed_ = true;
    reason_ = std::move(reason);
    boost::system::error_code ignored;
    descriptor_.close(ignored);
  }

  // Passes the descriptor to another loop, and closes this object. No coroutine may be waiting here.
  Result<std::shared_ptr<WaitableFd>> move_to(boost::asio::io_context& io) {
    closed_ = true;
    return make(io, descriptor_.release());
  }

  // `co_await fd->ready(For::kRead)` resumes when the descriptor may be readable, or was closed: check closed() first.
  class Ready {
   public:
    Ready(std::shared_ptr<WaitableFd> fd, For direction) : fd_(std::move(fd)), direction_(direction) {}
    Ready(const Ready&) = delete;
    Ready& operator=(const Ready&) = delete;
    ~Ready() {
      if (waiting_) fd_->waiter(direction_) = {};
    }
    bool await_ready() const noexcept { return fd_->closed_; }
    void await_suspend(std::coroutine_handle<> handle) {
      CHECK(!fd_->waiter(direction_));  // a stream allows one read and one write at a time
      waiting_ = true;
      fd_->waiter(direction_) = handle;
      fd_->arm(direction_);
    }
    void await_resume() noexcept { waiting_ = false; }

   private:
    std::shared_ptr<WaitableFd> fd_;
    For direction_;
    bool waiting_ = false;
  };
  Ready ready(For direction) { return Ready(shared_from_this(), direction); }

  ReadPredictor reads;  // for the stream's reader

 private:
  using Descriptor = boost::asio::posix::stream_descriptor;
  explicit WaitableFd(boost::asio::io_context& io) : descriptor_(io) {}
  std::coroutine_handle<>& waiter(For direction) { return waiters_[direction == For::kWrite]; }
  void arm(For direction) {
    bool& armed = armed_[direction == For::kWrite];
    if (armed) return;  // armed for a waiter that was destroyed; serves this one, too
    armed = true;
    descriptor_.async_wait(direction == For::kWrite ? Descriptor::wait_write : Descriptor::wait_read,
                           [self = shared_from_this(), direction](boost::system::error_code) {
                             self->armed_[direction == For::kWrite] = false;
                             std::coroutine_handle<> waiter = std::exchange(self->waiter(direction), {});
                             if (waiter) waiter.resume();
                           });
  }

  Descriptor descriptor_;
  bool closed_ = false;
  Error reason_{ErrorCode::kCancelled};
  std::coroutine_handle<> waiters_[2];
  bool armed_[2] = {false, false};
};

}  // namespace cairn
