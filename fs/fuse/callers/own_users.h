// IdMap converts user and group ids between this process's user namespace ("inside") and the one around it ("outside").
// Files have the outside ids: root inside is the user who created the namespace. Without a user namespace, both are
// equal.
//
// Immutable; created on first use.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

namespace cairn {

class IdMap {
 public:
  // `text` is like /proc/self/uid_map: lines with the first id inside, the first id outside, and the count.
  explicit IdMap(std::string_view text);

  // All ids are the same inside and outside.
  bool whole() const { return whole_; }
  uint32_t outside(uint32_t id) const;
  uint32_t inside(uint32_t id) const;

  // For ids without a counterpart; the kernel uses the same (/proc/sys/kernel/overflowuid).
  static constexpr uint32_t kNobody = 65534;

 private:
  struct Range {
    uint64_t inside = 0, outside = 0, count = 0;
  };
  bool whole_ = true;
  std::vector<Range> ranges_;
};

const IdMap& own_users();
const IdMap& own_groups();

}  // namespace cairn
