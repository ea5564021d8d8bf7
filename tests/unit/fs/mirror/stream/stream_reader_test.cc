#include <gtest/gtest.h>
#include <string>
#include <vector>

#include "fs/mirror/stream/frames.h"
#include "tests/support/stream_bytes.h"

namespace cairn::mirror {
namespace {

Begin difference() {
  return {.base = {.epoch = 1}, .target = {.epoch = 2}, .name = "state"};
}

std::vector<Record> with_file(std::vector<Record> in_file, const std::string& name = "file") {
  std::vector<Record> records{difference(), Checkpoint{"one"}, Select{}, Create{.name = name}, Checkpoint{"two"}};
  records.insert(records.end(), in_file.begin(), in_file.end());
  records.insert(records.end(), {Close{}, Close{}, End{}});
  return records;
}

std::string small_stream() {
  return stream_of(with_file({Data{.offset = 7, .bytes = Buffer::copy_of(std::string(5000, 'x'))}}));
}

bool is_refused(std::vector<Record> records) {
  return records_of(stream_of(std::move(records))).failed_with(ErrorCode::kCorrupt);
}

TEST(StreamReader, ReadsWhatWasWritten) {
  const std::string stream = small_stream();
  EXPECT_LT(stream.size(), 300U) << "it is compressed";
  const Result<std::vector<Record>> records = records_of(stream);
  ASSERT_TRUE(records);
  EXPECT_EQ(std::get<Data>(records->at(5)).bytes.view(), std::string(5000, 'x'));
  EXPECT_EQ(stream_of(*records), stream);
}

TEST(StreamReader, FindsEveryCutAndEveryChangedByte) {
  const std::string stream = small_stream();
  for (size_t at = 0; at < stream.size(); ++at) {
    EXPECT_FALSE(records_of(stream.substr(0, at))) << at;
    std::string changed = stream;
    changed[at] = static_cast<char>(changed[at] ^ 0x10);
    EXPECT_FALSE(records_of(changed)) << at;
  }
}

TEST(StreamReader, FindsARepeatedOrMissingFrame) {
  const Record checkpoint = Checkpoint{"same"};
  const size_t begin = stream_of({difference(), checkpoint}).size() - kFrameHeadBytes;  // it ends with an empty frame
  const size_t end = stream_of({difference(), checkpoint, checkpoint}).size() - kFrameHeadBytes;
  const std::string stream = stream_of({difference(), checkpoint, checkpoint, End{}});
  EXPECT_TRUE(records_of(stream));
  EXPECT_FALSE(records_of(stream.substr(0, end) + stream.substr(begin)));
  EXPECT_FALSE(records_of(stream.substr(0, begin) + stream.substr(end)));
}

TEST(StreamReader, RefusesNamesThatLeaveTheirDirectory) {
  for (const std::string& name : {std::string(".."), std::string("."), std::string("a/b"), std::string(),
                                  std::string("a\0b", 3), std::string(256, 'n')}) {
    EXPECT_TRUE(is_refused(with_file({}, name))) << name;
    EXPECT_TRUE(is_refused({difference(), Path{.names = {name}}, End{}})) << name;
  }
  EXPECT_TRUE(is_refused({difference(), Path{.kept = 1}, End{}}));
  EXPECT_TRUE(is_refused({difference(), Leave{}, End{}})) << "the top itself";
}

TEST(StreamReader, RefusesRecordsInTheWrongPlace) {
  EXPECT_TRUE(is_refused({End{}}));
  EXPECT_TRUE(is_refused({difference(), difference(), End{}}));
  EXPECT_TRUE(is_refused({difference(), Close{}, End{}}));
  EXPECT_TRUE(is_refused({difference(), Select{}, End{}}));
  EXPECT_TRUE(is_refused({difference(), Select{}, Hole{.length = 1}, Close{}, End{}}));
  EXPECT_TRUE(is_refused({difference(), Select{}, Close{}, Path{.names = {"a"}}, Leave{}, End{}}));
}

TEST(StreamReader, BoundsAndOrdersTheRecordsOfAResync) {
  const auto refuses = [](const std::vector<Record>& middle) {
    std::vector<Record> records{Resync{}, Begin{.target = {.epoch = 2}, .name = "state"}};
    records.insert(records.end(), middle.begin(), middle.end());
    records.insert(records.end(), {Ask{}, Checkpoint{}, End{}});
    return is_refused(std::move(records));
  };
  const Create file{.name = "file"};
  const HashedRange range{.length = 10, .hash = std::string(kRangeHashBytes, 'h')};
  EXPECT_FALSE(refuses({Names{.are_last = true}, file, Hashes{.end = 10, .ranges = {range}}, Close{}}));
  EXPECT_TRUE(refuses({Close{}})) << "it would leave the top";
  EXPECT_TRUE(refuses({Names{}, file, Close{}}));
  EXPECT_TRUE(refuses({Hashes{.end = 10}}));
  EXPECT_TRUE(refuses({file, Hashes{.end = 9, .ranges = {range}}, Close{}}));
  EXPECT_TRUE(refuses({file, Hashes{.end = 20, .ranges = {range, range}}, Close{}}));
  EXPECT_TRUE(refuses({Data{.bytes = Buffer::copy_of("early")}}));
  EXPECT_TRUE(refuses({Checkpoint{}}));
  EXPECT_TRUE(refuses({Ask{}}));
  EXPECT_TRUE(refuses({Ask{}, Ask{}, Ask{}, Checkpoint{}, Checkpoint{}, Checkpoint{}}));
  std::vector<Record> endless;
  for (uint64_t i = 0; i <= kBatchWeightMax; ++i)
    endless.insert(endless.end(), {file, Close{}});
  EXPECT_TRUE(refuses(endless));
}

TEST(StreamReader, RefusesValuesBeyondTheLimits) {
  EXPECT_TRUE(is_refused(with_file({Hole{.offset = UINT64_MAX, .length = 2}})));
  FileAttributes attributes;
  for (int i = 0; i < 10'000; ++i)
    attributes.xattrs["user." + std::to_string(i)];
  EXPECT_TRUE(is_refused({difference(), End{.top = attributes}}));
}

}  // namespace
}  // namespace cairn::mirror
