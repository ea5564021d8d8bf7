#include "master/leases/footprint.h"

#include <bit>
#include <utility>

#include "common/base/bytes.h"
#include "common/base/check.h"

namespace cairn {

namespace {
constexpr uint8_t kFootprintFormat = 1;

// Calls visit(index) for each bit that is set, in ascending order.
void each_set_bit(uint64_t word, auto visit) {
  for (; word != 0; word &= word - 1)
    visit(static_cast<size_t>(std::countr_zero(word)));
}
}  // namespace

bool Footprint::add(InodeId inode, HoldKind how) {
  if (has(inode, how)) return false;
  const size_t bit = bit_of(inode, shift_);
  for (const HoldKind bitmap : {HoldKind::kAny, how})
    bitmaps_[std::to_underlying(bitmap)][bit / kWordBits] |= uint64_t{1} << bit % kWordBits;
  return true;
}

bool Footprint::has(InodeId inode, HoldKind how) const {
  const size_t bit = bit_of(inode, shift_);
  return (bitmaps_[std::to_underlying(how)][bit / kWordBits] >> bit % kWordBits & 1) != 0;
}

bool Footprint::empty() const {
  return bitmaps_[std::to_underlying(HoldKind::kAny)] == Bitmap{};
}

std::string Footprint::encode() const {
  ByteWriter out;
  out.u8(kFootprintFormat);
  out.u8(shift_);
  for (const Bitmap& bitmap : bitmaps_) {
    uint64_t used = 0;
    for (size_t word = 0; word < bitmap.size(); ++word)
      used |= uint64_t{bitmap[word] != 0} << word;
    out.u64(used);
    each_set_bit(used, [&](size_t word) { out.u64(bitmap[word]); });
  }
  return out.take();
}

std::optional<Footprint> Footprint::decode(std::string_view record, uint8_t shift) {
  ByteReader in(record);
  if (in.u8() != kFootprintFormat || in.u8() != shift) return std::nullopt;
  Footprint footprint(shift);
  for (Bitmap& bitmap : footprint.bitmaps_)
    each_set_bit(in.u64(), [&](size_t word) { bitmap[word] = in.u64(); });
  if (!in.finish("footprint")) return std::nullopt;
  return footprint;
}

bool FootprintSum::has(InodeId inode, HoldKind how) const {
  return counts_[std::to_underlying(how)][Footprint::bit_of(inode, shift_)] != 0;
}

void FootprintSum::change(const Footprint& footprint, int32_t by) {
  CHECK(shift_ == footprint.shift_);
  for (size_t how = 0; how < counts_.size(); ++how) {
    const Footprint::Bitmap& bitmap = footprint.bitmaps_[how];
    for (size_t word = 0; word < bitmap.size(); ++word)
      each_set_bit(bitmap[word], [&](size_t bit) { counts_[how][word * Footprint::kWordBits + bit] += by; });
  }
}

}  // namespace cairn
