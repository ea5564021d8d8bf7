// Owns a file descriptor.
#pragma once

#include <unistd.h>
#include <utility>

namespace cairn {

class Descriptor {
 public:
  // `fd` may be negative: the result of a failed open(2).
  explicit Descriptor(int fd) : fd_(fd) {}
  Descriptor(Descriptor&& other) noexcept : fd_(std::exchange(other.fd_, -1)) {}
  ~Descriptor() {
    if (fd_ >= 0) ::close(fd_);
  }
  int get() const { return fd_; }

 private:
  int fd_;
};

}  // namespace cairn
