#include "master/access/client_rights.h"

#include <algorithm>
#include <iterator>
#include <set>
#include <utility>

#include "common/base/log.h"
#include "common/namespace/change_list_limits.h"
#include "common/namespace/operations.h"
#include "common/runtime/transport.h"

namespace cairn {

struct ClientRights::Client {
  const ClientAccess access;
  std::shared_ptr<const ExportRules> rules;  // the newest rules that result in this access
  // Files that were found in an export although their records do not show this, with the export's top directory.
  std::unordered_map<InodeId, InodeId> admitted;
  std::unordered_set<InodeId> elsewhere;  // files with no name in an export, according to a search
  bool searching = false;
};

namespace {

constexpr size_t kConnectionsKept = 10'000;
constexpr size_t kAdmittedMax = 1'000'000;  // per client; beyond that, it must look names up again
constexpr size_t kLoggedAtOnce = 1024;
constexpr size_t kLookedAtAtOnce = 1000;  // on the loop, if the records are in memory
constexpr Duration kLogPause = std::chrono::milliseconds(200);

std::vector<InodeId> trash_entries_of(const MetaOp& op) {
  if (const auto* restore = std::get_if<RestoreTrashOp>(&op)) return {restore->inode};
  const auto* purge = std::get_if<PurgeTrashOp>(&op);
  return purge ? purge->inodes : std::vector<InodeId>();
}

}  // namespace

ClientName ClientRights::name_of(const std::string& certificate, const std::string& peer) {
  Result<Address> address = parse_address(peer);
  const bool remote = address && address->kind == Address::Kind::kTcp;
  return {.certificate = certificate, .host = remote ? address->host_or_path : std::string()};
}

ClientRights::ClientRights(MasterCore& core, const LeaseTable& leases, const OpenFiles& open_files)
    : core_(core),
      leases_(leases),
      open_files_(open_files),
      searched_(core.world().executor()),
      tasks_(core.world().executor(), core.world().clock()) {}

ClientRights::ClientRef ClientRights::restricted(const RpcConnection& connection) {
  std::shared_ptr<const ExportRules> rules = core_.machine().exports();
  if (!rules || connection.role() != PeerRole::kClient) return nullptr;
  ClientRef& known = by_connection_[connection.id()];
  if (!known || known->rules != rules) {
    const ClientName name = name_of(connection.certificate_name(), connection.peer());
    ClientRef& client = clients_[name];
    ClientAccess access(*rules, name);
    if (client && client->access.equals(access)) {
      client->rules = rules;
    } else {
      client = std::make_shared<Client>(std::move(access), rules);
    }
    known = client;
  }
  ClientRef client = known;
  if (by_connection_.size() > kConnectionsKept) {
    by_connection_.clear();
    std::erase_if(clients_, [](const auto& one) { return one.second.use_count() == 1; });
  }
  return client->access.everything() ? nullptr : client;
}

Result<void> ClientRights::may_come(const Client& client, const RpcConnection& connection) {
  if (!client.access.nothing()) return {};
  const ClientName name = name_of(connection.certificate_name(), connection.peer());
  return Error(ErrorCode::kAccess, "nothing is exported to " +
                                       (name.certificate.empty() ? "a client" : name.certificate) +
                                       (name.host.empty() ? "" : " at " + name.host) +
                                       ": an administrator can add an export with 'cairn export add'");
}

std::optional<ActsAs> ClientRights::acts_as(const Client& client) {
  return client.access.acts_as();
}

bool ClientRights::inherits_rights(const ClientRef& client, const Attributes& entry) {
  if (!client || client->access.rules().size() < 2) return true;
  return entry.type == FileType::kDirectory ? !client->access.rule_of(entry.inode) : entry.nlink < 2;
}

const ClientAccess& ClientRights::access_of(const Client& client) {
  return client.access;
}

void ClientRights::limit(const Client& client, User& user) {
  user = client.access.mapped(std::move(user));
}

Task<Result<void>> ClientRights::allow(ClientRef client, SessionId session, std::vector<Want> wants) {
  Result<void> allowed = co_await judge_all(client, session, wants);
  if (!allowed.failed_with(ErrorCode::kStale)) co_return allowed;
  std::vector<InodeId> refused;
  for (const Want& want : wants)
    refused.push_back(want.inode);
  bool found = co_await search(client, session, std::move(refused));
  if (found) allowed = co_await judge_all(client, session, std::move(wants));
  co_return allowed;
}

Task<Result<void>> ClientRights::judge_all(ClientRef client, SessionId session, std::vector<Want> wants) {
  using Places = std::map<InodeId, InodeId>;
  std::vector<MaybeInode> admitted;
  for (const Want& want : wants) {
    auto known = client->admitted.find(want.inode);
    admitted.push_back(known == client->admitted.end() ? MaybeInode() : known->second);
  }
  auto look = [client, session, wants = std::move(wants), admitted = std::move(admitted)](
                  Machine& machine, ReadMode mode) -> Result<Places> {
    Places places;
    for (size_t i = 0; i < wants.size(); ++i) {
      if (!wants[i].inode) {
        if (Result<void> allowed = judge_anywhere(client->access); !allowed) return allowed.error();
        continue;
      }
      Result<Found> found = find_wanted(machine, mode, client->access, session, wants[i]);
      if (!found) return found.error();
      if (!found->begins && !found->placed) found->begins = admitted[i];
      if (Result<void> allowed = judge(client->access, wants[i], *found); !allowed) return allowed.error();
      if (MaybeInode place = place_to_remember(wants[i], *found)) places.insert_or_assign(wants[i].inode, *place);
    }
    return places;
  };
  Result<Places> places = co_await core_.read(std::move(look));
  if (!places) co_return places.error();
  remember(*client, *places);
  co_return Result<void>();
}

template <class Op>
Task<Result<void>> ClientRights::adopt(ClientRef client, SessionId session, InodeId inode, Op& op) {
  auto look = [client, session, inode](Machine& machine, ReadMode mode) {
    return find_wanted(machine, mode, client->access, session, {.inode = inode});
  };
  Result<Found> found = co_await core_.read(std::move(look));
  if (!found) co_return found.error();
  cairn::adopt(client->access, *found, op);
  co_return Result<void>();
}

Task<Result<void>> ClientRights::keep_writable(ClientRef client, SessionId session, ClosedFilesOp& op) {
  if (op.files.size() > kClosedFilesMax) co_return ErrorCode::kInvalid;
  std::map<InodeId, InodeId> admitted;
  for (const ClosedFilesOp::File& file : op.files) {
    if (const auto known = client->admitted.find(file.inode); known != client->admitted.end()) admitted.insert(*known);
  }
  auto look = [client, session, admitted = std::move(admitted), op](Machine& machine,
                                                                    ReadMode mode) -> Result<ClosedFilesOp> {
    ClosedFilesOp allowed;
    for (const ClosedFilesOp::File& file : op.files) {
      const Want want{.inode = file.inode, .need = Need::kWrite};
      Result<Found> found = find_wanted(machine, mode, client->access, session, want);
      if (found.failed_with(ErrorCode::kStale)) continue;
      if (!found) return found.error();
      if (!found->begins && !found->placed && admitted.contains(file.inode)) found->begins = admitted.at(file.inode);
      if (judge(client->access, want, *found)) allowed.files.push_back(file);
    }
    return allowed;
  };
  Result<ClosedFilesOp> allowed = co_await core_.read(std::move(look));
  if (!allowed) co_return allowed.error();
  op = std::move(*allowed);
  co_return Result<void>();
}

Task<Result<void>> ClientRights::adapt(ClientRef client, MutateRequest& request, std::map<size_t, Error>& refused) {
  if (std::holds_alternative<GrantInodesOp>(request.op) && !acts_as(*client))
    co_return Error(ErrorCode::kNotSupported, "the masters assign the owners of this client's new files");
  if (User* user = user_in(request.op)) limit(*client, *user);
  if (auto* journal = std::get_if<JournalOp>(&request.op)) {
    Result<JudgedJournal> judged = co_await allow_journal(client, request.session, std::move(*journal));
    if (!judged) co_return judged.error();
    request.op = std::move(judged->journal);
    refused = std::move(judged->refused);
    co_return Result<void>();
  }
  if (auto* create = std::get_if<CreateOp>(&request.op)) {
    Result<void> done = co_await adopt(client, request.session, create->parent, *create);
    co_return done;
  }
  if (auto* set = std::get_if<SetAttributesOp>(&request.op); set && sets_group_id(*set)) {
    Result<void> done = co_await adopt(client, request.session, set->inode, *set);
    co_return done;
  }
  if (std::vector<InodeId> entries = trash_entries_of(request.op); !entries.empty()) {
    auto look = [client, entries = std::move(entries)](Machine& machine, ReadMode mode) {
      return judge_trash(machine, mode, client->access, entries);
    };
    Result<void> allowed = co_await core_.read(std::move(look));
    co_return allowed;
  }
  if (auto* times = std::get_if<SetAccessTimesOp>(&request.op)) {
    std::vector<InodeId> inodes;
    for (const SetAccessTimesOp::Item& item : times->items)
      inodes.push_back(item.inode);
    Result<std::set<InodeId>> seen = co_await visible(client, request.session, std::move(inodes));
    if (!seen) co_return seen.error();
    std::erase_if(times->items, [&](const SetAccessTimesOp::Item& item) { return !seen->contains(item.inode); });
  }
  Result<void> done;
  if (auto* closed = std::get_if<ClosedFilesOp>(&request.op))
    done = co_await keep_writable(client, request.session, *closed);
  co_return done;
}

Task<Result<JudgedJournal>> ClientRights::allow_journal(ClientRef client, SessionId session, JournalOp journal) {
  for (bool again = false;; again = true) {
    std::map<InodeId, InodeId> admitted;
    for (const JournalEntry& entry : journal.entries) {
      for (const Want& want : wants_of(entry.op)) {
        auto known = client->admitted.find(want.inode);
        if (known != client->admitted.end()) admitted.insert(*known);
      }
    }
    auto look = [client, session, admitted = std::move(admitted), journal](Machine& machine, ReadMode mode) {
      return judge_journal(machine, mode, client->access, session, admitted, journal);
    };
    Result<JudgedJournal> judged = co_await core_.read(std::move(look));
    if (!judged) co_return judged;
    remember(*client, judged->admitted);
    std::vector<InodeId> refused;
    for (const auto& [entry, error] : judged->refused) {
      if (error.code != ErrorCode::kStale) continue;
      for (const Want& want : wants_of(journal.entries[entry].op))
        refused.push_back(want.inode);
    }
    bool found = false;
    if (!refused.empty() && !again) found = co_await search(client, session, std::move(refused));
    if (!found) co_return judged;
  }
}

// A file may lose the name that its record refers to, and keep another one.
void ClientRights::remember(Client& client, const std::map<InodeId, InodeId>& admitted) {
  if (client.admitted.size() + admitted.size() > kAdmittedMax) client.admitted.clear();
  for (const auto& [inode, directory] : admitted)
    client.admitted.insert_or_assign(inode, directory);
}

Task<Result<std::set<InodeId>>> ClientRights::visible(ClientRef client, SessionId session, std::vector<InodeId> inodes,
                                                      bool claimed) {
  Result<std::set<InodeId>> seen = co_await see(client, session, inodes);
  if (!seen) co_return seen;
  std::vector<InodeId> hidden = inodes;
  std::erase_if(hidden, [&](InodeId inode) { return seen->contains(inode); });
  if (hidden.empty()) co_return seen;
  bool found = co_await search(client, session, std::move(hidden), claimed);
  if (found) seen = co_await see(std::move(client), session, std::move(inodes));
  co_return seen;
}

Task<Result<std::set<InodeId>>> ClientRights::see(ClientRef client, SessionId session, std::vector<InodeId> inodes) {
  std::set<InodeId> admitted;
  for (InodeId inode : inodes) {
    if (client->admitted.contains(inode)) admitted.insert(inode);
  }
  auto look = [client, session, inodes = std::move(inodes), admitted = std::move(admitted)](
                  Machine& machine, ReadMode mode) -> Result<std::set<InodeId>> {
    std::set<InodeId> seen;
    for (InodeId inode : inodes) {
      Result<Found> found = find_wanted(machine, mode, client->access, session, {.inode = inode});
      if (found.failed_with(ErrorCode::kNotCached)) return found.error();
      const bool known = found && !found->placed && admitted.contains(inode);
      if (found && (found->begins || found->leads || found->held || known)) seen.insert(inode);
    }
    return seen;
  };
  Result<std::set<InodeId>> seen = co_await core_.read(std::move(look));
  co_return seen;
}

// ---------------------------------------------------------------- files whose records do not lead to an export

Task<bool> ClientRights::search(ClientRef client, SessionId session, std::vector<InodeId> refused, bool claimed) {
  for (;;) {
    if (std::ranges::any_of(refused, [&](InodeId inode) { return client->admitted.contains(inode); })) co_return true;
    std::erase_if(refused, [&](InodeId inode) {
      const bool holds = claimed || leases_.holds(session, inode) || open_files_.has(session, inode);
      return !holds || client->elsewhere.contains(inode);
    });
    if (refused.empty()) co_return false;
    if (!client->searching) break;
    co_await searched_.wait();
  }
  client->searching = true;
  std::unordered_set<InodeId> wanted = co_await without_place(client, session, std::move(refused));
  const bool any = !wanted.empty();
  if (any) {
    // Search for everything else that the session holds at the same time.
    std::vector<InodeId> held = leases_.inodes_of(session);
    std::ranges::copy(open_files_.all_of(session), std::back_inserter(held));
    std::unordered_set<InodeId> more = co_await without_place(client, session, std::move(held));
    wanted.merge(more);
    co_await search_for(client, std::make_shared<const std::unordered_set<InodeId>>(std::move(wanted)));
  }
  client->searching = false;
  searched_.notify_all();
  co_return any;
}

Task<void> ClientRights::search_for(ClientRef client, std::shared_ptr<const std::unordered_set<InodeId>> wanted) {
  log_info("master.names_searched", "files={}", wanted->size());
  Result<std::vector<NamedFile>> found = co_await find_names(&core_, wanted);
  if (!found) co_return;
  std::map<InodeId, std::vector<NamedFile>> by_directory;
  for (NamedFile& file : *found)
    by_directory[file.parent].push_back(std::move(file));
  std::unordered_set<InodeId> elsewhere = *wanted;
  for (auto& [directory, files] : by_directory) {
    auto look = [client, directory](Machine& machine, ReadMode mode) {
      return export_above(machine, mode, client->access, directory);
    };
    Result<MaybeInode> begins = co_await core_.read(std::move(look));
    if (begins && !*begins) continue;
    for (const NamedFile& file : files)
      elsewhere.erase(file.inode);
    if (begins) (void)co_await admit(client, **begins, std::move(files));
  }
  if (client->elsewhere.size() > kAdmittedMax) client->elsewhere.clear();
  client->elsewhere.merge(elsewhere);
}

Task<std::unordered_set<InodeId>> ClientRights::without_place(ClientRef client, SessionId session,
                                                              std::vector<InodeId> inodes) {
  std::erase_if(inodes, [&](InodeId inode) {
    return !inode || client->admitted.contains(inode) || client->elsewhere.contains(inode);
  });
  std::unordered_set<InodeId> found;
  for (size_t begin = 0; begin < inodes.size(); begin += kLookedAtAtOnce) {
    const size_t end = std::min(begin + kLookedAtAtOnce, inodes.size());
    auto look = [client, session,
                 some = std::vector<InodeId>(inodes.begin() + static_cast<ptrdiff_t>(begin),
                                             inodes.begin() + static_cast<ptrdiff_t>(end))](
                    Machine& machine, ReadMode mode) -> Result<std::vector<InodeId>> {
      std::vector<InodeId> unplaced;
      for (InodeId inode : some) {
        Result<Found> one = find_wanted(machine, mode, client->access, session, {.inode = inode});
        if (one.failed_with(ErrorCode::kNotCached)) return one.error();
        if (one && may_be_elsewhere(*one)) unplaced.push_back(inode);
      }
      return unplaced;
    };
    Result<std::vector<InodeId>> page = co_await core_.read(std::move(look));
    if (page) found.insert(page->begin(), page->end());
  }
  co_return found;
}

Task<Result<void>> ClientRights::show(ClientRef client, LookupRequest request, EntryReply& reply) {
  const Attributes& inode = reply.attributes;
  if (!inode.inode) co_return Result<void>();
  const bool directory = inode.type == FileType::kDirectory;
  auto look = [client, directory, inode = inode.inode, parent = request.parent](Machine& machine, ReadMode mode) {
    return find_wanted(machine, mode, client->access, {}, {.inode = directory ? inode : parent});
  };
  Result<Found> found = co_await core_.read(std::move(look));
  if (!found) co_return found.error();
  if (found->begins && !directory) {
    std::vector<NamedFile> file{{.inode = inode.inode, .parent = request.parent, .name = request.name}};
    Result<void> admitted = co_await admit(client, *found->begins, std::move(file));
    co_return admitted;
  }
  if (found->begins || (directory && found->leads)) co_return Result<void>();
  reply.attributes = {};
  reply.symlink_target.clear();
  reply.lease = reply.parent_lease;
  reply.names_known = false;
  reply.changed_names.clear();
  co_return Result<void>();
}

Task<Result<void>> ClientRights::show(ClientRef client, InodeId directory, ReadDirectoryReply& reply) {
  auto look = [client, directory](Machine& machine, ReadMode mode) {
    return export_above(machine, mode, client->access, directory);
  };
  Result<MaybeInode> begins = co_await core_.read(std::move(look));
  if (!begins) co_return begins.error();
  if (!*begins) {
    auto look_down = [client, directory](Machine& machine, ReadMode mode) -> Result<std::set<InodeId>> {
      // The directory may have been deleted or moved since it was read. It must not look empty then.
      if (Result<InodeRecord> record = machine.inode(directory, mode); !record) return record.error();
      return ways_down(machine, mode, client->access, directory);
    };
    Result<std::set<InodeId>> ways = co_await core_.read(std::move(look_down));
    if (!ways) co_return ways.error();
    if (ways->empty()) co_return not_exported(directory);
    Result<void> filtered = co_await keep_only(std::move(*ways), reply);
    co_return filtered;
  }
  std::vector<NamedFile> files;
  for (const DirectoryEntry& entry : reply.entries) {
    if (entry.attributes && entry.type != FileType::kDirectory)
      files.push_back({.inode = entry.inode, .parent = directory, .name = entry.name});
  }
  Result<void> admitted = co_await admit(client, **begins, std::move(files));
  co_return admitted;
}

// An empty page ends a listing, so this reads on until an entry remains.
Task<Result<void>> ClientRights::keep_only(std::set<InodeId> ways, ReadDirectoryReply& reply) {
  const size_t count_max = reply.entries.size();
  reply.filtered = true;
  while (!reply.entries.empty()) {
    const uint64_t cookie = reply.entries.back().cookie;
    std::erase_if(reply.entries, [&](const DirectoryEntry& entry) { return !ways.contains(entry.inode); });
    if (reply.end || !reply.entries.empty()) break;
    auto ask = [directory = reply.directory.inode, cookie](Machine& machine) {
      return machine.read_directory(directory, cookie, kLookedAtAtOnce, false, ReadMode::kMayBlock);
    };
    Result<ReadDirectoryReply> page = co_await core_.read_blocking(std::move(ask));
    if (!page) co_return page.error();
    reply.entries = std::move(page->entries);
    reply.end = page->end;
  }
  if (reply.entries.size() > count_max) {
    reply.entries.resize(count_max);
    reply.end = false;
  }
  co_return Result<void>();
}

// Remembers those of the files whose records do not lead to the export.
Task<Result<void>> ClientRights::admit(ClientRef client, InodeId directory, std::vector<NamedFile> files) {
  struct Unknown {
    NamedFile file;
    bool to_log = false;
  };
  auto look = [client, files = std::move(files)](Machine& machine, ReadMode mode) -> Result<std::vector<Unknown>> {
    std::vector<Unknown> unknown;
    for (const NamedFile& file : files) {
      Result<InodeRecord> record = machine.inode(file.inode, mode);
      if (!record && !record.failed_with(ErrorCode::kStale)) return record.error();
      if (!record || record->parent == file.parent) continue;
      Result<MaybeInode> begins = export_above(machine, mode, client->access, record->parent);
      if (!begins) return begins.error();
      if (!*begins) unknown.push_back({.file = file, .to_log = !record->parent && record->attributes.nlink == 1});
    }
    return unknown;
  };
  Result<std::vector<Unknown>> unknown = co_await core_.read(std::move(look));
  if (!unknown) co_return unknown.error();
  if (client->admitted.size() + unknown->size() > kAdmittedMax) client->admitted.clear();
  for (Unknown& one : *unknown) {
    client->admitted.insert_or_assign(one.file.inode, directory);
    if (one.to_log && found_.size() < kAdmittedMax) found_.push_back(std::move(one.file));
  }
  if (!found_.empty() && !logging_) {
    logging_ = true;
    tasks_.spawn(log_parents());
  }
  co_return Result<void>();
}

Task<void> ClientRights::log_parents() {
  while (!found_.empty()) {
    (void)co_await tasks_.sleep_for(kLogPause);
    const size_t count = std::min(found_.size(), kLoggedAtOnce);
    KnowParents know;
    know.files.assign(std::move_iterator(found_.end() - static_cast<ptrdiff_t>(count)),
                      std::move_iterator(found_.end()));
    found_.resize(found_.size() - count);
    Result<ReplyBody> logged = co_await core_.propose(std::move(know));
    if (!logged) found_.clear();  // they will be found again
  }
  logging_ = false;
}

}  // namespace cairn
