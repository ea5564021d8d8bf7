// Want: a permission that a request needs on an inode. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "common/proto/messages.h"

namespace cairn {

enum class Need : uint8_t {
  kSee,         // read attributes
  kSearch,      // look up a name in a directory
  kList,        // list a directory
  kRead,        // read data; the right to execute is enough, because the kernel reads programs to run them
  kRootSees,    // read attributes that only root may see
  kInside,      // a command reads something: the inode must be in an export, not only lead to one
  kWrite,       // write data or `user.` attributes
  kNames,       // create or remove an entry of a directory
  kOwn,         // change the mode, times or ACLs, as the owner may
  kOwnOrWrite,  // set the times to the current time, or add a link
  kRoot,        // make a change that only root may make
  kManage,      // a command changes something; the operation checks the rights of its User
};

struct Want {
  InodeId inode;  // 0: any inode that the client may write to
  Need need = Need::kSee;
  std::string name = {};             // kNames: the entry to remove or replace, if it exists
  std::optional<uint32_t> uid = {};  // kOwn: the new owner and group
  std::optional<uint32_t> gid = {};
};
// Whether it changes something, which a read-only export forbids.
bool changes(Need need);
bool changes_snapshot(const std::vector<Want>& wants);

// What an operation needs. Empty for a JournalOp, whose entries are checked one by one.
std::vector<Want> wants_of(const MetaOp& op);

inline std::vector<Want> wants_of(const MutateRequest& request) {
  return wants_of(request.op);
}
inline std::vector<Want> wants_of(const LookupRequest& request) {
  return {{.inode = request.parent, .need = Need::kSearch}};
}
inline std::vector<Want> wants_of(const GetAttributesRequest& request) {
  return {{.inode = request.inode}};
}
inline std::vector<Want> wants_of(const OpenRequest& request) {
  return {{.inode = request.inode, .need = request.write ? Need::kWrite : Need::kRead}};
}
inline std::vector<Want> wants_of(const ReadDirectoryRequest& request) {
  return {{.inode = request.directory, .need = Need::kList}};
}
inline std::vector<Want> wants_of(const ReadLinkRequest& request) {
  return {{.inode = request.inode}};
}
std::vector<Want> wants_of(const GetXattrRequest& request);
inline std::vector<Want> wants_of(const ListXattrRequest& request) {
  return {{.inode = request.inode}};
}
inline std::vector<Want> wants_of(const StatFsRequest& request) {
  return {{.inode = request.inode}};
}
inline std::vector<Want> wants_of(const GetLayoutRequest& request) {
  return {{.inode = request.inode, .need = Need::kRead}};
}
inline std::vector<Want> wants_of(const WriteLeaseRequest& request) {
  return {{.inode = request.inode, .need = Need::kWrite}};
}
inline std::vector<Want> wants_of(const OpenChunkRequest& request) {
  return {{.inode = request.inode, .need = Need::kWrite}};
}
inline std::vector<Want> wants_of(const DecodeChunkRequest& request) {
  return {{.inode = request.inode, .need = Need::kWrite}};
}
// The file of a need may exist only in the session's journal. Every mount reports to a new leader that it has no space.
inline std::vector<Want> wants_of(const AskSpaceRequest& request) {
  if (request.taken_bytes == 0 && request.shares.empty() && !request.need) return {};
  return {{.inode = {}, .need = Need::kWrite}};
}
// These requests are about chunks that the session can already write.
inline std::vector<Want> wants_of(const ReplicaFailedRequest&) {
  return {{.inode = {}, .need = Need::kWrite}};
}
inline std::vector<Want> wants_of(const RenewGrantRequest&) {
  return {{.inode = {}, .need = Need::kWrite}};
}
inline std::vector<Want> wants_of(const TestLockRequest& request) {
  return {{.inode = request.inode}};
}
inline std::vector<Want> wants_of(const WaitLockRequest& request) {
  return {{.inode = request.inode}};
}
inline std::vector<Want> wants_of(const TermsRequest& request) {
  return {{.inode = request.inode}};
}
inline std::vector<Want> wants_of(const TreeInfoRequest& request) {
  return {{.inode = request.directory, .need = Need::kInside}};
}
inline std::vector<Want> wants_of(const ListTrashRequest& request) {
  return {{.inode = request.directory, .need = Need::kInside}};
}
inline std::vector<Want> wants_of(const SnapshotChangesRequest& request) {
  return {{.inode = request.directory, .need = Need::kInside}};
}
inline std::vector<Want> wants_of(const MirrorInfoRequest& request) {
  return {{.inode = request.directory, .need = Need::kInside}};
}
inline std::vector<Want> wants_of(const ChangeListsRequest& request) {
  return {{.inode = request.directory, .need = Need::kInside}};
}
inline std::vector<Want> wants_of(const ReadChangesRequest& request) {
  return {{.inode = request.directory, .need = Need::kInside}};
}
inline std::vector<Want> wants_of(const AccountsRequest& request) {
  return {{.inode = request.directory, .need = Need::kInside}};
}

}  // namespace cairn
