#include "tests/sim/recovery/content.h"

#include <algorithm>
#include <cstring>

namespace cairn::recovery {

namespace {

// A cell repeats this. The square keeps parity from looking like a cell.
struct CellPattern {
  Stamp stamp = 0;
  uint32_t place = 0;
  uint64_t check = 0;
};

std::string make_cell(Stamp stamp, size_t place) {
  const uint64_t mixed = (uint64_t{stamp} << 20 | place) * 0x9e3779b97f4a7c15;
  CellPattern pattern;
  if (stamp != 0) pattern = {stamp, static_cast<uint32_t>(place), mixed * mixed};
  std::string cell(sizeof pattern, 0);
  std::memcpy(cell.data(), &pattern, sizeof pattern);
  while (cell.size() < kCellBytes)
    cell += cell;
  return cell;
}

}  // namespace

std::string bytes_of(const Content& content, size_t first, size_t end) {
  std::string bytes;
  for (size_t place = first; place < end; ++place)
    bytes += make_cell(content[place], place);
  return bytes;
}

Content content_of(std::string_view bytes, bool is_whole) {
  Content content;
  for (size_t offset = 0; offset < bytes.size(); offset += kCellBytes) {
    const std::string_view cell = bytes.substr(offset, kCellBytes);
    CellPattern pattern;
    std::memcpy(&pattern, cell.data(), std::min(cell.size(), sizeof pattern));
    const bool is_cell = cell == make_cell(pattern.stamp, is_whole ? content.size() : pattern.place);
    content.push_back(is_cell ? pattern.stamp : kNoCell);
  }
  return content;
}

Stamp newest_in(const Content& content) {
  return content.empty() ? 0 : std::ranges::max(content);
}

std::string text_of(const Content& content) {
  std::string text;
  for (size_t first = 0, end = 0; first < content.size(); first = end) {
    while (end < content.size() && content[end] == content[first])
      ++end;
    text += first == 0 ? "" : " ";
    text += content[first] == kNoCell ? "?" : std::to_string(content[first]);
    if (end > first + 1) text += "*" + std::to_string(end - first);
  }
  return "[" + text + "]";
}

}  // namespace cairn::recovery
