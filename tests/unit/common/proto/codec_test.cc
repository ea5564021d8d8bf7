#include "common/proto/codec.h"

#include <cstdint>
#include <gtest/gtest.h>
#include <string>
#include <string_view>

#include "common/base/random.h"
#include "common/proto/methods.h"
#include "tests/unit/common/proto/plain_value.h"

namespace cairn {
namespace {

using testing::random_value;
using testing::same;

// ---- all types

template <class T>
void expect_round_trip() {
  auto random = make_seeded_random(0xC0DEC);
  for (int i = 0; i < 300; i++) {
    const T value = random_value<T>(*random);
    const std::string bytes = encode(value);
    Result<T> decoded = decode<T>(bytes);
    ASSERT_TRUE(decoded.has_value()) << decoded.error().message();
    ASSERT_TRUE(same(*decoded, value)) << "value " << i;
    ASSERT_EQ(encode(*decoded), bytes) << "value " << i;
  }
}

#define CAIRN_TEST_ROUND_TRIP(type)      \
  TEST(RoundTripKeepsEveryField, type) { \
    expect_round_trip<type>();           \
  }
CAIRN_MESSAGES(CAIRN_TEST_ROUND_TRIP)

// One segment with one word: the root is a struct without fields, or is missing.
const std::string kStructWithoutFields("\0\0\0\0\1\0\0\0\xfc\xff\xff\xff\0\0\0\0", 16);
const std::string kNoStruct("\0\0\0\0\1\0\0\0\0\0\0\0\0\0\0\0", 16);

// If an older sender does not know a field, the field must get its default value.
template <class T>
void expect_default_of_empty_message() {
  for (const std::string& bytes : {kStructWithoutFields, kNoStruct}) {
    Result<T> decoded = decode<T>(bytes);
    if (std::is_same_v<T, MetaOp> || std::is_same_v<T, MutateRequest>) {
      EXPECT_TRUE(decoded.failed_with(ErrorCode::kBadMessage)) << "a missing operation must be refused";
      continue;
    }
    ASSERT_TRUE(decoded.has_value()) << decoded.error().message();
    EXPECT_TRUE(same(*decoded, T()));
  }
}

#define CAIRN_TEST_DEFAULT(type)             \
  TEST(MissingFieldsReadAsDefaults, type) {  \
    expect_default_of_empty_message<type>(); \
  }
CAIRN_MESSAGES(CAIRN_TEST_DEFAULT)

// ---- encoded bytes

std::string to_hex(std::string_view bytes) {
  static constexpr char kDigits[] = "0123456789abcdef";
  std::string hex;
  for (size_t i = 0; i < bytes.size(); i++) {
    if (i > 0 && i % 8 == 0) hex += ' ';
    hex += kDigits[static_cast<uint8_t>(bytes[i]) >> 4];
    hex += kDigits[static_cast<uint8_t>(bytes[i]) & 15];
  }
  return hex;
}

Attributes some_attributes() {
  return {.inode = InodeId(0x1122334455667788),
          .type = FileType::kDirectory,
          .mode = 02755,
          .uid = 1000,
          .gid = 100,
          .nlink = 3,
          .rdev = 0,
          .size = 7,
          .allocated_bytes = 4096,
          .atime = 1,
          .mtime = -2,
          .ctime = 3,
          .btime = 4,
          .change = 5,
          .data_change = 6,
          .goal = 3,
          .min_copies = 2};
}

std::string from_hex(std::string_view hex) {
  std::string bytes;
  for (size_t i = 0; i + 1 < hex.size(); ++i) {
    if (hex[i] == ' ') continue;
    bytes += static_cast<char>(std::stoi(std::string(hex.substr(i, 2)), nullptr, 16));
    ++i;
  }
  return bytes;
}

// For a message that has got more fields since: the bytes of the release must still mean the same.
template <class T>
void expect_means(std::string_view hex, const T& value) {
  const Result<T> decoded = decode<T>(from_hex(hex));
  ASSERT_TRUE(decoded.has_value()) << decoded.error().message();
  EXPECT_TRUE(same(*decoded, value));
}

// If one of these tests fails, the format has changed: other versions and existing logs can no longer be read.
TEST(BytesStayAsTheyAre, LookupRequest) {
  expect_means(
      "0000000006000000 0000000003000100 0100000000000000 0200000000000000 0000000000000000 0100000022000000 "
      "66696c6500000000",
      LookupRequest{.session = SessionId(1), .parent = InodeId(2), .name = "file"});
}

TEST(BytesStayAsTheyAre, EntryReply) {
  expect_means(
      "0000000018000000 0000000001000600 0000000000000000 140000000d000000 0000000000000000 4000000003000000 "
      "4900000002000000 0000000000000000 0000000000000000 8877665544332211 03000302ed050000 e803000064000000 "
      "0300000000000000 0700000000000000 0010000000000000 "
      "0100000000000000 feffffffffffffff 0300000000000000 0400000000000000 0500000000000000 0600000000000000 "
      "0000000000000000 e803000000000000 0200000000000000 0900000000000000",
      EntryReply{.attributes = some_attributes(), .lease = {.duration_ms = 1000, .term = 2, .sequence = 9}});
}

TEST(BytesStayAsTheyAre, MutateRequestWithCreate) {
  CreateOp create{.parent = InodeId(2), .name = "a.txt", .mode = 0644, .uid = 10, .gid = 20, .open = true};
  MutateRequest request{
      .session = SessionId(1), .sequence = 5, .first_unacknowledged = 4, .now = 1700000000000000000, .op = create};
  expect_means(
      "0000000010000000 0000000004000100 0100000000000000 0500000000000000 0400000000000000 00002a36fe9c9717 "
      "0000000001000100 0100000000000000 0000000005000200 0200000000000000 00000100a4010000 0a00000014000000 "
      "0000000000000000 0000000000000000 050000002a000000 0500000002000000 612e747874000000",
      request);
}

TEST(BytesStayAsTheyAre, MetaOpWithSetAttributes) {
  EXPECT_EQ(to_hex(encode(MetaOp(SetAttributesOp{.inode = InodeId(2), .gid = 0, .size = 10, .mtime_now = true}))),
            "000000000a000000 0000000001000100 0600000000000000 0000000006000100 0200000000000000 8c00000000000000 "
            "0000000000000000 0a00000000000000 0000000000000000 0000000000000000 0000000000000000");
}

TEST(BytesStayAsTheyAre, MetaOpWithCommit) {
  CommitOp commit{.inode = InodeId(2), .size_at_least = 4096, .mtime = -1};
  commit.chunks.push_back(
      {.index = 1, .chunk = ChunkId(0xABCD), .version = 3, .allocated_bytes = 4096, .length = 4096, .seal = true});
  expect_means(
      "000000000f000000 0000000001000100 0900000000000000 0000000004000200 0200000000000000 0300000000000000 "
      "0010000000000000 ffffffffffffffff 050000002f000000 0000000000000000 0400000005000000 0100000000100000 "
      "cdab000000000000 0300000000000000 0200000000100000 0000000000000000",
      MetaOp(commit));
}

TEST(BytesStayAsTheyAre, ChunkWriteRequest) {
  ChunkWriteRequest request{.capability = "cap",
                            .chunk = ChunkId(0xABCD),
                            .version = 3,
                            .sequence = 8,
                            .kind = WriteKind::kZero,
                            .offset = 4096,
                            .length = 8192,
                            .checksums = {0x11223344, 0x55667788},
                            .sync = true,
                            .inode = InodeId(2),
                            .index = 1,
                            .file_size_bytes = 12288,
                            .chain = {{.server = ServerId(0xFF), .address = "h:1"}}};
  expect_means(
      "0000000012000000 0000000008000300 cdab000000000000 0300000000000000 0800000000000000 0200010000100000 "
      "0020000001000000 0200000000000000 0030000000000000 0000000000000000 090000001a000000 0900000014000000 "
      "0900000017000000 6361700000000000 4433221188776655 0400000001000100 ff00000000000000 0100000022000000 "
      "683a310000000000",
      request);
}

TEST(BytesStayAsTheyAre, ChunkWriteManyRequest) {
  ChunkWriteManyRequest request{
      .common = {.chunk = ChunkId(0xABCD), .version = 3, .sequence = 8, .checksums = {0x11223344}},
      .ranges = {{.offset = 4096, .length = 8}, {.offset = 0x5000, .length = 0x20}}};
  expect_means(
      "0000000013000000 0000000000000200 0400000008000300 3500000017000000 cdab000000000000 0300000000000000 "
      "0800000000000000 0000000000000000 0000000000000000 0000000000000000 0000000000000000 0000000000000000 "
      "0900000002000000 050000000c000000 0500000007000000 4433221100000000 0000000001000100 0800000001000000 "
      "0010000008000000 0050000020000000",
      request);
}

TEST(BytesStayAsTheyAre, HeartbeatRequest) {
  HeartbeatRequest request{.server = ServerId(0xFF),
                           .incarnation = 6,
                           .space = {.total_bytes = 1000, .free_bytes = 900, .chunks = 2, .stores = 1},
                           .bad_chunks = {ChunkId(0xABCD)}};
  expect_means(
      "0000000010000000 0000000005000200 ff00000000000000 0600000000000000 0000000000000000 0000000000000000 "
      "0000000000000000 0400000005000200 1d0000000d000000 e803000000000000 8403000000000000 0200000000000000 "
      "0100000000000000 0000000000000000 0500000006000000 0000000000000000 cdab000000000000",
      request);
}

// ---- compatibility and sizes

TEST(Codec, ChunksInLogsFromBeforeIndexesGrewAreRead) {
  // Chunk 0xABCD at index 1, in a struct without `wideIndex`.
  Result<MetaOp> op = decode<MetaOp>(
      from_hex("000000000d000000 0000000001000100 0900000000000000 0000000004000100 0200000000000000 0300000000000000 "
               "0010000000000000 ffffffffffffffff 0100000027000000 0400000004000000 0100000000100000 cdab000000000000 "
               "0300000000000000 0200000000100000"));
  ASSERT_TRUE(op.has_value()) << op.error().message();
  const CommitOp& commit = std::get<CommitOp>(*op);
  ASSERT_EQ(commit.chunks.size(), 1u);
  EXPECT_EQ(commit.chunks[0].index, 1u);
  EXPECT_EQ(commit.chunks[0].chunk, ChunkId(0xABCD));
  EXPECT_EQ(commit.chunks[0].length, 4096u);
}

TEST(Codec, MissingFieldsHaveTheirDefaults) {
  Result<HeartbeatRequest> beat = decode<HeartbeatRequest>(from_hex(
      "000000000b000000 0000000002000200 ff00000000000000 0600000000000000 0400000004000100 150000000d000000 "
      "e803000000000000 8403000000000000 0200000000000000 0100000000000000 0100000006000000 cdab000000000000"));
  ASSERT_TRUE(beat.has_value()) << beat.error().message();
  EXPECT_EQ(beat->space.free_bytes, 900u);
  EXPECT_EQ(beat->bad_chunks, std::vector{ChunkId(0xABCD)});
  EXPECT_EQ(beat->copy_bytes_per_second, 0u);
  EXPECT_TRUE(beat->space.disks.empty());
}

TEST(Codec, HeartbeatsWithoutSpaceBeingFreedAreRead) {
  Result<HeartbeatRequest> beat = decode<HeartbeatRequest>(
      from_hex("000000000e000000 0000000004000200 ff00000000000000 0600000000000000 0000000000000000 0000000000000000 "
               "0400000004000200 190000000d000000 e803000000000000 8403000000000000 0200000000000000 0100000000000000 "
               "0500000006000000 0000000000000000 cdab000000000000"));
  ASSERT_TRUE(beat.has_value()) << beat.error().message();
  EXPECT_EQ(beat->space.free_bytes, 900u);
  EXPECT_EQ(beat->space.freeing_bytes, 0u);
  EXPECT_EQ(beat->bad_chunks, std::vector{ChunkId(0xABCD)});
}

TEST(Codec, FieldsOfANewerSenderAreSkipped) {
  // A GetAttributesRequest {session 1, inode 2} with another number and a pointer, which this version does not know.
  const std::string bytes(
      "\0\0\0\0\5\0\0\0"
      "\0\0\0\0\3\0\1\0"
      "\1\0\0\0\0\0\0\0"
      "\2\0\0\0\0\0\0\0"
      "\3\0\0\0\0\0\0\0"
      "\0\0\0\0\0\0\0\0",
      48);
  Result<GetAttributesRequest> decoded = decode<GetAttributesRequest>(bytes);
  ASSERT_TRUE(decoded.has_value()) << decoded.error().message();
  EXPECT_EQ(decoded->session, SessionId(1));
  EXPECT_EQ(decoded->inode, InodeId(2));
}

TEST(Codec, BytesNeedNoAlignment) {
  auto random = make_seeded_random(7);
  const auto value = random_value<EntryReply>(*random);
  const std::string shifted = "x" + encode(value);
  Result<EntryReply> decoded = decode<EntryReply>(std::string_view(shifted).substr(1));
  ASSERT_TRUE(decoded.has_value()) << decoded.error().message();
  EXPECT_TRUE(same(*decoded, value));
}

TEST(Codec, MessagesOfSeveralSegmentsRoundTrip) {
  ReadDirectoryReply page;
  auto random = make_seeded_random(8);
  for (int i = 0; i < 2000; i++)
    page.entries.push_back(random_value<DirectoryEntry>(*random));
  const std::string bytes = encode(page);
  ASSERT_NE(bytes.substr(0, 4), std::string(4, '\0')) << "the message must need several segments";
  Result<ReadDirectoryReply> decoded = decode<ReadDirectoryReply>(bytes);
  ASSERT_TRUE(decoded.has_value()) << decoded.error().message();
  EXPECT_TRUE(same(*decoded, page));
}

TEST(Codec, NothingOfAMessageShowsInTheNext) {
  auto random = make_seeded_random(9);
  const std::string before = encode(LookupRequest{.session = SessionId(1), .name = "a"});
  for (int i = 0; i < 50; i++) {
    encode(random_value<EntryReply>(*random));
    EXPECT_EQ(encode(LookupRequest{.session = SessionId(1), .name = "a"}), before);
  }
}

TEST(Codec, AFullPageOfChunksFits) {
  ListChunksReply report;
  report.chunks.resize(12 * 1024);
  const std::string bytes = encode(report);
  EXPECT_LE(bytes.size(), kMaxMessageBytes);
  Result<ListChunksReply> decoded = decode<ListChunksReply>(bytes);
  ASSERT_TRUE(decoded.has_value()) << decoded.error().message();
  EXPECT_EQ(decoded->chunks.size(), report.chunks.size());
}

}  // namespace
}  // namespace cairn
