// FileCalls makes the calls of programs in `cairn_sim --trees --rules`, and judges each result by the rules and by the
// file's history. Run each task on its mount. No other call may be using its files (File::user).
#pragma once

#include "tests/sim/rules/scene.h"

namespace cairn::rule_sim {

class FileCalls {
 public:
  explicit FileCalls(Scene& scene) : scene_(scene) {}

  Task<void> create(size_t mount, size_t directory);
  // Opens the file if the mount has no handle, and leaves it open.
  Task<void> write(size_t mount, File* file);
  Task<void> close(size_t mount, File* file);
  Task<void> truncate(size_t mount, File* file);
  Task<void> set_xattr(size_t mount, File* file);
  // The files of these four must have a sure place.
  Task<void> move(size_t mount, File* file, size_t directory);
  Task<void> replace(size_t mount, File* file, File* replaced);  // within a box
  Task<void> remove(size_t mount, File* file);
  Task<void> restore(size_t mount, File* file);
  static bool can_restore(const File& file);

  Task<void> sync(size_t mount, Witness witness);
  bool avoids_removal(const File& file);

 private:
  uint64_t new_place(size_t directory) { return directory * kNamesMax + ++names_; }
  std::string place_text(uint64_t place) const;
  void begin_move(const Call& call, File& file, uint64_t to);
  void begin_removal(const Call& call, File& file);
  void end_removal(const Call& call, File& file, uint64_t from);
  Task<Result<void>> rename(size_t mount, File* file, uint64_t to);
  // For a call that changes the content, and needs the file's first `cells` to exist.
  Verdict content_verdict(const Call& call, const File& file, size_t cells, const Result<void>& done) const;
  void end_change(const Call& call, File& file, const Result<void>& done, Verdict verdict);
  Task<Result<void>> sync_file(Call call, File* file, bool* is_open);

  Scene& scene_;
  uint64_t names_ = 0;
  RequestId requests_ = 0;
};

// The content of files. A cell names its file, its position and its write.
inline constexpr size_t kCellBytes = 512, kCellsMax = 12;
std::string cell_content(size_t file, size_t cell, uint64_t value);
inline constexpr char kXattrName[] = "user.number";

}  // namespace cairn::rule_sim
