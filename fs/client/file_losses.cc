#include "fs/client/file_losses.h"

namespace cairn {

FileLosses::FileLosses(const KeptInode& kept)
    : data_((kept.flags & KeptInode::kDataLost) != 0),
      changes_((kept.flags & KeptInode::kChangesLost) != 0),
      fails_sync_((kept.flags & KeptInode::kFailsSync) != 0),
      incomplete_((kept.flags & KeptInode::kIncomplete) != 0) {}

uint32_t FileLosses::kept_flags() const {
  uint32_t flags = 0;
  if (data_) flags |= KeptInode::kDataLost;
  if (changes_) flags |= KeptInode::kChangesLost;
  if (fails_sync_) flags |= KeptInode::kFailsSync;
  if (incomplete_) flags |= KeptInode::kIncomplete;
  return flags;
}

void FileLosses::lose_changes(bool answered) {
  changes_ = true;
  fails_sync_ = fails_sync_ || answered;
}

bool FileLosses::take_data() {
  fails_sync_ = fails_sync_ && changes_;
  return std::exchange(data_, false);
}

}  // namespace cairn
