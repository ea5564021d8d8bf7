#include "master/service/meta_service.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "common/base/units.h"
#include "master/claims/claim_list.h"
#include "master/namespace/trees/subtrees.h"
#include "master/namespace/trees/tree_reads.h"
#include "master/rates/rate_limits.h"
#include "master/service/mirror_answers.h"
#include "master/service/only_chunks.h"
#include "master/service/refresh.h"

namespace cairn {

namespace {
constexpr uint32_t kDirectoryEntriesMax = 2048;
constexpr uint32_t kEntriesWithChunksMax = 1000;
}  // namespace

MetaService::MetaService(MasterCore& core, Sessions::Kept& kept, Sessions& sessions, Chunks& chunks, Trees& trees,
                         ClientRights& rights, Events& events, uint64_t inodes_max, uint64_t change_lists_bytes)
    : core_(core),
      rights_(rights),
      events_(events),
      table_(kept.leases),
      footprints_(kept.footprints),
      turns_(kept.turns),
      recalls_(kept.recalls),
      writers_(kept.writers),
      sessions_(sessions),
      chunks_(chunks),
      trees_(trees),
      removals_(core.world(), kept.open_files),
      objects_(core),
      claims_(core, kept, sessions),
      exports_(core, kept, sessions),
      moves_(core, kept, sessions),
      leases_(core, kept, sessions, chunks, trees.clones(), objects_, claims_),
      gate_(core, kept, sessions, rights, moves_, leases_),
      files_(core, kept.open_files, sessions, removals_, leases_),
      locks_(core, kept, sessions),
      decisions_(core, kept.leases, chunks, inodes_max),
      mutations_(core, kept, sessions, chunks, trees, removals_, objects_, leases_, decisions_),
      journals_(core, kept, sessions, chunks, removals_),
      repairs_(core, kept, objects_),
      changes_(core, rights, change_lists_bytes) {
  sessions_.on_stalled([this] { chunks_.excuse_silence(); });
  recalls_.on_released([this](SessionId session, const auto& ids) { chunks_.released(session, ids); });
  recalls_.set_kept_waiting([this](SessionId session) { return chunks_.keeps_waiting(session); });
  recalls_.set_in_outage([this](SessionId session) { return chunks_.lacks_servers_for(session); });
}

template <class Request, class Function>
Task<Result<RpcMessage>> MetaService::run_granting(Function answer, Request request, RpcRequest rpc) {
  const SessionId session = request.session;
  const TimePoint deadline = rpc.deadline;
  const auto reply = co_await answer(std::move(request), std::move(rpc));
  if (!reply) co_return reply.error();
  if (!footprints_.is_logged(session)) {
    const Result<void> logged = co_await footprints_.wait_logged(session, deadline);
    if (!logged) co_return logged.error();
  }
  co_return RpcMessage{.message = encode(*reply)};
}

template <class Request, class Function>
void MetaService::add(MethodTable& methods, Function answer) {
  methods.add_raw<Request>([this, answer](RpcRequest rpc) {
    Result<Request> request = take_request<Request>(rpc);
    const Result<void> able = request ? ready(request->session, rpc) : request.error();
    if (!able) return run_handler<Request>(answer, able.error(), {});
    const auto run = [&] {
      if constexpr (requires(Method<Request>::Reply reply) { reply.lease; }) {
        return this->run_granting(answer, std::move(*request), std::move(rpc));
      } else {
        return run_handler<Request>(answer, std::move(request), std::move(rpc));
      }
    };
    if constexpr (requires { wants_of(*request); }) {
      ExportGate::Access access = gate_.access_for(*request, rpc);
      return gate_.if_allowed(std::move(access), run());
    } else {
      return run();
    }
  });
}

void MetaService::add_handlers(MethodTable& methods) {
  methods.add(this, &MetaService::open_session);
  add(methods, &MetaService::renew_session);
  methods.add(this, &MetaService::close_session);
  add<TakeRecallsRequest>(methods, [this](auto request, auto rpc) { return recalls_.take(request, rpc.deadline); });
  add(methods, &MetaService::answer_recalls);
  add(methods, &MetaService::return_leases);
  add(methods, &MetaService::mutate);
  methods.add(this, &MetaService::repair_metadata);
  add<TestLockRequest>(methods, [this](auto request, auto rpc) { return locks_.test(request, rpc.deadline); });
  add<WaitLockRequest>(methods, [this](auto request, auto rpc) { return locks_.wait(request, rpc.deadline); });
  add<CancelWaitRequest>(methods, [this](auto request, auto) { return locks_.cancel(request); });
  add(methods, &MetaService::lookup);
  add(methods, &MetaService::get_attributes);
  add<OpenRequest>(methods, [this](auto request, auto rpc) { return files_.open(request, rpc.deadline); });
  add(methods, &MetaService::close);
  add(methods, &MetaService::refresh);
  add(methods, &MetaService::read_directory);
  add(methods, &MetaService::read_link);
  add(methods, &MetaService::get_xattr);
  add(methods, &MetaService::list_xattr);
  add(methods, &MetaService::stat_fs);
  add(methods, &MetaService::get_layout);
  add<WriteLeaseRequest>(methods,
                         [this](auto request, auto rpc) { return leases_.write_lease(request, rpc.deadline); });
  add(methods, &MetaService::release_write_lease);
  add(methods, &MetaService::open_chunk);
  add<DecodeChunkRequest>(methods, [this](auto request, auto) { return chunks_.decode(request); });
  add<AskSpaceRequest>(methods, [this](auto request, auto) {
    const uint64_t trash_bytes =
        request.need && request.need->reserves ? trees_.purgeable_bytes(request.need->goal) : 0;
    return chunks_.ask_space(std::move(request), trash_bytes);
  });
  add<ReplicaFailedRequest>(methods, [this](auto request, auto) { return chunks_.replica_failed(std::move(request)); });
  add<RenewGrantRequest>(methods,
                         [this](auto request, auto) { return chunks_.renew_grant(request.session, request.chunk); });
  add(methods, &MetaService::report_bad_replica);
  add<TakeOrderRequest>(
      methods, [this](auto request, auto rpc) { return trees_.orders().take(std::move(request), rpc.deadline); });
  add(methods, &MetaService::terms);
  add<RatesRequest>(methods,
                    [this](auto ask, auto rpc) { return answer_rates(&core_, &rights_, ask, rpc.connection); });
  add(methods, &MetaService::tree_info);
  add<SnapshotChangesRequest>(
      methods, [this](auto ask, auto rpc) { return answer_snapshot_changes(core_, rights_, ask, *rpc.connection); });
  add<MirrorInfoRequest>(methods, [this](auto ask, auto rpc) {
    return answer_mirror_info(core_, rights_, ask, *rpc.connection, trees_.locks().max_ms());
  });
  add(methods, &MetaService::list_trash);
  add(methods, &MetaService::accounts);
  add(methods, &MetaService::report_activity);
  add<ChangeListsRequest>(methods, [this](auto ask, auto rpc) { return changes_.describe(ask, *rpc.connection); });
  add<ReadChangesRequest>(methods, [this](auto ask, auto rpc) { return changes_.read(ask, std::move(rpc)); });
}

// ---------------------------------------------------------------- sessions

namespace {
// Reports which user the client acts as. If that differs between its exports, the client must ask for each change.
template <class SessionReply>
void tell_who(const ClientRights::Client& client, SessionReply& reply) {
  std::optional<ActsAs> as = ClientRights::acts_as(client);
  if (as) reply.acts_as = *as;
  reply.takes_journals = as.has_value();
}
}  // namespace

Task<Result<OpenSessionReply>> MetaService::open_session(OpenSessionRequest request, RpcRequest rpc) {
  const ClientRights::ClientRef client = rights_.restricted(*rpc.connection);
  Result<void> comes = client ? ClientRights::may_come(*client, *rpc.connection) : Result<void>();
  if (!comes) co_return comes.error();
  Result<OpenSessionReply> reply = co_await sessions_.open(std::move(request), rpc.connection);
  if (reply && client) tell_who(*client, *reply);
  if (reply) reply->has_rate_limits = has_rate_limits(core_.machine(), *rpc.connection);
  co_return reply;
}

Task<Result<RenewSessionReply>> MetaService::renew_session(RenewSessionRequest request, RpcRequest rpc) {
  const ClientRights::ClientRef client = rights_.restricted(*rpc.connection);
  Result<void> able;
  if (client) able = co_await gate_.keep_visible(client, request);
  if (!able) co_return able.error();
  const SessionId session = request.session;
  co_await moves_.settle(session);
  trees_.readers().hear(request.snapshot_reads, core_.world().clock().now());
  Result<RenewSessionReply> reply = co_await sessions_.renew(std::move(request));
  if (reply && client) tell_who(*client, *reply);
  if (reply) reply->has_rate_limits = has_rate_limits(core_.machine(), *rpc.connection);
  if (reply && client == rights_.restricted(*rpc.connection)) sessions_.knows_its_name(session);
  co_return reply;
}

Task<Result<ReportActivityReply>> MetaService::report_activity(ReportActivityRequest request, RpcRequest /*rpc*/) {
  co_return ReportActivityReply{.watched = sessions_.activity().report(request.session, request.activity)};
}

Task<Result<EmptyReply>> MetaService::close_session(CloseSessionRequest request, RpcRequest rpc) {
  Result<void> in_order = arrived(request.session, rpc);
  if (!in_order) co_return in_order.error();
  Result<EmptyReply> reply = co_await sessions_.close(request);
  co_return reply;
}

// A client without restrictions may continue its session with a certificate of another name.
Result<void> MetaService::arrived(SessionId session, const RpcRequest& rpc) {
  if (rights_.restricted(*rpc.connection) && sessions_.is_anothers(session, *rpc.connection))
    return Error(ErrorCode::kSessionEnded, "session " + to_string(session) + " belongs to another client");
  moves_.notice(session, *rpc.connection);
  return sessions_.arrived(session, *rpc.connection);
}

Result<void> MetaService::ready(SessionId session, const RpcRequest& rpc) {
  Result<void> in_order = arrived(session, rpc);
  return in_order ? sessions_.check(session) : in_order;
}

// ---------------------------------------------------------------- changes

namespace {
// Adds the reasons why the exports do not permit entries of a journal. The machine only knows that it must refuse them.
void explain(std::vector<MutationReply::Refusal>& refusals, const std::map<size_t, Error>& reasons) {
  for (MutationReply::Refusal& refusal : refusals) {
    auto reason = reasons.find(refusal.entry);
    if (reason == reasons.end()) continue;
    refusal.error = static_cast<uint16_t>(reason->second.code);
    refusal.context = reason->second.context;
  }
}

// Every change of the cluster's record makes a new copy of the rules.
bool are_same_exports(const ExportRules* one, const ExportRules* other) {
  return one == other || (one && other && *one == *other);
}

}  // namespace

Task<Result<MutationReply>> MetaService::mutate(MutateRequest request, RpcRequest rpc) {
  changes_.complete(request, *rpc.connection);
  const std::shared_ptr<const ExportRules> exports = core_.machine().exports();
  const auto check_rights = [this, connection = rpc.connection, judged = rights_.restricted(*rpc.connection)] {
    return judged == rights_.restricted(*connection) ? Result<void>() : exports_have_changed();
  };
  Result<ExportMoves::Effects> moved = ExportMoves::Effects();
  if (moves_.may_concern(request.op))
    moved = co_await moves_.prepare(request.session, std::get<RenameOp>(request.op), rpc.deadline);
  if (!moved) co_return moved.error();
  Result<Writers::Ticket> ticket = Writers::Ticket();
  // Readers report access times.
  if (!std::holds_alternative<SetAccessTimesOp>(request.op))
    ticket = co_await writers_.enter(request.session, request.op, rpc.deadline);
  if (!ticket) co_return ticket.error();
  Result<void> able;
  std::map<size_t, Error> refused;
  std::vector<InodeId> committed;  // by each entry of a journal, before adapt() replaces the refused ones
  if (ClientRights::ClientRef client = rights_.restricted(*rpc.connection)) {
    if (const auto* journal = std::get_if<JournalOp>(&request.op)) {
      for (const JournalEntry& entry : journal->entries)
        committed.push_back(committed_by(entry.op));
    }
    able = co_await rights_.adapt(client, request, refused);
  }
  if (able && claims_.is_needed()) able = co_await claims_.check(request.session, request.op);
  if (!able) co_return able.error();
  const SessionId session = request.session;
  const InodeId claimed = claimed_by(request.op);
  const auto* restore = std::get_if<RestoreTrashOp>(&request.op);
  const InodeId trashed = restore ? restore->inode : InodeId();
  Result<MutationReply> reply(ErrorCode::kUnavailable);
  if (std::holds_alternative<JournalOp>(request.op)) {
    reply = co_await journals_.take(std::move(request), rpc.deadline);
    if (reply) explain(reply->refusals, refused);
  } else if (describe(request.op).locks != LockChange::kNone) {
    reply = co_await locks_.change(std::move(request), rpc.deadline);
  } else {
    std::optional<TreeAction> action = tree_action_of(request.op);
    std::string name = action ? rpc.connection->certificate().value_or(CertificateTerm()).identity.name : "";
    reply = co_await mutations_.apply(std::move(request), check_rights, rpc.deadline);
    if (reply && action) co_await events_.record(session, std::move(*action), std::move(name));
  }
  ticket->reset();
  for (const auto& [entry, reason] : refused) {
    if (reply && committed[entry]) co_await leases_.keep_synced_data(session, committed[entry]);
  }
  if (reply && !are_same_exports(exports.get(), core_.machine().exports().get()))
    moves_.add_all_sessions(*moved, *reply);
  if (reply && !moved->empty()) co_await moves_.finish(session, std::move(*moved), rpc.deadline);
  if (reply && trashed) able = co_await exports_.follow_restored(trashed, reply->attributes.inode);
  if (!able) co_return able.error();
  if (!reply || (!claimed && !claims_.is_needed())) co_return reply;
  able = co_await claims_.enforce(session, claimed, &*reply, rpc.deadline);
  if (!able) co_return able.error();
  co_return reply;
}

// ---------------------------------------------------------------- reads

Task<Result<EntryReply>> MetaService::lookup(LookupRequest request, RpcRequest rpc) {
  if (request.name.size() > kMaxNameBytes) co_return Error(ErrorCode::kNameTooLong);
  Result<void> turn = co_await leases_.take_turn(request.session, request.parent, rpc.deadline);
  if (!turn) co_return turn.error();
  Result<void> told = co_await leases_.wait_told(request.session, request.parent, rpc.deadline);
  if (!told) co_return told.error();
  auto ask = [parent = request.parent, name = request.name](Machine& machine, ReadMode mode) {
    return machine.lookup(parent, name, mode);
  };
  LeaseTable::Mark mark = table_.mark();
  Result<EntryReply> reply = co_await core_.read(std::move(ask));
  if (!reply) co_return reply;
  const ClientRights::ClientRef client = rights_.restricted(*rpc.connection);
  if (client) {
    Result<void> shown = co_await rights_.show(client, request, *reply);
    if (!shown) co_return shown.error();
  }
  if (request.chunks && has_one_chunk(reply->attributes)) {
    std::vector<InodeId> file{reply->attributes.inode};
    auto found = co_await find_only_chunks({core_, chunks_, rights_}, client, request.session, std::move(file));
    if (!found.empty()) reply->only_chunk = std::move(found.begin()->second);
  }
  bool may_hold = sessions_.may_hold(request.session);
  // The lease of an absent name is that of the directory.
  reply->parent_lease = leases_.share(request.session, reply->parent, mark, may_hold);
  reply->lease = reply->parent_lease;
  if (reply->attributes.inode) reply->lease = leases_.share(request.session, reply->attributes, mark, may_hold);
  if (request.names_since != 0 && reply->parent_lease.duration_ms != 0) {
    auto changed = turns_.between(request.parent, request.names_since, reply->parent.change);
    reply->names_known = changed.has_value();
    if (changed) reply->changed_names = std::move(*changed);
  }
  if (reply->parent_lease.exclusive && ClientRights::inherits_rights(client, reply->attributes))
    reply->lease = leases_.take_exclusive(request.session, reply->attributes.inode, reply->lease);
  co_return reply;
}

Task<Result<AttributesReply>> MetaService::get_attributes(GetAttributesRequest request, RpcRequest rpc) {
  // The kernel checks a directory's permissions before each change of names. That must not end another session's turn.
  Result<void> turn = co_await leases_.take_turn(request.session, request.inode, rpc.deadline);
  if (!turn) co_return turn.error();
  Result<MetaLeases::Seen> seen = co_await leases_.written_attributes(request.session, request.inode, rpc.deadline);
  if (!seen) co_return seen.error();
  co_return AttributesReply{.attributes = seen->attributes, .lease = leases_.share(request.session, *seen)};
}

Task<Result<RefreshReply>> MetaService::refresh(RefreshRequest request, RpcRequest rpc) {
  if (const ClientRights::ClientRef client = rights_.restricted(*rpc.connection)) {
    Result<std::set<InodeId>> seen = co_await rights_.visible(client, request.session, request.inodes);
    if (!seen) co_return seen.error();
    for (InodeId& inode : request.inodes)
      inode = seen->contains(inode) ? inode : InodeId{};  // as if it did not exist
  }
  Result<RefreshReply> reply = co_await refresh_inodes(&core_, &leases_, std::move(request), rpc.deadline);
  co_return reply;
}

Task<Result<ReadDirectoryReply>> MetaService::read_directory(ReadDirectoryRequest request, RpcRequest rpc) {
  Result<void> turn = co_await leases_.take_turn(request.session, request.directory, rpc.deadline);
  if (!turn) co_return turn.error();
  Result<void> told = co_await leases_.wait_told(request.session, request.directory, rpc.deadline);
  if (!told) co_return told.error();
  uint32_t count =
      std::clamp<uint32_t>(request.count_max, 1, request.chunks ? kEntriesWithChunksMax : kDirectoryEntriesMax);
  auto ask = [request, count](Machine& machine, ReadMode mode) {
    return machine.read_directory(request.directory, request.cookie, count, request.plus, mode);
  };
  LeaseTable::Mark mark = table_.mark();
  Result<ReadDirectoryReply> reply = co_await core_.read(std::move(ask));
  if (!reply) co_return reply;
  const ClientRights::ClientRef client = rights_.restricted(*rpc.connection);
  if (client) {
    Result<void> shown = co_await rights_.show(client, request.directory, *reply);
    if (!shown) co_return shown.error();
  }
  std::vector<InodeId> files;
  for (const DirectoryEntry& entry : reply->entries) {
    if (request.chunks && entry.attributes && has_one_chunk(*entry.attributes)) files.push_back(entry.inode);
  }
  auto chunks = co_await find_only_chunks({core_, chunks_, rights_}, client, request.session, std::move(files));
  bool may_hold = sessions_.may_hold(request.session);
  bool exclusive = table_.exclusive_holder(request.directory) == request.session;
  if (exclusive && !request.plus) turns_.listed(request.directory, reply->entries.size());
  for (DirectoryEntry& entry : reply->entries) {
    if (!entry.attributes) continue;
    Lease lease = leases_.share(request.session, *entry.attributes, mark, may_hold);
    if (exclusive && ClientRights::inherits_rights(client, *entry.attributes))
      lease = leases_.take_exclusive(request.session, entry.inode, lease);
    entry.leased = lease.duration_ms != 0;
    entry.exclusive = lease.exclusive;
    if (auto chunk = chunks.extract(entry.inode); chunk && entry.leased) entry.only_chunk = std::move(chunk.mapped());
  }
  // Last, so that its number is not lower than theirs.
  reply->lease = leases_.share(request.session, reply->directory, mark, may_hold);
  co_return reply;
}

Task<Result<ReadLinkReply>> MetaService::read_link(ReadLinkRequest request, RpcRequest) {
  auto ask = [inode = request.inode](Machine& machine, ReadMode mode) { return machine.read_link(inode, mode); };
  Result<std::string> target = co_await core_.read(ask);
  if (!target) co_return target.error();
  co_return ReadLinkReply{.target = std::move(*target)};
}

Task<Result<GetXattrReply>> MetaService::get_xattr(GetXattrRequest request, RpcRequest rpc) {
  Result<void> told = co_await leases_.wait_told(request.session, request.inode, rpc.deadline);
  if (!told) co_return told.error();
  auto ask = [inode = request.inode, name = request.name](Machine& machine, ReadMode mode) {
    return machine.get_xattr(inode, name, mode);
  };
  Result<std::string> value = co_await core_.read(std::move(ask));
  if (!value) co_return value.error();
  co_return GetXattrReply{.value = std::move(*value)};
}

Task<Result<ListXattrReply>> MetaService::list_xattr(ListXattrRequest request, RpcRequest rpc) {
  Result<void> told = co_await leases_.wait_told(request.session, request.inode, rpc.deadline);
  if (!told) co_return told.error();
  auto ask = [inode = request.inode](Machine& machine, ReadMode mode) { return machine.list_xattr(inode, mode); };
  Result<std::vector<std::string>> names = co_await core_.read(ask);
  if (!names) co_return names.error();
  co_return ListXattrReply{.names = std::move(*names)};
}

Task<Result<StatFsReply>> MetaService::stat_fs(StatFsRequest request, RpcRequest) {
  Result<Attributes> attributes = co_await leases_.attributes_of(request.inode);
  if (!attributes) co_return attributes.error();
  StatFsReply reply;
  // For a directory, this is `df`. For a file, it is the space that fallocate may reserve, also on servers without the
  // label.
  const Goal goal = attributes->type == FileType::kDirectory ? attributes->goal : attributes->goal.with_label(0);
  const std::pair<uint64_t, uint64_t> space = co_await chunks_.space(goal, attributes->min_copies);
  std::tie(reply.total_bytes, reply.free_bytes) = space;
  reply.inodes = core_.machine().counters().inodes;
  reply.inodes_free = decisions_.room_for_inodes();
  // Inode numbers that the session already has are free for it.
  if (Result<SessionRecord> session = core_.machine().session(request.session); session)
    reply.inodes_free += session->numbers.left();
  Result<StatFsReply> adjusted = co_await trees_.adjust_space(request, goal, reply);
  co_return adjusted;
}

// ---------------------------------------------------------------- trash, snapshots and quotas

namespace {
template <class Read>
auto read_records(MasterCore& core, Read read) {
  return core.read([read = std::move(read)](Machine& machine, ReadMode mode) { return machine.read(mode, read); });
}
}  // namespace

Task<Result<TermsReply>> MetaService::terms(TermsRequest request, RpcRequest) {
  return read_records(core_, [request](const RecordReader& records) { return read_terms(records, request.inode); });
}

Task<Result<TreeInfoReply>> MetaService::tree_info(TreeInfoRequest request, RpcRequest rpc) {
  const ClientRights::ClientRef client = rights_.restricted(*rpc.connection);
  std::string restriction = client ? ClientRights::access_of(*client).restriction(request.user) : "";
  if (client) ClientRights::limit(*client, request.user);
  SessionRecord asker = core_.machine().session(request.session).value_or(SessionRecord());
  if (request.claims) return read_claim_list(core_, std::move(request), std::move(asker));
  return read_records(core_, [request, restriction, asker = std::move(asker), now_ms = core_.log_time_ms(),
                              lock_max_ms = trees_.locks().max_ms()](const RecordReader& records) {
    Result<TreeInfoReply> info =
        request.subtrees ? read_subtrees(records, request) : read_tree_info(records, request, asker, now_ms);
    if (info) std::tie(info->lock_max_ms, info->restriction) = std::tie(lock_max_ms, restriction);
    return info;
  });
}

Task<Result<ListTrashReply>> MetaService::list_trash(ListTrashRequest request, RpcRequest rpc) {
  const ClientRights::ClientRef client = rights_.restricted(*rpc.connection);
  if (client) ClientRights::limit(*client, request.user);
  const bool unknown = client && !ClientRights::acts_as(*client) && request.user.uid == kUnknownUser;
  return read_records(core_, [=, now_ms = core_.log_time_ms()](const RecordReader& records) -> Result<ListTrashReply> {
    if (unknown) return Error(ErrorCode::kPermission, "this client's exports map you to different users");
    return read_trash(records, request, now_ms);
  });
}

Task<Result<AccountsReply>> MetaService::accounts(AccountsRequest request, RpcRequest rpc) {
  if (const ClientRights::ClientRef client = rights_.restricted(*rpc.connection)) {
    ClientRights::limit(*client, request.user);
    request.user.admin = false;  // the accounts are those of the whole cluster
  }
  auto ask = [request, now_ms = core_.log_time_ms()](const RecordReader& records) {
    return read_accounts(records, request, now_ms);
  };
  Result<AccountsReply> reply = co_await read_records(core_, std::move(ask));
  if (reply) reply = co_await trees_.savings().apply(std::move(*reply));
  co_return reply;
}

// ---------------------------------------------------------------- closing and writing

Task<Result<EmptyReply>> MetaService::close(CloseRequest request, RpcRequest rpc) {
  // What the session has open is known once it has reported to this leader.
  Result<void> reclaimed = co_await sessions_.wait_said(request.session, rpc.deadline);
  if (!reclaimed) co_return reclaimed.error();
  Result<void> able = ready(request.session, rpc);
  if (!able) co_return able.error();
  Result<EmptyReply> reply = co_await files_.close(std::move(request), rpc.deadline);
  co_return reply;
}

Task<Result<OpenChunkReply>> MetaService::open_chunk(OpenChunkRequest request, RpcRequest rpc) {
  // Its report shows whether the session may still write.
  if (!sessions_.has_said(request.session)) {
    const Result<void> said = co_await sessions_.wait_said(request.session, rpc.deadline);
    if (!said) co_return said.error();
  }
  const Result<Writers::Ticket> ticket = co_await writers_.enter(request.session, request.inode, rpc.deadline);
  if (!ticket) co_return ticket.error();
  Result<OpenChunkReply> reply = co_await chunks_.open_for_writing(request);
  co_return reply;
}

Task<Result<GetLayoutReply>> MetaService::get_layout(GetLayoutRequest request, RpcRequest rpc) {
  uint32_t count = std::max<uint32_t>(request.count, 1);
  auto ask = [inode = request.inode, first = request.first_index, count](Machine& machine, ReadMode mode) {
    return machine.layout(inode, first, count, mode, kLayoutChunksMax);
  };
  if (request.for_cache) co_await chunks_.mark_seals();
  Result<MetaLeases::Seen> seen = co_await leases_.written_attributes(request.session, request.inode, rpc.deadline);
  if (!seen) co_return seen.error();
  Result<std::vector<FileChunk>> chunks = co_await core_.read_applied(ask);  // that call has passed the read barrier
  if (!chunks) co_return chunks.error();
  GetLayoutReply reply;
  reply.attributes = seen->attributes;
  for (FileChunk& chunk : *chunks) {
    Result<ChunkLocation> location = co_await chunks_.location(std::move(chunk), request.session);
    if (!location) co_return location.error();
    reply.chunks.push_back(std::move(*location));
  }
  reply.lease = leases_.share(request.session, *seen);
  co_return reply;
}

Task<Result<EmptyReply>> MetaService::report_bad_replica(ReportBadReplicaRequest request, RpcRequest rpc) {
  if (!rights_.restricted(*rpc.connection)) chunks_.report_bad(std::move(request));  // each report costs a read
  co_return EmptyReply{};
}

}  // namespace cairn
