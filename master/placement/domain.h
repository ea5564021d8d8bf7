// Domain: the failure domain of a chunkserver ("site/room/rack", the widest level first), and its machine. Servers that
// share a level or a machine may fail together. A plain value.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace cairn {

class Domain {
 public:
  Domain() = default;  // shares nothing with any other
  // `machine`: any text that identifies the machine; empty if unknown.
  Domain(const std::string& path, std::string_view machine = {});  // NOLINT(google-explicit-constructor)

  // One number for each level of the path, the widest first. Equal numbers mean the same site, room or rack.
  const std::vector<uint64_t>& places() const { return places_; }
  // 0 if unknown.
  uint64_t machine() const { return machine_; }

  // Repeats the last place, because a path that ends early is also one domain at each level below it.
  void extend_to(size_t depth) {
    while (!places_.empty() && places_.size() < depth)
      places_.push_back(places_.back());
  }
  void shorten_to(size_t depth) { places_.resize(std::min(depth, places_.size())); }
  // The server's domain is unknown: it may be in any domain of `depth` levels.
  void may_be_anywhere(uint32_t depth) { anywhere_ = depth; }
  bool is_anywhere() const { return anywhere_ > 0; }

 private:
  friend uint32_t shared_places(const Domain& a, const Domain& b);
  uint32_t depth() const { return is_anywhere() ? anywhere_ : static_cast<uint32_t>(places_.size()); }

  std::vector<uint64_t> places_;
  uint64_t machine_ = 0;
  uint32_t anywhere_ = 0;
};

// The number of levels that both share, or may share.
uint32_t shared_places(const Domain& a, const Domain& b);
inline bool one_machine(const Domain& a, const Domain& b) {
  return a.machine() != 0 && a.machine() == b.machine();
}

}  // namespace cairn
