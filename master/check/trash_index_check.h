// TrashIndexCheck compares the indexes of the trash with its entries, by checksums
// (master/namespace/trees/trash_index.h). Internal to master/check.
#pragma once

#include <cstdint>
#include <string_view>

#include "master/check/counted_objects.h"
#include "master/namespace/keys.h"

namespace cairn {

class TrashIndexCheck {
 public:
  explicit TrashIndexCheck(CountedObjects& objects) : objects_(objects) {}

  // Second pass.
  void read(keys::Kind kind, std::string_view key, std::string_view value);
  // Whether complete indexes would have exactly the records that were read.
  bool matches() const { return ages_ == 0 && entries_ == 0 && children_ == 0 && !misplaced_; }

 private:
  void read_entry(std::string_view key, std::string_view value);
  void read_place(std::string_view key, std::string_view value);

  CountedObjects& objects_;
  uint64_t ages_ = 0, entries_ = 0, children_ = 0;  // checksums of the expected records, minus those of the found ones
  bool misplaced_ = false;
};

}  // namespace cairn
