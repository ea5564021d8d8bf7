#include "fs/fuse/replay/replay_request.h"

#include <algorithm>
#include <linux/fuse.h>
#include <optional>

#include "fs/client/state/state_memory.h"

namespace cairn {
namespace {

// The bytes between the header and the name, if the request changes names.
std::optional<size_t> bytes_before_changed_name(uint32_t opcode) {
  switch (opcode) {
    case FUSE_SYMLINK:
    case FUSE_UNLINK:
    case FUSE_RMDIR:
      return 0;
    case FUSE_CREATE:
      return sizeof(fuse_create_in);
    case FUSE_MKNOD:
      return sizeof(fuse_mknod_in);
    case FUSE_MKDIR:
      return sizeof(fuse_mkdir_in);
    case FUSE_LINK:
      return sizeof(fuse_link_in);
    case FUSE_RENAME:
      return sizeof(fuse_rename_in);
    case FUSE_RENAME2:
      return sizeof(fuse_rename2_in);
    default:
      return std::nullopt;
  }
}

std::string_view name_after(std::string_view body, size_t bytes) {
  body.remove_prefix(std::min(bytes, body.size()));
  return body.substr(0, body.find('\0'));
}

}  // namespace

bool changes_names(uint32_t opcode) {
  return bytes_before_changed_name(opcode).has_value();
}

ReplayRequest parse_replay_request(std::span<const std::byte> message) {
  std::string_view body(reinterpret_cast<const char*>(message.data()), message.size());
  const auto head = take_from_record<fuse_in_header>(body);
  ReplayRequest request{
      .opcode = head.opcode, .number = head.unique, .process = head.pid, .inode = InodeId(head.nodeid)};
  if (const std::optional<size_t> bytes = bytes_before_changed_name(head.opcode)) {
    request.name = name_after(body, *bytes);
    if (head.opcode != FUSE_RENAME && head.opcode != FUSE_RENAME2) return request;
    request.new_name = name_after(body, *bytes + request.name.size() + 1);
    request.new_directory = InodeId(take_from_record<fuse_rename_in>(body).newdir);
  } else if (head.opcode == FUSE_LOOKUP || head.opcode == FUSE_GETXATTR) {
    request.name = name_after(body, head.opcode == FUSE_LOOKUP ? 0 : sizeof(fuse_getxattr_in));
  } else if (head.opcode == FUSE_FLUSH || head.opcode == FUSE_RELEASE) {
    request.handle = take_from_record<uint64_t>(body);
  } else if (head.opcode == FUSE_WRITE) {
    request.writes_back = (take_from_record<fuse_write_in>(body).write_flags & FUSE_WRITE_CACHE) != 0;
  }
  return request;
}

}  // namespace cairn
