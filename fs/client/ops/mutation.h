// What all changes of names and attributes have in common: sending them to the masters, and updating the cache.
#pragma once

#include <string>
#include <vector>

#include "fs/client/client.h"

namespace cairn::ops {

// A name that a change adds or removes.
struct NameChange {
  InodeId directory;
  std::string name;
  bool there = false;  // whether the name exists afterwards
  InodeId inode;       // that it then refers to; 0: the one in the reply
};

// The inode that has this name; 0: none. Asks the masters if the name is not cached.
Task<Result<InodeId>> inode_named(Client& client, InodeId directory, std::string name);
// Makes a change of names. `inode`: another inode that it affects, if known. Until the reply arrives, the cache does
// not answer for anything that is affected.
Task<Result<MutationReply>> change_names(Client& client, MetaOp op, std::vector<NameChange> names, RequestId request,
                                         InodeId inode = {});
// Makes a change of one inode's attributes. To update an open file, the caller must pass the reply to View::learn().
Task<Result<MutationReply>> change_inode(Client& client, MetaOp op, InodeId inode, RequestId request, Author by);
// Rebuilds the reply to a change that a previous process has made, with the current attributes and without leases.
// `opens`: it has created an open file.
Task<Result<MutationReply>> earlier_reply(Client& client, KeptEffect effect, bool opens = false);
// The holders for an UnlinkOp or a RenameOp. Not empty if this mount's kernel may still use a file that loses its last
// name. The masters then keep it for the session of the request, whatever session is named here.
std::vector<SessionId> keepers(const Client& client);

}  // namespace cairn::ops
