// The parts of a kernel's request on which the rules of a replay depend. Pure.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>

#include "common/base/ids.h"

namespace cairn {

// Its names refer to the message.
struct ReplayRequest {
  uint32_t opcode = 0;
  uint64_t number = 0;
  uint32_t process = 0;
  InodeId inode;
  std::string_view name;  // of an entry in `inode`, or of an extended attribute
  InodeId new_directory;  // this and the next: of a rename
  std::string_view new_name;
  uint64_t handle = 0;       // of FLUSH and RELEASE
  bool writes_back = false;  // a WRITE of dirty pages
};

// For a message as KernelChannel has translated it. Missing bytes count as zeros.
ReplayRequest parse_replay_request(std::span<const std::byte> message);
bool changes_names(uint32_t opcode);

}  // namespace cairn
