// Positions in a list of changes as text, and the file in which `cairn watch` keeps one. Blocking.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "common/base/result.h"
#include "common/proto/messages.h"
#include "common/runtime/clock.h"
#include "common/runtime/owned_file.h"

namespace cairn {

// A place in a list, and the directory whose changes were read up to there.
struct WatchPosition {
  ChangePosition place;
  InodeId directory;
  bool operator==(const WatchPosition&) const = default;
};

// Like "5d0c81f2a9e3b647-1204-3-77".
std::string position_text(const WatchPosition& position);
std::optional<WatchPosition> parse_position(std::string_view text);

class PositionFile {
 public:
  // Creates the file if it does not exist, and locks it. kBusy: another command uses it. kInvalid: it has other
  // content.
  static Result<PositionFile> open(const std::string& path);

  // Its list is 0 if the file is empty.
  const WatchPosition& position() const { return position_; }
  // The position is on disk when this returns.
  Result<void> store(const WatchPosition& position);
  // For a position after changes elsewhere. It may stay in memory for some minutes, or until finish(): the file itself
  // may be in the list's tree.
  Result<void> store_lazily(const WatchPosition& position);
  Result<void> finish() { return newest_.place.list == 0 ? Result<void>() : store(newest_); }

 private:
  PositionFile(std::string path, OwnedFile file, WatchPosition position)
      : path_(std::move(path)), file_(std::move(file)), position_(position) {}

  std::string path_;
  OwnedFile file_;
  WatchPosition position_;
  WatchPosition newest_;
  TimePoint lazy_until_{};
};

}  // namespace cairn
