#include "chunkserver/coding/part_gathering.h"

#include <algorithm>
#include <fmt/format.h>
#include <tuple>

#include "common/base/bytes.h"

namespace cairn {

// A range past the end of a part consists of zeros, and costs nothing.
std::vector<uint8_t> PartGathering::candidates(uint16_t unused) const {
  std::vector<uint8_t> numbers;
  for (uint8_t number = 0; number < source_->layout.code().parts(); ++number) {
    if (number != lost_.number && (unused >> number & 1) == 0) numbers.push_back(number);
  }
  std::ranges::sort(numbers, {}, [this](uint8_t number) {
    const ServerId server = source_->where.parts.servers[number].server;
    const bool stored = lost_.offset < source_->layout.part_bytes(number);
    return std::tuple(stored, !server, source_->doubts(number) || reads_.avoids(server), !reads_.is_local(server),
                      number);
  });
  return numbers;
}

void PartGathering::note_error(uint8_t number, const Error& error) {
  failed_.note(number, error);
  errors_ += "; " + error.message();
}

Task<void> PartGathering::fetch_checksums(uint8_t parity) {
  const PartLayout& layout = source_->layout;
  const auto first = static_cast<uint32_t>((lost_.number * layout.stride() + lost_.offset) / kBlockSizeBytes);
  std::vector<uint32_t> checksums(lost_.length / kBlockSizeBytes);
  const uint32_t begin = layout.checksum_offset(first);
  const uint32_t end = layout.checksum_offset(first + static_cast<uint32_t>(checksums.size()));
  const auto from = static_cast<uint32_t>(begin - begin % kBlockSizeBytes);
  const Result<Blocks> blocks = co_await reads_.read(source_->part(parity), from, padded(end) - from);
  if (!blocks) co_return note_error(parity, blocks.error());
  ByteReader table(blocks->bytes.view().substr(begin - from));
  for (uint32_t& checksum : checksums)
    checksum = table.u32();
  gathered_.checksums = std::move(checksums);
  gathered_.parity = parity;
}

// `self` keeps this object alive.
Task<void> PartGathering::fetch([[maybe_unused]] std::shared_ptr<PartGathering> self, uint8_t number) {
  const Code& code = source_->layout.code();
  Result<Blocks> blocks = co_await reads_.read(source_->part(number), lost_.offset, lost_.length);
  if (blocks && number >= code.data && gathered_.checksums.empty()) co_await fetch_checksums(number);
  if (!blocks) note_error(number, blocks.error());
  if (blocks && gathered_.parts.size() < code.data) gathered_.parts.push_back({number, std::move(blocks->bytes)});
  --running_;
  changed_.notify_all();
}

Task<Result<PartGathering::Gathered>> PartGathering::gather(uint16_t unused) {
  const size_t needed = source_->layout.code().data;
  const std::vector<uint8_t> numbers = candidates(unused);
  const TimePoint late_at = tasks_.clock().now() + reads_.patience();
  bool late = false;
  for (size_t asked = 0; gathered_.parts.size() < needed;) {
    if (tasks_.stop_requested()) co_return Error(ErrorCode::kCancelled, "the chunkserver is shutting down");
    if (asked < numbers.size() && (late || gathered_.parts.size() + running_ < needed)) {
      ++running_;
      tasks_.spawn(fetch(shared_from_this(), numbers[asked++]));
    } else if (running_ == 0) {
      co_return Error(ErrorCode::kIo, fmt::format("chunk {} needs {} parts, but only {} can be read{}",
                                                  source_->where.chunk, needed, gathered_.parts.size(), errors_));
    } else if (late) {
      co_await changed_.wait();
    } else {
      const Result<void> changed = co_await changed_.wait_until(tasks_.clock(), late_at);
      late = !changed;
    }
  }
  // The parity that was used may have a damaged trailer, and a part with damaged parity an intact one.
  for (const uint8_t number : numbers) {
    const bool has_trailer = number >= needed && (failed_.absent >> number & 1) == 0;
    if (has_trailer && gathered_.checksums.empty()) co_await fetch_checksums(number);
  }
  if (gathered_.checksums.empty())
    co_return Error(ErrorCode::kIo, fmt::format("chunk {}: no checksums can be read{}", source_->where.chunk, errors_));
  co_return gathered_;
}

}  // namespace cairn
