#include "fs/mirror/stream/stream_reader.h"

#include <fmt/core.h>
#include <utility>
#include <zstd.h>

#include "common/base/bytes.h"
#include "common/base/crc32c.h"
#include "common/base/printable.h"
#include "fs/mirror/stream/frames.h"

namespace cairn::mirror {

Task<Result<bool>> StreamReader::open() {
  const Result<Buffer> read = co_await pipe_.read(kStreamSignature.size());
  if (!read) co_return read.error();
  const std::string_view signature = read->view();
  read_bytes_ = signature.size();
  if (signature.empty() || signature == kStreamSignature) co_return !signature.empty();
  if (kStreamSignature.starts_with(signature))
    co_return Error(ErrorCode::kCorrupt, "the stream is cut off at its start");
  if (signature.starts_with(kStreamSignature.substr(0, kVersionInSignature + 1)))
    co_return Error(ErrorCode::kCorrupt, "the stream was changed as if it were text: transfer it without a terminal");
  if (signature.starts_with(kStreamSignature.substr(0, kVersionInSignature)))
    co_return Error(ErrorCode::kNotSupported, "the stream is from a later version of Cairn: upgrade this machine");
  co_return Error(ErrorCode::kCorrupt,
                  fmt::format("this is not a stream of Cairn: it begins with '{}'", printable(signature)));
}

Task<Result<Buffer>> StreamReader::read_exactly(size_t size) {
  Result<Buffer> bytes = co_await pipe_.read(size);
  if (!bytes) co_return bytes;
  read_bytes_ += bytes->size();
  if (bytes->size() == size) co_return bytes;
  co_return Error(ErrorCode::kCorrupt, fmt::format("the stream is cut off after {} bytes", read_bytes_));
}

Task<Result<void>> StreamReader::read_frame() {
  const Error damaged(ErrorCode::kCorrupt, fmt::format("the stream is damaged after byte {}", read_bytes_));
  const Result<Buffer> head = co_await read_exactly(kFrameHeadBytes);
  if (!head) co_return head.error();
  ByteReader numbers(head->view());
  const uint32_t stored = numbers.u32();
  const uint32_t size = numbers.u32();
  if (size > kFrameBytesMax || stored > size) co_return damaged;
  Result<Buffer> body = Buffer();
  if (stored > 0) body = co_await read_exactly(stored);
  if (!body) co_return body.error();
  checksum_ = crc32c(body->span(), crc32c(head->view().substr(0, kFrameSizesBytes), checksum_));
  if (checksum_ != numbers.u32()) co_return damaged;
  records_ = stored == size ? *body : Buffer::allocate(size);
  if (stored < size && ZSTD_decompress(records_.mutable_span().data(), size, body->data(), stored) != size)
    co_return damaged;
  co_return Result<void>();
}

Task<Result<Record>> StreamReader::next() {
  while (records_.empty()) {
    const Result<void> read = co_await read_frame();
    if (!read) co_return read.error();
  }
  Result<Record> record = take_record(records_);
  Result<void> accepted = record ? order_.accept(*record) : record.error();
  if (accepted && ends_stream(*record) && !records_.empty())
    accepted = Error(ErrorCode::kCorrupt, "the stream has records after its end");
  if (!accepted) co_return accepted.error();
  co_return record;
}

}  // namespace cairn::mirror
