// ClientRights: restricts clients to their exports (ExportRule), whatever their own kernels allow. Each request lists
// the inodes that it uses, and the rights that it needs for them. The records of the directories above an inode
// determine whether it is in an export.
//
// A file's record names one directory that contains it. It names none if the file was created before exports existed,
// or if the file has lost its name there and has others. So ClientRights remembers files that a client has looked up in
// an export, and logs their directories for the next leader. A client that has leases or open files need not look them
// up again; then the whole tree is searched for their names (find_names()).
//
// Loop thread only.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <unordered_map>
#include <unordered_set>
#include <vector>

#include "common/namespace/wants.h"
#include "common/proto/messages.h"
#include "common/rpc/rpc.h"
#include "common/runtime/sync.h"
#include "common/runtime/task_group.h"
#include "master/access/client_access.h"
#include "master/access/judge.h"
#include "master/access/name_search.h"
#include "master/core/core.h"
#include "master/leases/lease_table.h"
#include "master/leases/open_files.h"

namespace cairn {

class ClientRights {
 public:
  struct Client;
  using ClientRef = std::shared_ptr<Client>;

  ClientRights(MasterCore& core, const LeaseTable& leases, const OpenFiles& open_files);

  // Returns null if the client is not restricted; then no other function need be called. Returns a new object when the
  // client's rights have changed.
  ClientRef restricted(const RpcConnection& connection);
  // kAccess if nothing is exported to the client.
  static Result<void> may_come(const Client& client, const RpcConnection& connection);
  // See ClientAccess::acts_as(). If there is no single value, the client keeps no journal.
  static std::optional<ActsAs> acts_as(const Client& client);

  // Whether the client certainly has the same rights for an entry as for its directory. Only then may the entry get an
  // exclusive lease with the directory: the mount takes that lease as permission for local changes. `client` may be
  // null.
  static bool inherits_rights(const ClientRef& client, const Attributes& entry);
  static const ClientAccess& access_of(const Client& client);
  // See ClientAccess::mapped().
  static void limit(const Client& client, User& user);

  // See judge().
  Task<Result<void>> allow(ClientRef client, SessionId session, std::vector<Want> wants);
  // Changes the operation to what the client may do. `refused`: entries of a journal.
  Task<Result<void>> adapt(ClientRef client, MutateRequest& request, std::map<size_t, Error>& refused);
  // Returns those of `inodes` that the client may know of. `claimed`: the session reports to a new leader that it holds
  // them.
  Task<Result<std::set<InodeId>>> visible(ClientRef client, SessionId session, std::vector<InodeId> inodes,
                                          bool claimed = false);

  // Removes from an answer what the client may not see. Of directories above an export, it sees only the way there.
  Task<Result<void>> show(ClientRef client, LookupRequest request, EntryReply& reply);
  Task<Result<void>> show(ClientRef client, InodeId directory, ReadDirectoryReply& reply);

  static ClientName name_of(const std::string& certificate, const std::string& peer);

 private:
  // Sets the owner, group and mode that the export of `inode` requires.
  template <class Op>
  Task<Result<void>> adopt(ClientRef client, SessionId session, InodeId inode, Op& op);
  // Removes the files that the client may not write.
  Task<Result<void>> keep_writable(ClientRef client, SessionId session, ClosedFilesOp& op);
  // See judge_journal().
  Task<Result<JudgedJournal>> allow_journal(ClientRef client, SessionId session, JournalOp journal);
  Task<Result<void>> judge_all(ClientRef client, SessionId session, std::vector<Want> wants);
  Task<Result<std::set<InodeId>>> see(ClientRef client, SessionId session, std::vector<InodeId> inodes);
  Task<Result<void>> keep_only(std::set<InodeId> ways, ReadDirectoryReply& reply);
  Task<Result<void>> admit(ClientRef client, InodeId directory, std::vector<NamedFile> files);
  static void remember(Client& client, const std::map<InodeId, InodeId>& admitted);
  // Searches for the names of `refused`, and of everything else that the session holds. Returns true if some of
  // `refused` may be allowed now. Skips inodes that the session does not hold: it may have guessed their numbers.
  Task<bool> search(ClientRef client, SessionId session, std::vector<InodeId> refused, bool claimed = false);
  Task<void> search_for(ClientRef client, std::shared_ptr<const std::unordered_set<InodeId>> wanted);
  Task<std::unordered_set<InodeId>> without_place(ClientRef client, SessionId session, std::vector<InodeId> inodes);
  Task<void> log_parents();

  MasterCore& core_;
  const LeaseTable& leases_;
  const OpenFiles& open_files_;
  Condition searched_;
  std::map<ClientName, ClientRef> clients_;
  std::unordered_map<uint64_t, ClientRef> by_connection_;
  std::vector<NamedFile> found_;  // to be logged
  bool logging_ = false;
  TaskGroup tasks_;
};

}  // namespace cairn
