#include "fs/fuse/callers/own_users.h"

#include <sstream>
#include <string>

#include "fs/fuse/callers/proc_file.h"

namespace cairn {

// Without a map (no /proc), all ids stay the same.
IdMap::IdMap(std::string_view text) {
  std::istringstream lines{std::string(text)};
  uint64_t mapped = 0;
  for (Range range; lines >> range.inside >> range.outside >> range.count;) {
    ranges_.push_back(range);
    whole_ = whole_ && range.inside == range.outside;
    mapped += range.count;
  }
  constexpr uint64_t kAll = UINT32_MAX;  // the last id is not a valid one
  whole_ = whole_ && (ranges_.empty() || mapped >= kAll);
}

uint32_t IdMap::outside(uint32_t id) const {
  if (whole_) return id;
  for (const Range& range : ranges_) {
    if (id >= range.inside && id - range.inside < range.count)
      return static_cast<uint32_t>(range.outside + (id - range.inside));
  }
  return kNobody;
}

uint32_t IdMap::inside(uint32_t id) const {
  if (whole_) return id;
  for (const Range& range : ranges_) {
    if (id >= range.outside && id - range.outside < range.count)
      return static_cast<uint32_t>(range.inside + (id - range.outside));
  }
  return kNobody;
}

const IdMap& own_users() {
  static const IdMap map(read_proc(0, "uid_map"));
  return map;
}

const IdMap& own_groups() {
  static const IdMap map(read_proc(0, "gid_map"));
  return map;
}

}  // namespace cairn
