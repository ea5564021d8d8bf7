// CheckReceiver is the mirror's part in comparing it with its source. It takes the Paths, Checks and the Checked of one
// answer, and stores the result with the masters. The comparison stays at a difference, or at a file that
// either site cannot read, until that is gone.
//
// Event-loop thread only.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "fs/mirror/receive/base_cursor.h"
#include "fs/mirror/site.h"

namespace cairn::mirror {

class CheckReceiver final : public RecordSink {
 public:
  // `top`: of the base. `check`: as the masters have it.
  CheckReceiver(Site& site, InodeId top, MirrorCheck check)
      : site_(site), cursor_(site.fs(), top), check_(std::move(check)) {}

  Task<Result<void>> put(Record record) override;
  // Files after the first difference whose data the mirror's cluster has lost.
  const std::vector<std::string>& lost_paths() const { return lost_paths_; }

 private:
  struct Finding {
    std::string words;
    std::string path;
    bool can_be_resent = false;
    bool is_obstacle = false;  // no difference is known, but the file cannot be read now
  };

  // No value: the inode is as described.
  Task<Result<std::optional<Finding>>> compare(Check check);
  Task<Finding> explain_failed_read(Check check, Error error);
  Task<void> look_for_loss(Record record);
  std::string path() const { return cursor_.is_at_top() ? "." : cursor_.path(); }
  Task<Result<void>> store(Checked checked);

  Site& site_;
  BaseCursor cursor_;
  MirrorCheck check_;
  bool damage_is_gone_ = false;     // check_.damaged was equal up to its end
  std::optional<Finding> finding_;  // the first one
  bool looks_for_losses_ = false;   // after the first finding
  std::vector<std::string> lost_paths_;
};

}  // namespace cairn::mirror
