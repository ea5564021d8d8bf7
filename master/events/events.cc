#include "master/events/events.h"

#include <fmt/core.h>
#include <optional>
#include <set>
#include <utility>

#include "common/rpc/rpc_typed.h"

namespace cairn {

namespace {
constexpr Duration kSameAction = std::chrono::seconds(1);
constexpr Duration kBeforeTransfer = std::chrono::milliseconds(20);  // for its event to reach the log
constexpr Duration kWatchPeriod = std::chrono::seconds(1);
constexpr uint64_t kMasterSilentMs = 3000;  // the default for chunkservers
}  // namespace

Events::Events(MasterCore& core, std::function<std::vector<ServerStatus>()> chunkservers)
    : core_(core),
      chunkservers_(std::move(chunkservers)),
      list_(core),
      tasks_(core.world().executor(), core.world().clock()) {}

void Events::add_handler_to(RpcServer& server) {
  add_handler(server, this, &Events::list);
}

Task<Result<EventsReply>> Events::list(EventsRequest /*request*/, RpcRequest /*rpc*/) {
  if (!core_.leading()) co_return core_.not_leader();
  Result<EventsReply> reply = co_await list_.read();
  co_return reply;
}

std::vector<WatchedServer> Events::servers() const {
  std::vector<WatchedServer> all;
  for (const GroupMember& member : core_.log().members())
    all.push_back({member.master.value, master_words(member.address), member.silent_ms < kMasterSilentMs});
  std::set<ServerId> alive;
  for (const ServerStatus& server : chunkservers_()) {
    if (server.alive) alive.insert(server.server);
  }
  for (const auto& [id, server] : core_.machine().servers())
    all.push_back({id.value, chunkserver_words(server), alive.contains(id), server.incarnation});
  return all;
}

void Events::start_leading() {
  list_.begin_term();
  std::vector<WatchedServer> all = servers();
  const uint64_t self = core_.log().status().master.value;
  for (const WatchedServer& server : all) {
    if (server.id != self) continue;
    list_.add({.kind = "election",
               .server = self,
               .text = fmt::format("{} was elected in term {}", server.name, core_.term())});
  }
  tasks_.spawn(watch(core_.term(), std::move(all)));
}

Task<void> Events::watch(uint64_t term, std::vector<WatchedServer> at_election) {
  std::optional<ServerWatch> seen;
  const auto leads = [&] { return core_.leading() && core_.term() == term; };
  while (leads()) {
    if (seen) {
      for (ClusterEvent& event : seen->look(servers()))
        list_.add(std::move(event));
    }
    co_await list_.store();
    if (!seen && leads()) {
      const Result<EventsReply> earlier = co_await list_.read();
      if (earlier) seen.emplace(at_election, earlier->events);
    }
    const Result<void> slept = co_await tasks_.sleep_for(kWatchPeriod);
    if (!slept) co_return;
  }
}

// A command that needs many requests, such as a repair, must not push all other events out.
void Events::add_action(std::string text) {
  const TimePoint now = core_.world().clock().now();
  const bool continues = text == last_action_ && now < last_action_at_ + kSameAction;
  last_action_ = text;
  last_action_at_ = now;
  if (!continues) list_.add({.kind = "action", .text = std::move(text)});
}

Task<void> Events::record_action(std::string text) {
  add_action(std::move(text));
  co_await list_.store();
}

// The administrator may move the leadership because this master hangs, so this does not wait for the log.
Task<void> Events::record_transfer(std::string text) {
  add_action(std::move(text));
  tasks_.spawn(list_.store());
  (void)co_await tasks_.sleep_for(kBeforeTransfer);
}

Task<Result<RpcMessage>> Events::run_audited(std::string name, RpcHandler handler, RpcRequest request) {
  const std::string words = co_await action_words(&core_, request.method, std::move(name), request.message);
  const std::string text = administrator_words(*request.connection) + " " + words;
  // After this request, another master leads.
  const bool record_first = core_.leading() && request.method == Method<TransferLeadershipRequest>::kId;
  if (record_first) co_await record_transfer(text);
  Result<RpcMessage> result = co_await handler(std::move(request));
  if (result && !record_first) co_await record_action(text);
  co_return result;
}

Task<void> Events::record(SessionId session, TreeAction action) {
  const std::string host = core_.machine().session(session).value_or(SessionRecord{}).host;
  const std::string user = action.uid == 0 ? "root" : fmt::format("user {}", action.uid);
  const std::string path = co_await file_words(&core_, action.directory);
  co_await record_action(fmt::format("{} on {} {} {}", user, host, action.words, path));
}

}  // namespace cairn
