#include "master/namespace/mirror/mirror_reads.h"

#include <algorithm>

#include "common/namespace/mirror_fields.h"
#include "master/namespace/mirror/carried_settings.h"
#include "master/namespace/mirror/mirror_states.h"
#include "master/namespace/mirror/replaced_directories.h"
#include "master/namespace/tree.h"
#include "master/namespace/trees/tree_settings.h"

namespace cairn {
namespace {

constexpr size_t kStatesPerPage = 2000;

}  // namespace

std::string path_for_mirrors(const RecordReader& records, InodeId directory) {
  const std::string path = path_of(records, directory);
  return path.size() <= kMirrorTextBytesMax ? path : "..." + path.substr(path.size() - kMirrorTextBytesMax);
}

Result<MirrorInfoReply> read_mirror_info(const RecordReader& records, const MirrorInfoRequest& request,
                                         ClusterId cluster, int64_t now) {
  if (const Result<InodeRecord> directory = find_directory(records, request.directory); !directory)
    return directory.error();
  if (!request.user.admin)
    return Error(ErrorCode::kPermission,
                 "this needs a certificate whose exports map no users: see 'cairn export list'");
  if (request.settings_of != 0) return read_carried_settings(records, request);
  if (request.replaced_since != 0) return read_replaced_directories(records, request);
  MirrorInfoReply reply{.path = path_for_mirrors(records, request.directory),
                        .name = mirror_name(cluster, request.directory),
                        .now = now};
  for (uint64_t number = 1; const BlockRecord* block = records.blocks.find(number); ++number)
    reply.blocks.push_back(block->high_bits);
  const TreeRecord* tree = records.trees.find(request.directory);
  if (tree == nullptr) return reply;
  reply.mirror = tree->mirror;
  reply.pins = tree->pins;
  reply.keep = tree->keep;
  for (auto epoch = std::ranges::upper_bound(tree->epochs, request.after); epoch != tree->epochs.end(); ++epoch) {
    reply.more = reply.states.size() == kStatesPerPage;
    if (reply.more) break;
    if (const SnapshotRecord* snapshot = snapshot_with_epoch(records, *tree, *epoch))
      reply.states.push_back(state_of(records, cluster, *snapshot));
  }
  return reply;
}

}  // namespace cairn
