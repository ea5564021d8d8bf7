// The connection between `pull` and `serve` in the simulator. Its ends poll, because they run on different nodes.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <string>

#include "fs/mirror/service/pull.h"

namespace cairn::mirror {

struct Wire {
  std::array<std::string, 2> unread;  // by the end that reads
  bool is_closed = false;
  uint64_t carried_bytes = 0;
};

// Closes the wire when it is destroyed, as the end of a process does.
class WireEnd final : public SourceLink {
 public:
  WireEnd(World& world, std::shared_ptr<Wire> wire, size_t end) : world_(world), wire_(std::move(wire)), end_(end) {}
  ~WireEnd() override { wire_->is_closed = true; }
  WireEnd(const WireEnd&) = delete;
  WireEnd& operator=(const WireEnd&) = delete;

  Task<Result<Buffer>> read(size_t size) override;
  Task<Result<void>> write(Buffer bytes) override;
  Task<std::string> close() override;

 private:
  World& world_;
  std::shared_ptr<Wire> wire_;
  size_t end_;
};

}  // namespace cairn::mirror
