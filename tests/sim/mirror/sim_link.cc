#include "tests/sim/mirror/sim_link.h"

#include "tests/sim/sleep_on.h"

namespace cairn::mirror {

namespace {
constexpr Duration kPollWire = 40ms;
constexpr size_t kUnreadBytesMax = 256 * kKiB;
}  // namespace

Task<Result<Buffer>> WireEnd::read(size_t size) {
  std::string& unread = wire_->unread.at(end_);
  std::string bytes;
  for (;;) {
    const size_t count = std::min(size - bytes.size(), unread.size());
    bytes.append(unread, 0, count);
    unread.erase(0, count);
    if (bytes.size() == size || wire_->is_closed) co_return Buffer::copy_of(bytes);
    co_await sleep_on(world_, kPollWire);
  }
}

Task<Result<void>> WireEnd::write(Buffer bytes) {
  std::string& unread = wire_->unread.at(1 - end_);
  while (!wire_->is_closed && unread.size() > kUnreadBytesMax)
    co_await sleep_on(world_, kPollWire);
  if (wire_->is_closed) co_return Error(ErrorCode::kUnavailable, "the link is cut");
  unread.append(bytes.view());
  wire_->carried_bytes += bytes.size();
  co_return Result<void>();
}

Task<std::string> WireEnd::close() {
  wire_->is_closed = true;
  co_return "";
}

}  // namespace cairn::mirror
