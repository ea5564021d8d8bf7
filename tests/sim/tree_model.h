// The model for `cairn_sim --trees`: what one writer's directory contains after each of its calls, and when these were
// made. From this it judges snapshots. Also reads real directories into the same form, and sends commands.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "common/proto/codec.h"
#include "common/proto/methods.h"
#include "fs/client/file_system.h"

namespace cairn {

// Paths and contents. Paths of directories end in '/'.
using TreeState = std::map<std::string, std::string>;

// A period in the order of all calls on all mounts.
struct Period {
  uint64_t begin = 0, end = UINT64_MAX;
};

class TreeHistory {
 public:
  const TreeState& now() const { return states_.back(); }
  // A call has changed the directory to `state`.
  void changed(TreeState state, Period call);
  // The periods in which the directory may have had this state.
  std::vector<Period> periods_of(const TreeState& state) const;

 private:
  std::vector<TreeState> states_{1};
  std::vector<Period> periods_{1};  // from the begin of the call that made it to the end of the next one
};

// Whether one instant is within `within`, and within one period of each list.
bool share_an_instant(Period within, const std::vector<std::vector<Period>>& lists);
uint64_t bytes_in(const TreeState& state);
std::string summary_of(const TreeState& state);

Task<Result<TreeState>> read_tree(FileSystem& fs, InodeId directory);
// `path`: names, separated by '/'.
Task<Result<InodeId>> find_path(FileSystem& fs, InodeId directory, std::string path);

// As `cairn` sends them, for root.
Task<Result<MutationReply>> change_trees(FileSystem& fs, InodeId directory, MetaOp op);
template <class Request>
Task<Result<typename Method<Request>::Reply>> ask_about_trees(FileSystem& fs, InodeId directory, Request request) {
  Result<std::string> answer =
      co_await fs.command(directory, {.admin = true}, Method<Request>::kId, encode(request), 0);
  if (!answer) co_return answer.error();
  co_return decode<typename Method<Request>::Reply>(*answer);
}

}  // namespace cairn
