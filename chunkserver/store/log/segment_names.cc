#include "chunkserver/store/log/segment_names.h"

#include <charconv>
#include <fmt/format.h>

namespace cairn {
namespace {

constexpr size_t kSegmentDigits = 8;

std::string_view suffix_of(SegmentForm form) {
  return form == SegmentForm::kPlain ? ".log" : ".zlog";
}

}  // namespace

std::string segment_path(const std::string& folder, uint32_t segment, SegmentForm form) {
  return fmt::format("{}/{:08x}{}", folder, segment, suffix_of(form));
}

SegmentForm segment_form(std::string_view name) {
  return name.ends_with(suffix_of(SegmentForm::kCompressed)) ? SegmentForm::kCompressed : SegmentForm::kPlain;
}

std::optional<uint32_t> segment_number(const std::string& name) {
  if (name.size() < kSegmentDigits || std::string_view(name).substr(kSegmentDigits) != suffix_of(segment_form(name)))
    return std::nullopt;
  uint32_t number = 0;
  const auto [end, error] = std::from_chars(name.data(), name.data() + kSegmentDigits, number, 16);
  if (error != std::errc() || end != name.data() + kSegmentDigits || number == 0) return std::nullopt;
  return number;
}

}  // namespace cairn
