// The names of the files in log/. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace cairn {

enum class SegmentForm : uint8_t { kPlain, kCompressed };

std::string segment_path(const std::string& folder, uint32_t segment, SegmentForm form = SegmentForm::kPlain);
// None if this is not the name of a segment's file, in either form.
std::optional<uint32_t> segment_number(const std::string& name);
// Of a segment's name or path.
SegmentForm segment_form(std::string_view name);
// A compressed segment has this name until it is complete and verified.
inline std::string unfinished_segment_path(const std::string& folder) {
  return folder + "/making";
}

}  // namespace cairn
