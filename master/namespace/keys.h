// The keys of the metadata store: one byte for the kind of record, then big-endian ids, so that keys sort like numbers.
// Formats: docs/internals/formats.md, "Metadata records".
//
// The keys of records that snapshots show (inodes, names, refs, xattrs) end in kHeadEpoch. The key of an old version
// has the last epoch in which it was valid there.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "common/base/ids.h"
#include "common/proto/messages.h"

namespace cairn::keys {

inline constexpr uint64_t kHeadEpoch = UINT64_MAX;

enum class Kind : char {
  kCluster = 'A',
  kCounters = 'B',
  kInode = 'i',          // inode, epoch
  kDentry = 'd',         // parent, name, 0, epoch
  kCookie = 'e',         // parent, cookie, epoch
  kRef = 'r',            // inode, index (see ref()), epoch
  kXattr = 'x',          // inode, name, 0, epoch
  kChunk = 'c',          // chunk
  kServerChunk = 's',    // server, chunk
  kAttention = 'a',      // chunk
  kOpenChunk = 'o',      // session, chunk
  kSession = 'n',        // session
  kFootprint = 'F',      // session
  kReply = 'y',          // session, sequence
  kOrphan = 'p',         // inode
  kSessionOrphan = 'q',  // session, inode
  kServer = 'v',         // server
  kGarbage = 'g',        // server, chunk
  kGarbageDue = 'h',     // server, due time, chunk
  kWork = 'w',           // number
  kLocks = 'l',          // inode
  kSessionLocks = 'm',   // session, inode
  kTree = 't',           // directory
  kSnapshot = 'S',       // slot
  kVersion = 'K',        // the live key, with another epoch
  kVersionList = 'k',    // epoch of a snapshot, the key of a version
  kBlock = 'N',          // number
  kFill = 'f',           // directory
  kCloneLink = 'j',      // top directory of a clone, a file with hard links or a directory in its source
  kTrash = 'b',          // due time, inode
  kTrashAge = 'T',       // index of the log entry, 1 for a directory or 0, inode
  kTrashPlace = 'U',     // directory, inode
  kPlace = 'P',          // server
  kAmount = 'Q',         // Spread::packed()
  kEvent = 'E',          // term, number
  kAccount = 'u',        // AccountKind as u64, number
  kChangeList = 'L',     // directory
  kChange = 'C',         // directory, number
};

std::string cluster();
std::string counters();
std::string inode(InodeId inode);
std::string dentry(InodeId parent, std::string_view name);
std::string cookie(InodeId parent, uint64_t cookie);
std::string cookie_start(InodeId parent, uint64_t cookie);  // before all records with this cookie
// The index is a u32; from 2^32 - 1 on it is 2^32 - 1, followed by the index as a u64.
std::string ref(InodeId inode, uint64_t index);
std::string xattr(InodeId inode, std::string_view name);
std::string chunk(ChunkId chunk);
std::string server_chunk(ServerId server, ChunkId chunk);
std::string attention(ChunkId chunk);
std::string open_chunk(SessionId session, ChunkId chunk);
std::string session(SessionId session);
std::string footprint(SessionId session);
std::string reply(SessionId session, uint64_t sequence);
std::string orphan(InodeId inode);
std::string session_orphan(SessionId session, InodeId inode);
std::string server(ServerId server);
std::string garbage(ServerId server, ChunkId chunk);
std::string garbage_due(ServerId server, uint64_t due_ms, ChunkId chunk);
std::string work(uint64_t number);
std::string event(uint64_t term, uint64_t number);
std::string locks(InodeId inode);
std::string session_locks(SessionId session, InodeId inode);
std::string tree(InodeId directory);
std::string snapshot(uint64_t slot);
std::string xattrs(InodeId inode);  // only for version(): all extended attributes together
std::string version(std::string_view live_key, uint64_t epoch);
std::string versions(std::string_view live_key);  // the prefix of all its versions
std::string version_list(uint64_t epoch, std::string_view version_key);
std::string block(uint64_t number);
std::string place(ServerId server);
std::string amount(uint64_t spread);
std::string fill(InodeId directory);
std::string clone_link(InodeId clone, InodeId source);
std::string trash(uint64_t due_ms, InodeId inode);
std::string trash_age(uint64_t removed_index, bool directory, InodeId inode);  // directories after their files
std::string trash_place(InodeId directory, InodeId inode);
std::string account(AccountId account);
std::string change_list(InodeId directory);
std::string change(InodeId directory, uint64_t number);

// The prefix of all records of a kind, or of those whose first id is this one.
std::string prefix(Kind kind);
std::string prefix(Kind kind, uint64_t first_id);

// True if a record with this key belongs into the cache of raw records. False for records that are kept decoded
// (Transaction::Tables) or only scanned, and for replies: they are read again only after a failure, and would fill the
// cache.
bool is_looked_up(std::string_view key);

// Parts of a key. The key must be of the stated kind, and made by a function above.
uint64_t first_id(std::string_view key);   // the id after the kind
uint64_t second_id(std::string_view key);  // the id after that (chunk, inode, sequence, cookie, due time)
uint64_t third_id(std::string_view key);   // garbage_due: the chunk; trash_age: the inode
uint64_t ref_index(std::string_view key);
std::string_view name_of(std::string_view key);  // dentry, xattr
AccountId account_of(std::string_view key);
// Of the key of a version.
Kind version_kind(std::string_view key);
uint64_t version_epoch(std::string_view key);
std::string live_key(std::string_view key);

}  // namespace cairn::keys
