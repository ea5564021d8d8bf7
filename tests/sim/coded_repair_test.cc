// Coded chunks while chunkservers are lost, drained or added, and while bytes rot.
#include <gmock/gmock.h>

#include "common/base/crc32c.h"
#include "tests/sim/coded_fixture.h"
#include "tests/support/repetitions.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;
using ::testing::HasSubstr;

class CodedRepair : public CodedTest {
 protected:
  ServerId id_of(size_t server) { return cluster().chunk_server(server)->server(); }
  // Flips a byte of a part, or of the first copy, on its server's disk.
  void rot(uint8_t number, uint32_t offset) {
    const ChunkEntry entry = chunk_of("f");
    const size_t server = holder("f", number);
    const ChunkId id = entry.chunk.is_coded() ? part_id(entry.id, number) : entry.id;
    const ReadResult block = on_server(server, store(server).read(id, entry.chunk.version, offset, 32)).value();
    const std::string wanted = text_of(block.data).substr(offset % kBlockSizeBytes, 32);
    MemoryDisk& disk = cluster().server(server).memory_disk();
    size_t flipped = 0;
    for (const std::string& name : disk.list("/data/log").value()) {
      const std::string path = "/data/log/" + name;
      std::string bytes(disk.file_size(path).value(), 0);
      ASSERT_TRUE(disk.open(path, {}).value()->read(0, std::as_writable_bytes(std::span(bytes))));
      for (size_t at = bytes.find(wanted); at != std::string::npos; at = bytes.find(wanted, at + 1))
        flipped += disk.flip_byte(path, at).has_value() ? 1 : 0;
    }
    ASSERT_GT(flipped, 0U);
  }
  void expect_sound_parts() {
    EXPECT_TRUE(soon([&] { return is_tidy(); }));
    const Result<uint64_t> checked = user().check_parts(false);
    EXPECT_EQ(checked.value_or(0), files_.size()) << (checked ? "" : checked.error().message());
    expect_intact();
  }
  uint64_t unreadable_without(const std::vector<ServerId>& servers) {
    uint64_t chunks = 0;
    for (const ServerId server : servers)
      chunks += user().ask(CheckStopRequest{.servers = servers, .server = server}).value().unreadable;
    return chunks;
  }
  bool may_stop(size_t server) {
    const ServerId id = cluster().chunk_server(server)->server();
    const CheckStopReply reply = user().ask(CheckStopRequest{.servers = {id}, .server = id}).value();
    return reply.unreadable + reply.unwritable == 0 && reply.takers_left >= reply.takers_needed;
  }
};

TEST_F(CodedRepair, OneMachineMayStopButNotASecond) {
  for (const size_t machines : {3, 6}) {
    SCOPED_TRACE(machines);
    start(quickly(machines));
    make("f");
    ASSERT_NO_FATAL_FAILURE(code_all());
    for (size_t server = 0; server < machines; ++server)
      EXPECT_TRUE(may_stop(server));
    kill(0);
    EXPECT_FALSE(may_stop(1));
    revive(0);
    EXPECT_TRUE(soon([&] { return may_stop(1); }));
  }
}

