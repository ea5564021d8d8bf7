// The arithmetic of the codes.
#include "common/coding/compute_part.h"

#include <algorithm>
#include <bit>
#include <gtest/gtest.h>
#include <string>
#include <vector>

#include "common/base/random.h"

namespace cairn {
namespace {

std::vector<KnownPart> with_parity(const Code& code, const std::vector<std::string>& data) {
  std::vector<KnownPart> parts;
  parts.reserve(code.parts());
  for (const std::string& bytes : data)
    parts.push_back({static_cast<uint8_t>(parts.size()), Buffer::copy_of(bytes)});
  for (uint8_t number = code.data; number < code.parts(); ++number)
    parts.push_back({number, compute_part(code, std::span(parts).first(code.data), number)});
  return parts;
}

void expect_all_from(const Code& code, const std::vector<KnownPart>& parts, unsigned bits) {
  std::vector<KnownPart> known;
  for (const KnownPart& part : parts) {
    if ((bits >> part.number & 1) != 0) known.insert(known.begin(), part);  // the order does not matter
  }
  for (const KnownPart& part : parts)
    EXPECT_TRUE(compute_part(code, known, part.number).view() == part.bytes.view())
        << int{part.number} << " from " << bits;
}

TEST(ComputePart, AnyChoiceOfPartsGivesAllOthers) {
  const std::unique_ptr<Random> random = make_seeded_random(1);
  for (const Code& code : kCodes) {
    for (const size_t size : {1U, 31U, 64U, 4096U, 70'001U}) {
      std::vector<std::string> data(code.data, std::string(size, 0));
      for (std::string& bytes : data)
        std::ranges::generate(bytes, [&] { return static_cast<char>(random->next_u64()); });
      const std::vector<KnownPart> parts = with_parity(code, data);
      for (unsigned bits = 0; bits < 1U << code.parts(); ++bits) {
        if (std::popcount(bits) == code.data) expect_all_from(code, parts, bits);
      }
    }
  }
}

// Stored parts depend on these factors (docs/internals/formats.md, "Parts").
TEST(ComputePart, UsesTheDocumentedFactors) {
  std::vector<std::string> data(4, std::string(4, 0));
  for (size_t i = 0; i < data.size(); ++i)
    data[i][i] = 1;
  const std::vector<KnownPart> parts = with_parity(kFourPlusTwo, data);
  EXPECT_EQ(parts[4].bytes.view(), "\x47\xa7\x7a\xba");
  EXPECT_EQ(parts[5].bytes.view(), "\xa7\x47\xba\x7a");
}

}  // namespace
}  // namespace cairn
