// Reads one page of a list of changes. Blocks, like read_start.h.
#pragma once

#include <vector>

#include "master/changes/change_view.h"

namespace cairn {

// An encoded reply is smaller than this, so that it fits into the ioctl of a command (fs/fuse/tree_ioctl.h).
inline constexpr size_t kChangePageBytes = 16'000;

struct ListedPage {
  ReadChangesReply reply;
  InodeId top;  // this and the next: as in ReadStart
  std::vector<InodeId> above;
  bool is_last = false;  // the list will get no further changes of the directory
};
// Ignores `wait_ms`.
Result<ListedPage> read_change_page(const Machine& machine, const ReadChangesRequest& request,
                                    const ExportedTops& exports);

}  // namespace cairn
