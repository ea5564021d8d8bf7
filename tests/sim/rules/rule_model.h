// The model of exports, claims and quotas for `cairn_sim --trees --rules`: which calls they refuse, according to the
// manual. Pure. It shares no code with the masters.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "common/base/error.h"

namespace cairn::rule_sim {

// Mount 0 has no faults, and no export restricts it.
inline constexpr size_t kMounts = 4;
// Directories have numbers. The root contains the zones `a`, `b` and `a/c`. Boxes move between the zones. Files are in
// the boxes, and in a subdirectory of each box, whose leases a move does not recall.
inline constexpr size_t kRoot = 0, kFirstZone = 1, kZones = 3, kFirstBox = kFirstZone + kZones, kBoxes = 4;
inline constexpr size_t kFirstInner = kFirstBox + kBoxes, kDirectories = kFirstInner + kBoxes;
constexpr size_t inner_of(size_t box) {
  return box + kBoxes;
}
constexpr size_t box_of(size_t directory) {
  return directory >= kFirstInner ? directory - kBoxes : directory;
}

enum class Export : uint8_t { kNone, kWritable, kReadOnly, kSquashed };
enum class Quota : uint8_t { kNone, kAmple, kFull };
inline constexpr size_t kNetwork = 0;  // as a client of an export: all mounts except mount 0

struct DirectoryRules {
  size_t parent = kRoot;
  std::string name = "in";
  std::array<Export, kMounts> exports = {};  // for kNetwork, and for the address of each other mount
  std::optional<size_t> claim = {};          // the holder
  Quota quota = Quota::kNone;
  std::optional<bool> trash = {};  // none: inherited
  uint64_t changes_per_second = 0;
};

// kOverwrite and kGrow are for a file of root, which a squashed root may not write. kAdd needs quota.
enum class Need : uint8_t { kSee, kChange, kAdd, kOverwrite, kGrow };
using Refusals = std::set<ErrorCode>;  // a call may fail with any of them; empty: it must succeed

// The rules at one instant.
struct Rules {
  Rules();
  DirectoryRules& operator[](size_t directory) { return directories.at(directory); }
  const DirectoryRules& operator[](size_t directory) const { return directories.at(directory); }

  std::vector<size_t> way_up(size_t directory) const;  // from the directory to the root
  bool contains(size_t top, size_t directory) const;
  std::string path(size_t directory, size_t top = kRoot) const;  // each name has a '/' before it
  Export export_for(size_t mount, size_t directory) const;
  bool has_administrator(size_t mount) const;
  bool has_trash(size_t directory) const;

  Refusals refusals(size_t mount, size_t directory, Need need) const;
  Refusals refusals_of_file_move(size_t mount, size_t from, size_t to) const;
  Refusals refusals_of_box_move(size_t mount, size_t box, size_t from, size_t to) const;
  Refusals refusals_of_command(size_t mount, size_t directory) const;

  std::array<DirectoryRules, kDirectories> directories;
};

// The results that a call may have.
struct Verdict {
  bool may_pass = false;
  Refusals refusals = {};
  void add(const Refusals& more);
};

// RuleHistory has all rules that may have applied at some time. While a command runs, its change may apply or not.
class RuleHistory {
 public:
  using Edit = std::function<void(Rules&)>;
  RuleHistory() { publish(); }

  const Rules& now() const { return now_; }  // without the changes of running commands
  // Commands that run at the same time must change different directories.
  uint64_t begin(Edit edit);
  void end(uint64_t command, bool has_effect);

  size_t mark() const { return mark_; }
  // All rules that may have applied since mark() returned `mark`.
  std::vector<const Rules*> since(size_t mark) const;
  bool export_varies(size_t mark, size_t mount, size_t directory) const;  // among since(mark)

 private:
  void publish();

  Rules now_;
  std::map<uint64_t, Edit> running_;
  uint64_t commands_ = 0;
  std::vector<Rules> all_;
  size_t mark_ = 0;  // the entries from here on may apply now
};

}  // namespace cairn::rule_sim
