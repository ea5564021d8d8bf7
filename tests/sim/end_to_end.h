// What the tests of a complete simulated cluster share: whole files, written and read through mounts.
#pragma once

#include <algorithm>
#include <gtest/gtest.h>
#include <string>
#include <utility>

#include "tests/sim/sim_files.h"

namespace cairn {

inline Buffer pattern(size_t size, uint8_t seed) {
  Buffer buffer = Buffer::allocate(size);
  std::byte* const out = buffer.mutable_span().data();
  for (size_t i = 0; i < size; ++i)
    out[i] = static_cast<std::byte>((i * 31 + i / 4096 + seed) & 0xff);
  return buffer;
}

inline std::string text_of(const Payload& payload) {
  return std::string(flatten(payload).view());
}

inline Task<Result<InodeId>> write_file(FS& fs, std::string name, Buffer data, bool sync) {
  Result<OpenFile> file = co_await make_open_file(fs, name);
  if (!file) co_return file.error();
  constexpr size_t kPiece = 1 << 20;
  for (size_t at = 0; at < data.size(); at += kPiece) {
    Result<void> written = co_await fs.write(file->handle, at, data.slice(at, std::min(kPiece, data.size() - at)));
    if (!written) co_return written.error();
  }
  Result<void> done = co_await fs.flush(file->handle);
  if (done && sync) done = co_await fs.fsync(file->handle, false);
  co_await fs.release(file->handle);
  if (!done) co_return done.error();
  co_return file->inode;
}

inline Task<Result<Payload>> read_file_of(FS& fs, std::string name) {
  Result<Entry> entry = co_await fs.lookup(kRootInode, name);
  if (!entry) co_return entry.error();
  if (!entry->attributes.inode) co_return Error(ErrorCode::kNotFound, name);
  Result<FS::Opened> opened = co_await fs.open(entry->attributes.inode, {.read = true});
  if (!opened) co_return opened.error();
  Payload all;
  Result<void> failed;
  for (uint64_t at = 0; at < opened->attributes.size && failed;) {
    Result<Payload> piece = co_await fs.read(opened->handle, at, 1 << 20);
    if (!piece) failed = piece.error();
    if (!piece || piece->empty()) break;
    at += payload_size(*piece);
    for (Buffer& buffer : *piece)
      all.push_back(buffer);
  }
  co_await fs.release(opened->handle);
  if (!failed) co_return failed.error();
  co_return all;
}

#define ASSERT_DONE(result)                              \
  ASSERT_TRUE((result).has_value()) << "it did not end"; \
  ASSERT_TRUE((result)->has_value()) << (result)->error().message()

class EndToEnd : public testing::Test {
 protected:
  void write(SimCluster& cluster, const std::string& name, const Buffer& data, bool sync = true) {
    auto written = cluster.run<Result<InodeId>>(0, [&](FS& fs) { return write_file(fs, name, data, sync); });
    ASSERT_DONE(written);
  }
  void expect_content(SimCluster& cluster, size_t mount, const std::string& name, const Buffer& data) {
    auto read = cluster.run<Result<Payload>>(mount, [&](FS& fs) { return read_file_of(fs, name); });
    ASSERT_DONE(read);
    EXPECT_TRUE(text_of(**read) == data.view()) << name << ": other content";
  }
};

}  // namespace cairn
