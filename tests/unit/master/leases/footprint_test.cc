#include "master/leases/footprint.h"

#include <gtest/gtest.h>
#include <string>

namespace cairn {
namespace {

TEST(Footprint, ABitStandsForRangesOfInodes) {
  Footprint footprint;
  EXPECT_TRUE(footprint.empty());
  EXPECT_TRUE(footprint.add(InodeId{1024}, HoldKind::kAny));
  EXPECT_FALSE(footprint.add(InodeId{1535}, HoldKind::kAny));
  EXPECT_FALSE(footprint.empty());
  EXPECT_TRUE(footprint.has(InodeId{1024 + 512 * 4096}, HoldKind::kAny));
  EXPECT_FALSE(footprint.has(InodeId{1023}, HoldKind::kAny));
  EXPECT_FALSE(footprint.has(InodeId{1536}, HoldKind::kAny));
  EXPECT_FALSE(footprint.has(InodeId{1024}, HoldKind::kExclusive));
  EXPECT_TRUE(footprint.add(InodeId{1024}, HoldKind::kExclusive));
  EXPECT_TRUE(footprint.add(InodeId{5}, HoldKind::kExclusive));
  EXPECT_TRUE(footprint.has(InodeId{5}, HoldKind::kAny));
}

TEST(Footprint, HasItsDocumentedBytes) {
  Footprint footprint;
  footprint.add(InodeId{66 * 512}, HoldKind::kAny);
  std::string record(26, '\0');
  record[0] = 1;
  record[1] = 9;
  record[2] = 2;   // the second word
  record[10] = 4;  // its third bit
  EXPECT_EQ(footprint.encode(), record);
  EXPECT_EQ(Footprint::decode(record, 9), footprint);
  EXPECT_FALSE(Footprint::decode(record, 8));
  EXPECT_FALSE(Footprint::decode(record + 'x', 9));
  for (size_t size = 0; size < record.size(); ++size)
    EXPECT_FALSE(Footprint::decode(record.substr(0, size), 9));
  for (uint64_t bit = 0; bit < Footprint::kBits; ++bit)
    footprint.add(InodeId{bit * 512}, HoldKind::kExclusive);
  EXPECT_EQ(footprint.encode().size(), 1042u);
  EXPECT_EQ(Footprint::decode(footprint.encode(), 9), footprint);
}

TEST(FootprintSum, KeepsABitUntilItsLastFootprintIsRemoved) {
  Footprint reader(0), writer(0);
  reader.add(InodeId{4095}, HoldKind::kAny);
  writer.add(InodeId{4095}, HoldKind::kExclusive);
  FootprintSum sum(0);
  sum.add(reader);
  sum.add(writer);
  EXPECT_TRUE(sum.has(InodeId{4095}, HoldKind::kExclusive));
  EXPECT_FALSE(sum.has(InodeId{4094}, HoldKind::kAny));
  sum.remove(writer);
  EXPECT_FALSE(sum.has(InodeId{4095}, HoldKind::kExclusive));
  EXPECT_TRUE(sum.has(InodeId{4095}, HoldKind::kAny));
  sum.remove(reader);
  EXPECT_FALSE(sum.has(InodeId{4095}, HoldKind::kAny));
}

}  // namespace
}  // namespace cairn
