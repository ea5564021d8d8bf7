#include "master/namespace/keys.h"

#include "common/base/check.h"

namespace cairn::keys {
namespace {

// Builds a key in place, because each command needs several.
class KeyBuilder {
 public:
  KeyBuilder(Kind kind, size_t size) {
    key_.reserve(size);
    key_.push_back(static_cast<char>(kind));
  }
  KeyBuilder& u64(uint64_t v) { return big_endian(v, 8); }
  KeyBuilder& bytes(std::string_view v) {
    key_.append(v);
    return *this;
  }
  KeyBuilder& u32(uint32_t v) { return big_endian(v, 4); }
  KeyBuilder& name(std::string_view v) {
    key_.append(v);
    key_.push_back('\0');  // names contain no NUL, so "a" sorts before "ab" whatever the epoch
    return *this;
  }
  std::string take() { return std::move(key_); }

 private:
  KeyBuilder& big_endian(uint64_t v, int bytes) {
    for (int i = bytes - 1; i >= 0; --i)
      key_.push_back(static_cast<char>(v >> (8 * i)));
    return *this;
  }
  std::string key_;
};

uint64_t read_big_endian(std::string_view key, size_t offset, size_t bytes) {
  CHECK(key.size() >= offset + bytes);
  uint64_t v = 0;
  for (size_t i = 0; i < bytes; ++i)
    v = v << 8 | static_cast<unsigned char>(key[offset + i]);
  return v;
}

std::string pair(Kind kind, uint64_t a, uint64_t b) {
  return KeyBuilder(kind, 17).u64(a).u64(b).take();
}

}  // namespace

std::string cluster() {
  return prefix(Kind::kCluster);
}
std::string counters() {
  return prefix(Kind::kCounters);
}
std::string inode(InodeId inode) {
  return pair(Kind::kInode, inode.value, kHeadEpoch);
}
std::string dentry(InodeId parent, std::string_view name) {
  return KeyBuilder(Kind::kDentry, 18 + name.size()).u64(parent.value).name(name).u64(kHeadEpoch).take();
}
std::string cookie(InodeId parent, uint64_t cookie) {
  return KeyBuilder(Kind::kCookie, 25).u64(parent.value).u64(cookie).u64(kHeadEpoch).take();
}
std::string cookie_start(InodeId parent, uint64_t cookie) {
  return pair(Kind::kCookie, parent.value, cookie);
}
std::string ref(InodeId inode, uint64_t index) {
  if (index < UINT32_MAX)
    return KeyBuilder(Kind::kRef, 21).u64(inode.value).u32(static_cast<uint32_t>(index)).u64(kHeadEpoch).take();
  return KeyBuilder(Kind::kRef, 29).u64(inode.value).u32(UINT32_MAX).u64(index).u64(kHeadEpoch).take();
}
std::string xattr(InodeId inode, std::string_view name) {
  return KeyBuilder(Kind::kXattr, 18 + name.size()).u64(inode.value).name(name).u64(kHeadEpoch).take();
}
std::string chunk(ChunkId chunk) {
  return prefix(Kind::kChunk, chunk.value);
}
std::string server_chunk(ServerId server, ChunkId chunk) {
  return pair(Kind::kServerChunk, server.value, chunk.value);
}
std::string attention(ChunkId chunk) {
  return prefix(Kind::kAttention, chunk.value);
}
std::string open_chunk(SessionId session, ChunkId chunk) {
  return pair(Kind::kOpenChunk, session.value, chunk.value);
}
std::string session(SessionId session) {
  return prefix(Kind::kSession, session.value);
}
std::string footprint(SessionId session) {
  return prefix(Kind::kFootprint, session.value);
}
std::string reply(SessionId session, uint64_t sequence) {
  return pair(Kind::kReply, session.value, sequence);
}
std::string orphan(InodeId inode) {
  return prefix(Kind::kOrphan, inode.value);
}
std::string session_orphan(SessionId session, InodeId inode) {
  return pair(Kind::kSessionOrphan, session.value, inode.value);
}
std::string server(ServerId server) {
  return prefix(Kind::kServer, server.value);
}
std::string garbage(ServerId server, ChunkId chunk) {
  return pair(Kind::kGarbage, server.value, chunk.value);
}
std::string garbage_due(ServerId server, uint64_t due_ms, ChunkId chunk) {
  return KeyBuilder(Kind::kGarbageDue, 25).u64(server.value).u64(due_ms).u64(chunk.value).take();
}
std::string work(uint64_t number) {
  return prefix(Kind::kWork, number);
}
std::string event(uint64_t term, uint64_t number) {
  return pair(Kind::kEvent, term, number);
}
std::string change_list(InodeId directory) {
  return prefix(Kind::kChangeList, directory.value);
}
std::string change(InodeId directory, uint64_t number) {
  return pair(Kind::kChange, directory.value, number);
}

std::string locks(InodeId inode) {
  return prefix(Kind::kLocks, inode.value);
}
std::string session_locks(SessionId session, InodeId inode) {
  return pair(Kind::kSessionLocks, session.value, inode.value);
}

std::string tree(InodeId directory) {
  return prefix(Kind::kTree, directory.value);
}
std::string snapshot(uint64_t slot) {
  return prefix(Kind::kSnapshot, slot);
}
std::string xattrs(InodeId inode) {
  return pair(Kind::kXattr, inode.value, kHeadEpoch);
}
std::string version(std::string_view live_key, uint64_t epoch) {
  return KeyBuilder(Kind::kVersion, live_key.size() + 1)
      .bytes(live_key.substr(0, live_key.size() - 8))
      .u64(epoch)
      .take();
}
std::string versions(std::string_view live_key) {
  return KeyBuilder(Kind::kVersion, live_key.size()).bytes(live_key.substr(0, live_key.size() - 8)).take();
}
std::string version_list(uint64_t epoch, std::string_view version_key) {
  return KeyBuilder(Kind::kVersionList, 9 + version_key.size()).u64(epoch).bytes(version_key).take();
}
std::string block(uint64_t number) {
  return prefix(Kind::kBlock, number);
}
std::string place(ServerId server) {
  return prefix(Kind::kPlace, server.value);
}
std::string amount(uint64_t spread) {
  return prefix(Kind::kAmount, spread);
}
std::string fill(InodeId directory) {
  return prefix(Kind::kFill, directory.value);
}
std::string clone_link(InodeId clone, InodeId source) {
  return pair(Kind::kCloneLink, clone.value, source.value);
}
std::string trash(uint64_t due_ms, InodeId inode) {
  return pair(Kind::kTrash, due_ms, inode.value);
}
std::string trash_age(uint64_t removed_index, bool directory, InodeId inode) {
  return KeyBuilder(Kind::kTrashAge, 25).u64(removed_index).u64(directory ? 1 : 0).u64(inode.value).take();
}
std::string trash_place(InodeId directory, InodeId inode) {
  return pair(Kind::kTrashPlace, directory.value, inode.value);
}
std::string account(AccountId account) {
  return pair(Kind::kAccount, static_cast<uint64_t>(account.kind), account.number);
}

std::string prefix(Kind kind) {
  return std::string(1, static_cast<char>(kind));
}
std::string prefix(Kind kind, uint64_t first_id) {
  return KeyBuilder(kind, 9).u64(first_id).take();
}

uint64_t first_id(std::string_view key) {
  return read_big_endian(key, 1, 8);
}
uint64_t second_id(std::string_view key) {
  return read_big_endian(key, 9, 8);
}
uint64_t third_id(std::string_view key) {
  return read_big_endian(key, 17, 8);
}
uint64_t ref_index(std::string_view key) {
  const uint64_t narrow = read_big_endian(key, 9, 4);
  return narrow < UINT32_MAX ? narrow : read_big_endian(key, 13, 8);
}
std::string_view name_of(std::string_view key) {
  CHECK(key.size() >= 18);
  return key.substr(9, key.size() - 18);
}

AccountId account_of(std::string_view key) {
  return {static_cast<AccountKind>(first_id(key)), second_id(key)};
}
Kind version_kind(std::string_view key) {
  CHECK(key.size() >= 18);
  return static_cast<Kind>(key[1]);
}
uint64_t version_epoch(std::string_view key) {
  CHECK(key.size() >= 18);
  return read_big_endian(key, key.size() - 8, 8);
}
std::string live_key(std::string_view key) {
  return KeyBuilder(version_kind(key), key.size()).bytes(key.substr(2, key.size() - 10)).u64(kHeadEpoch).take();
}

bool is_looked_up(std::string_view key) {
  switch (static_cast<Kind>(key.front())) {
    case Kind::kCluster:
    case Kind::kCounters:
    case Kind::kServerChunk:
    case Kind::kAttention:
    case Kind::kOpenChunk:
    case Kind::kSession:
    case Kind::kFootprint:
    case Kind::kReply:
    case Kind::kSessionOrphan:
    case Kind::kServer:
    case Kind::kGarbageDue:
    case Kind::kLocks:
    case Kind::kSessionLocks:
    case Kind::kTree:
    case Kind::kSnapshot:
    case Kind::kVersion:
    case Kind::kVersionList:
    case Kind::kBlock:
    case Kind::kTrash:
    case Kind::kTrashAge:
    case Kind::kPlace:
    case Kind::kAmount:
    case Kind::kEvent:
    case Kind::kAccount:
    case Kind::kChangeList:
    case Kind::kChange:
      return false;
    default:
      return true;
  }
}

}  // namespace cairn::keys
