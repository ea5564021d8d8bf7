#include "master/service/meta_repairs.h"

#include <utility>

#include "common/base/log.h"
#include "master/core/command_codec.h"

namespace cairn {

namespace {

constexpr size_t kRepairsMax = 1024;  // in one request

bool is_named_anew(const RepairMetadata& repair) {
  using Kind = RepairMetadata::Kind;
  return repair.kind == Kind::kUnnamed || (repair.kind == Kind::kLostInode && repair.name.empty()) ||
         (repair.kind == Kind::kLooseChunk && !repair.inode);
}

// What mounts may have cached, except for /lost+found.
std::vector<Touched> touched_by(const RepairMetadata& repair) {
  std::vector<Touched> touched;
  if (repair.inode) touched.push_back({.inode = repair.inode, .kind = RecallKind::kContent, .name = {}});
  const bool elsewhere = repair.kind == RepairMetadata::Kind::kLostInode;
  const InodeId directory = elsewhere ? InodeId{repair.number} : repair.inode;
  if (directory && !repair.name.empty())
    touched.push_back({.inode = directory, .kind = RecallKind::kName, .name = repair.name});
  return touched;
}

}  // namespace

Task<Result<void>> MetaRepairs::repair_one(std::string command, TimePoint deadline) {
  Result<Command> decoded = decode_command(command);
  const RepairMetadata* repair = decoded ? std::get_if<RepairMetadata>(&*decoded) : nullptr;
  if (!repair) co_return Error(ErrorCode::kInvalid, "the request is not a known repair");
  std::vector<Touched> touched = touched_by(*repair);
  if (repair->inode && !repair->name.empty()) {
    // Mounts also know a name through the lease of its inode.
    const Attributes named = co_await objects_.find(repair->inode, repair->name);
    if (named.inode) touched.push_back({.inode = named.inode, .kind = RecallKind::kContent, .name = {}});
  }
  if (is_named_anew(*repair)) {
    const std::string name = "lost+found";
    const Attributes folder = co_await objects_.find(kRootInode, name);
    touched.push_back({.inode = kRootInode, .kind = RecallKind::kName, .name = name});
    if (folder.inode) touched.push_back({.inode = folder.inode, .kind = RecallKind::kContent, .name = {}});
  }
  std::vector<InodeId> inodes;
  std::vector<ObjectLocks::Name> names;
  for (const Touched& object : touched) {
    if (object.kind == RecallKind::kName) {
      names.emplace_back(object.inode, object.name);
    } else {
      inodes.push_back(object.inode);
    }
  }
  ObjectLocks::Held held{.session = {}, .deadline = deadline};
  Recalls::Change change;
  Result<void> locked = co_await unreported_.wait_empty(deadline);
  if (locked) locked = co_await objects_.lock_names(std::move(names), held);
  if (locked) locked = co_await objects_.lock_inodes(std::move(inodes), held);
  if (!locked) co_return locked;
  if (!touched.empty()) {
    change = recalls_.begin(SessionId(), std::move(touched));
    Result<void> asked = co_await recalls_.ask_all(change.id(), deadline);
    if (!asked) co_return asked;
  }
  const auto kind = static_cast<unsigned>(repair->kind);
  const InodeId inode = repair->inode;
  const ChunkId chunk = repair->chunk;
  Result<ReplyBody> done = co_await core_.propose(std::move(*decoded), true);
  if (!done) co_return done.error();
  log_warning("master.repaired", "kind={} inode={} chunk={}", kind, inode, chunk);
  co_return Result<void>();
}

Task<Result<RepairMetadataReply>> MetaRepairs::repair(RepairMetadataRequest request, TimePoint deadline) {
  if (request.repairs.size() > kRepairsMax) co_return Error(ErrorCode::kTooBig, "too many repairs in one request");
  RepairMetadataReply reply;
  for (std::string& command : request.repairs) {
    Result<void> done = co_await repair_one(std::move(command), deadline);
    if (done.failed_with(ErrorCode::kNotLeader)) co_return done.error();
    RepairOutcome& outcome = reply.outcomes.emplace_back();
    if (done) continue;
    outcome.error = static_cast<uint16_t>(done.error().code);
    outcome.context = done.error().context;
  }
  co_return reply;
}

}  // namespace cairn
