// The words for servers and for administrators' actions in events. An action is the rest of a sentence that begins
// with the administrator, such as "turned rebalancing off". Loop thread only.
#pragma once

#include <optional>
#include <string>

#include "common/rpc/rpc.h"
#include "master/core/core.h"

namespace cairn {

std::string chunkserver_words(const ServerRecord& server);
std::string master_words(const std::string& address);
// The name in the certificate, and the machine.
std::string administrator_words(const RpcConnection& connection);

// For an audited request. Call it before the request runs, because that may remove what it names. `name` is the
// method's, for requests without words of their own.
Task<std::string> action_words(MasterCore* core, MethodId method, std::string name, std::string message);

// A change of a quota, a snapshot or a directory's settings. Mounts send these for commands.
struct TreeAction {
  uint32_t uid = 0;
  std::string words;  // followed by the directory's path
  InodeId directory;
};
// No value for other operations, and for users who are not administrators.
std::optional<TreeAction> tree_action_of(const MetaOp& op);

// The path, or else the number.
Task<std::string> file_words(MasterCore* core, InodeId inode);

}  // namespace cairn
