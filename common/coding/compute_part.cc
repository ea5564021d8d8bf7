#include "common/coding/compute_part.h"

#include <algorithm>
#include <array>

#include <isa-l/erasure_code.h>

#include "common/base/check.h"

namespace cairn {

namespace {

constexpr size_t kTableBytes = 32;  // that ISA-L derives from each factor

using Factors = std::array<unsigned char, kPartsMax>;
using Matrix = std::array<unsigned char, size_t{kPartsMax} * kPartsMax>;

// Row i of the generator matrix computes part i from the data parts. The inverse of the known parts' rows computes the
// data parts from these. The product of both leads from the known parts to the wanted one.
Factors factors_for(const Code& code, std::span<const KnownPart> known, uint8_t wanted) {
  const size_t width = code.data;
  Matrix generator{}, rows{}, inverse{};
  gf_gen_cauchy1_matrix(generator.data(), code.parts(), code.data);
  for (size_t row = 0; row < width; ++row)
    std::copy_n(&generator.at(known[row].number * width), width, &rows.at(row * width));
  CHECK(gf_invert_matrix(rows.data(), inverse.data(), code.data) == 0);
  Factors factors{};
  for (size_t column = 0; column < width; ++column) {
    for (size_t i = 0; i < width; ++i)
      factors.at(column) ^= gf_mul(generator.at(wanted * width + i), inverse.at(i * width + column));
  }
  return factors;
}

}  // namespace

Buffer compute_part(const Code& code, std::span<const KnownPart> known, uint8_t wanted) {
  CHECK(known.size() == code.data && wanted < code.parts());
  const size_t size = known.front().bytes.size();
  std::array<unsigned char*, kPartsMax> inputs{};
  for (size_t i = 0; i < known.size(); ++i) {
    CHECK(known[i].bytes.size() == size && known[i].number < code.parts());
    // ISA-L only reads its inputs.
    inputs.at(i) = reinterpret_cast<unsigned char*>(const_cast<std::byte*>(known[i].bytes.data()));
  }
  Factors factors = factors_for(code, known, wanted);
  std::array<unsigned char, kTableBytes * kPartsMax> tables{};
  ec_init_tables(code.data, 1, factors.data(), tables.data());
  Buffer computed = Buffer::allocate(size);
  auto* output = reinterpret_cast<unsigned char*>(computed.mutable_span().data());
  ec_encode_data(static_cast<int>(size), code.data, 1, tables.data(), inputs.data(), &output);
  return computed;
}

}  // namespace cairn