TEST_F(CodedRepair, AnyTwoPartsMayBeLost) {
  for (size_t one = 0; one < kPartsMax; ++one) {
    for (size_t other = one + 1; other < kPartsMax; other += sampled(4, 1)) {
      SCOPED_TRACE(fmt::format("without {} and {}", one, other));
      start(quickly(8), one * kPartsMax + other);
      make("f", 300'001);
      ASSERT_NO_FATAL_FAILURE(code_all());
      kill(holder("f", one));
      kill(holder("f", other));
      expect_intact();
      expect_sound_parts();
    }
  }
}

TEST_F(CodedRepair, OneOfThreeMachinesMayBeLostAndGetsItsPartsBack) {
  start(quickly(3));
  make("f");
  make("g");
  ASSERT_NO_FATAL_FAILURE(code_all());
  kill(0);
  pass(2min);
  expect_intact();
  EXPECT_THAT(warnings(), HasSubstr("no spare part"));
  EXPECT_EQ(stored_on(1).size(), 4U) << "a third part would not survive this machine";
  ASSERT_TRUE(write("g", 5, "with two machines"));
  revive(0);
  ASSERT_NO_FATAL_FAILURE(code_all());
  expect_sound_parts();
}

TEST_F(CodedRepair, AThirdLossFailsReadsUntilAServerReturns) {
  start(quickly(6));
  make("f");
  ASSERT_NO_FATAL_FAILURE(code_all());
  const std::array lost = {holder("f", 1), holder("f", 2), holder("f", 4)};
  const ServerId first = id_of(lost[0]);
  for (const size_t server : lost)
    kill(server);
  pass(1min);
  EXPECT_TRUE(read("f").failed_with(ErrorCode::kIo));
  EXPECT_THAT(warnings(), HasSubstr("1 chunks are unreadable"));
  const Result<Payload> start = on_mount<Payload>([&](FS& fs) { return read_range(fs, files_["f"].inode, 0, 4096); });
  EXPECT_EQ(text_of(start.value()), files_["f"].content.substr(0, 4096));
  EXPECT_TRUE(user().ask(RemoveServerRequest{.server = first}).failed_with(ErrorCode::kNotEmpty));
  kill(holder("f", 5));
  pass(1min);
  EXPECT_TRUE(user().ask(RemoveServerRequest{.server = first}).failed_with(ErrorCode::kNotEmpty));
  revive(lost[1]);
  revive(lost[2]);
  expect_sound_parts();
}

TEST_F(CodedRepair, AServerIsNotRemovedWhileADamagedChunkNeedsItsPart) {
  start(quickly(6));
  make("f");
  ASSERT_NO_FATAL_FAILURE(code_all());
  const std::array lost = {holder("f", 3), holder("f", 4), holder("f", 5)};
  const std::array ids = {id_of(lost[0]), id_of(lost[1]), id_of(lost[2])};
  rot(0, 100);
  for (const size_t server : lost)
    kill(server);
  EXPECT_FALSE(read("f"));
  pass(1min);
  ASSERT_EQ(chunk_of("f").chunk.pieces()[0].state, ReplicaState::kBad);
  ASSERT_TRUE(user().ask(RemoveServerRequest{.server = ids[1], .force = true}));
  ASSERT_TRUE(user().ask(RemoveServerRequest{.server = ids[2], .force = true}));
  pass(10s);
  EXPECT_TRUE(user().ask(RemoveServerRequest{.server = ids[0]}).failed_with(ErrorCode::kNotEmpty));
}

TEST_F(CodedRepair, ARottenByteOfADataPartIsDecodedAndRepaired) {
  start(quickly(6));
  make("f");
  ASSERT_NO_FATAL_FAILURE(code_all());
  rot(2, 5000);
  expect_intact();
  pass(30s);
  expect_sound_parts();
}

TEST_F(CodedRepair, RottenParityAndRottenChecksumsAreNotUsed) {
  for (const bool in_trailer : {false, true}) {
    start(quickly(6));
    make("f");
    ASSERT_TRUE(write("f", kChunkSizeBytes - 1, "!"));  // a short trailer would be in the key-value store
    ASSERT_NO_FATAL_FAILURE(code_all());
    rot(4, in_trailer ? chunk_of("f").chunk.parts.value().layout().checksum_offset(0) : 5000);
    kill(holder("f", 0));
    expect_intact();
    pass(1min);
    expect_sound_parts();
  }
}

// No block is lost in more than one part.
TEST_F(CodedRepair, ScatteredRotInThreePartsLosesNothing) {
  start(quickly(6));
  make("f", 16 * kMiB);
  ASSERT_NO_FATAL_FAILURE(code_all());
  for (uint8_t number = 0; number < 3; ++number)
    rot(number, number * kMiB + 100);
  expect_intact();
  pass(1min);
  expect_sound_parts();
}

// Each block still has four intact parts, but no MiB has.
TEST_F(CodedRepair, RotInNeighboringBlocksIsCorrectedWhileAServerIsLost) {
  for (const uint8_t lost : {0, 5}) {
    start(quickly(6));
    make("f");
    ASSERT_NO_FATAL_FAILURE(code_all());
    rot(1, 5000);
    rot(2, 9000);
    rot(3, 300'000);
    kill(holder("f", lost));
    expect_intact();
    pass(1min);
    expect_sound_parts();
  }
}

TEST_F(CodedRepair, TheParityOfOnePartIsCheckedWithTheTrailerOfTheOther) {
  start(quickly(6));
  make("f");
  ASSERT_TRUE(write("f", kChunkSizeBytes - 1, "!"));
  ASSERT_NO_FATAL_FAILURE(code_all());
  rot(4, 100);
  rot(5, chunk_of("f").chunk.parts.value().layout().checksum_offset(0));
  kill(holder("f", 0));
  const Result<Payload> start = on_mount<Payload>([&](FS& fs) { return read_range(fs, files_["f"].inode, 0, 4096); });
  ASSERT_TRUE(start) << start.error().message();
  EXPECT_EQ(text_of(*start), files_["f"].content.substr(0, 4096));
}

TEST_F(CodedRepair, ARottenCopyIsRepairedAndNeverCoded) {
  for (uint64_t seed = 1; seed <= 4; ++seed) {  // the source is drawn
    start(quickly(6), seed);
    make("f", 4 * kMiB);
    pass(20s);
    rot(0, 3 * kMiB + 5);
    rot(1, 100);
    ASSERT_NO_FATAL_FAILURE(code_all());
    expect_sound_parts();
  }
}

TEST_F(CodedRepair, PartsThatDoNotBelongTogetherGiveAnErrorAndNoBytes) {
  start(quickly(6));
  make("f", 100'000);
  ASSERT_NO_FATAL_FAILURE(code_all());
  // A data part gets other bytes, with valid checksums.
  const ChunkEntry entry = chunk_of("f");
  const size_t server = holder("f", 1);
  const ChunkId part = part_id(entry.id, 1);
  const Buffer other = Buffer::copy_of(random_text(entry.chunk.parts.value().layout().part_bytes(1), 99));
  ASSERT_TRUE(on_server(server, store(server).remove(part, entry.chunk.version)));
  ASSERT_TRUE(on_server(server, store(server).begin_install(part, entry.chunk.version, 1, {})));
  ASSERT_TRUE(
      on_server(server, store(server).fill(part, entry.chunk.version, 0, {other}, block_checksums(other.span()))));
  ASSERT_TRUE(on_server(server, store(server).finish_install(part, entry.chunk.version,
                                                             static_cast<uint32_t>(other.size()), Installed::kSealed)));
  kill(holder("f", 0));
  const Result<Payload> start = on_mount<Payload>([&](FS& fs) { return read_range(fs, files_["f"].inode, 0, 4096); });
  EXPECT_TRUE(start.failed_with(ErrorCode::kIo));
}

TEST_F(CodedRepair, ADrainedServerIsEmptiedOnlyIfThreeMachinesRemain) {
  start(quickly(4));
  for (const char* name : {"a", "b", "c", "d"})
    make(name, 100'000);
  ASSERT_NO_FATAL_FAILURE(code_all());
  EXPECT_EQ(user().ask(CareForServerRequest{.server = id_of(0), .care = ServerCare::kDrain}).value().warning, "");
  EXPECT_TRUE(soon([&] { return stored_on(0).empty(); }));
  expect_sound_parts();
  EXPECT_THAT(user().ask(CareForServerRequest{.server = id_of(1), .care = ServerCare::kDrain}).value().warning,
              HasSubstr("chunkservers"));
  pass(1min);
  EXPECT_EQ(stored_on(1).size(), 8U);
  for (const size_t server : {0U, 1U})
    ASSERT_TRUE(user().ask(CareForServerRequest{.server = id_of(server), .care = ServerCare::kUndrain}));
  pass(1min);
  expect_sound_parts();
}

TEST_F(CodedRepair, PartsMoveApartWhenThereAreSixMachines) {
  start(quickly(6));
  for (const size_t server : {3U, 4U, 5U})
    kill(server);
  pass(1min);
  make("f", 100'000);
  ASSERT_NO_FATAL_FAILURE(code_all());
  EXPECT_EQ(unreadable_without({id_of(0)}), 0U);
  EXPECT_EQ(unreadable_without({id_of(0), id_of(1)}), 1U);
  for (const size_t server : {3U, 4U, 5U})
    revive(server);
  EXPECT_TRUE(soon([&] { return stored_on(3).size() + stored_on(4).size() + stored_on(5).size() == 3 && is_tidy(); }));
  EXPECT_EQ(unreadable_without({id_of(0), id_of(1)}), 0U);
  EXPECT_EQ(unreadable_without({id_of(0), id_of(1), id_of(5)}), 1U);
  expect_sound_parts();
}

TEST_F(CodedRepair, DoubledPartsMoveApartWhenTheSixthMachineReturns) {
  start(quickly(6));
  make("f", 100'000);
  ASSERT_NO_FATAL_FAILURE(code_all());
  pass(6min);  // after a change of goals, the leader looks at all chunks anyway
  kill(0);
  ASSERT_TRUE(soon([&] { return is_tidy(); }));
  revive(0);
  pass(15s);
  std::set<size_t> holders;
  for (size_t number = 0; number < kPartsMax; ++number)
    holders.insert(holder("f", number));
  EXPECT_EQ(holders.size(), kPartsMax);
  expect_sound_parts();
}

TEST_F(CodedRepair, MaintenanceDelaysTheRebuilding) {
  start(quickly(7));
  make("f", 100'000);
  ASSERT_NO_FATAL_FAILURE(code_all());
  const size_t server = holder("f", 0);
  ASSERT_TRUE(
      user().ask(CareForServerRequest{.server = id_of(server), .care = ServerCare::kMaintenance, .for_ms = 600'000}));
  kill(server);
  pass(3min);
  EXPECT_EQ(holder("f", 0), server);
  expect_intact();
}

TEST_F(CodedRepair, TheAuditFindsAPartThatHasVanished) {
  SimClusterOptions options = quickly(6);
  options.master.chunks.audit_period_ms = 20'000;
  start(options);
  make("f", 100'000);
  ASSERT_NO_FATAL_FAILURE(code_all());
  const ChunkEntry entry = chunk_of("f");
  const size_t server = holder("f", 5);
  ASSERT_TRUE(on_server(server, store(server).remove(part_id(entry.id, 5), entry.chunk.version)));
  ASSERT_FALSE(is_tidy());
  EXPECT_EQ(user().ask(CheckServerRequest{.server = id_of(server)}).value().missing.size(), 1U);
  expect_sound_parts();
}

}  // namespace
}  // namespace cairn
