// StringPipe keeps a mirror's stream in memory. Its calls never wait.
#pragma once

#include <string>
#include <utility>

#include "fs/mirror/stream/pipe.h"

namespace cairn::mirror {

class StringPipe final : public Pipe {
 public:
  explicit StringPipe(std::string bytes = {}) : bytes_(std::move(bytes)) {}

  Task<Result<Buffer>> read(size_t size) override {
    const std::string_view part = std::string_view(bytes_).substr(read_, size);
    read_ += part.size();
    co_return Buffer::copy_of(part);
  }
  Task<Result<void>> write(Buffer bytes) override {
    bytes_.append(bytes.view());
    co_return Result<void>();
  }
  const std::string& bytes() const { return bytes_; }

 private:
  std::string bytes_;
  size_t read_ = 0;
};

}  // namespace cairn::mirror
