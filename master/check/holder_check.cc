#include "master/check/holder_check.h"

#include <string>

#include "common/locks/inode_locks.h"

namespace cairn {

namespace {
using Kind = RepairMetadata::Kind;
}  // namespace

void HolderCheck::read(keys::Kind kind, std::string_view key, std::string_view value) {
  const uint64_t holder = keys::first_id(key);
  switch (kind) {
    case keys::Kind::kOrphan:
      return read_orphan(key, value);
    case keys::Kind::kLocks:
      return read_locks(key, value);
    case keys::Kind::kSessionOrphan:
      read_second(orphans_, {holder, keys::second_id(key)});
      break;
    case keys::Kind::kSessionLocks:
      read_second(locks_, {holder, keys::second_id(key)});
      break;
    case keys::Kind::kFootprint:
    case keys::Kind::kReply:
    case keys::Kind::kOpenChunk:
      break;
    case keys::Kind::kGarbage: {
      GarbageRecord garbage;
      if (findings_.read(key, value, garbage)) garbage_.lists.in_first({holder, keys::second_id(key), garbage.due_ms});
      [[fallthrough]];
    }
    case keys::Kind::kServerChunk:
      if (!objects_.servers.contains(ServerId{holder}) && !objects_.forgetting.contains(ServerId{holder}))
        dead_servers_.insert(ServerId{holder});
      return;
    case keys::Kind::kGarbageDue:
      return read_second(garbage_, {holder, keys::third_id(key), keys::second_id(key)});
    default:
      return;
  }
  const SessionId session{holder};
  if (session && !objects_.sessions.contains(session)) dead_sessions_.insert(session);
}

void HolderCheck::read_orphan(std::string_view key, std::string_view value) {
  const InodeId id{keys::first_id(key)};
  OrphanRecord orphan;
  if (!findings_.read(key, value, orphan)) return;
  bool nobody = orphan.holders.empty();
  for (SessionId holder : orphan.holders) {
    orphans_.lists.in_first({holder.value, id.value});
    nobody = nobody || !objects_.sessions.contains(holder);
  }
  if (concluded_ || (!nobody && objects_.inodes.find(id.value))) return;
  findings_.add({.what = "orphan",
                 .text = nobody ? "an unlinked file is recorded as open in a session that does not exist"
                                : "an unlinked file is recorded as open, but does not exist",
                 .inode = id,
                 .repair = RepairMetadata{.kind = Kind::kOrphan, .inode = id},
                 .remedy = "removes missing sessions and files from that record; a file that is not open is deleted"});
}

void HolderCheck::read_locks(std::string_view key, std::string_view value) {
  const InodeId id{keys::first_id(key)};
  InodeLocks locks;
  if (!findings_.read(key, value, locks)) return;
  std::set<SessionId> holders;
  for (const FileLock& lock : locks.all())
    holders.insert(lock.session);
  bool bad = !objects_.inodes.find(id.value);
  for (SessionId holder : holders) {
    locks_.lists.in_first({holder.value, id.value});
    bad = bad || !objects_.sessions.contains(holder);
  }
  if (concluded_ || !bad) return;
  findings_.add({.what = "locks",
                 .text = "there are locks of sessions that do not exist, or on a file that does not exist",
                 .inode = id,
                 .repair = RepairMetadata{.kind = Kind::kLocks, .inode = id},
                 .remedy = "removes those locks"});
}

void HolderCheck::conclude() {
  concluded_ = true;
  for (Pair* pair : {&garbage_, &orphans_, &locks_})
    pair->lists.compare();
  for (SessionId session : dead_sessions_) {
    findings_.add({.what = "session",
                   .text = "session " + to_string(session) + " does not exist, but some of its records remain",
                   .repair = RepairMetadata{.kind = Kind::kSession, .session = session},
                   .remedy = "ends it again, which removes them"});
  }
  for (ServerId server : dead_servers_) {
    findings_.add(
        {.what = "server",
         .text = "chunkserver " + to_string(server) + " does not exist, but chunks are recorded as being on it",
         .repair = RepairMetadata{.kind = Kind::kServer, .server = server},
         .remedy = "removes those copies from the records; other copies stay"});
  }
}

void HolderCheck::read_second(Pair& pair, const TwoLists::Item& item) {
  if (!pair.lists.in_second(item)) report(pair, pair.surplus, item);
}

void HolderCheck::finish() {
  for (const Pair* pair : {&garbage_, &orphans_, &locks_}) {
    for (const TwoLists::Item& item : pair->lists.only_first())
      report(*pair, pair->missing, item);
  }
}

void HolderCheck::report(const Pair& pair, std::string text, const TwoLists::Item& item) {
  const auto [holder, held, due_ms] = item;
  RepairMetadata repair{.kind = pair.repair};
  if (pair.repair == Kind::kGarbage) {
    repair.server = ServerId{holder};
    repair.chunk = ChunkId{held};
    repair.number = due_ms;
    text += ": chunk " + to_string(repair.chunk) + " on chunkserver " + to_string(repair.server);
  } else {
    repair.session = SessionId{holder};
    repair.inode = InodeId{held};
  }
  findings_.add({.what = pair.what,
                 .text = std::move(text),
                 .inode = repair.inode,
                 .repair = repair,
                 .remedy = "corrects that list"});
}

}  // namespace cairn
