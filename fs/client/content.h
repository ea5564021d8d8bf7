// Content identifies what a file contains, as far as this mount knows. Cached data is stored with the Content that it
// belongs to, and is used only while the file has the same one. FileReader::stamp() returns the current one.
#pragma once

#include <cstdint>

namespace cairn {

struct Content {
  // Attributes::data_change, which changes with each commit. 0 in the pages of a writer that still exists: its own
  // commits do not change their data.
  uint64_t data_change = 0;
  uint64_t generation = 0;  // FileWriter::generation(), which changes with each own write; 0 without a writer

  bool operator==(const Content&) const = default;
};

}  // namespace cairn
