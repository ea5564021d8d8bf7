// RecentNames: names that have changed recently in directories that several sessions change in turns (DirectoryTurns).
// A session that knew all names when its turn ended gets these, and then knows all names again. So it need not look up
// each name before it creates it.
//
// Only knows changes by sessions that held the directory exclusively. Compares Attributes::change of the directory
// before and after each of them to notice missing ones, and then returns nothing. Loop thread only. Bounded.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "common/proto/messages.h"
#include "master/namespace/machine.h"

namespace cairn {

class RecentNames {
 public:
  void follow(InodeId directory, uint64_t now_ms) { followed_[directory].used_ms = now_ms; }

  struct Change {
    InodeId directory;
    uint64_t before = 0;
    std::vector<std::string> names;
  };
  // Adds the names that `op` is about to change, one item for each followed directory.
  void add(const MetaOp& op, std::vector<Change>& changes) const;
  // Call this before the change is logged.
  static void begin(const Machine& machine, std::vector<Change>& changes);
  void done(Change change, uint64_t after, uint64_t now_ms);

  // The names that changed between these two values of Attributes::change; nothing if that is not known.
  std::optional<std::vector<std::string>> between(InodeId directory, uint64_t before, uint64_t after) const;

  // Call this regularly.
  void expire(uint64_t now_ms);

 private:
  struct Step {
    uint64_t before = 0;
    uint64_t after = 0;
    std::vector<std::string> names;
  };
  struct Followed {
    std::deque<Step> steps;  // each begins where the previous one ended
    size_t names = 0;        // in all steps
    uint64_t used_ms = 0;
  };
  std::unordered_map<InodeId, Followed> followed_;
};

}  // namespace cairn
