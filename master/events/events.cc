#include "master/events/events.h"

#include <fmt/core.h>
#include <optional>
#include <set>
#include <utility>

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

void Events::add_handlers(MethodTable& methods) {
  methods.add(this, &Events::list);
}

Task<Result<EventsReply>> Events::list(EventsRequest /*request*/, RpcRequest /*rpc*/) {
  return list_.read();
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

void Events::start() {
  std::vector<WatchedServer> all = servers();
  const uint64_t self = core_.log().status().master.value;
  for (const WatchedServer& server : all) {
    if (server.id != self) continue;
    list_.add({.kind = "election",
               .server = self,
               .text = fmt::format("{} was elected in term {}", server.name, core_.term())});
  }
  tasks_.spawn(watch(std::move(all)));
}

Task<void> Events::watch(std::vector<WatchedServer> at_election) {
  std::optional<ServerWatch> seen;
  for (;;) {
    if (seen) {
      for (ClusterEvent& event : seen->look(servers()))
        list_.add(std::move(event));
    }
    co_await list_.store();
    if (!seen) {
      const Result<EventsReply> earlier = co_await list_.read();
      if (earlier) seen.emplace(at_election, earlier->events);
    }
    (void)co_await tasks_.sleep_for(kWatchPeriod);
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

void Events::record_lack_of_space(std::string text) {
  list_.add({.kind = "space", .text = std::move(text)});
}

void Events::record_need(std::string text) {
  list_.add({.kind = "session", .text = std::move(text)});
}

// The mount names its host and its user itself, so only the certificate's name is evidence. It is empty without TLS.
Task<void> Events::record(SessionId session, TreeAction action, std::string certificate) {
  const std::string host = core_.machine().session(session).value_or(SessionRecord{}).host;
  const std::string user = action.uid == 0 ? "root" : fmt::format("user {}", action.uid);
  const std::string path = co_await file_words(&core_, action.directory);
  co_await record_action(fmt::format("{} on {} {} {}{}", user, host, action.words, path,
                                     certificate.empty() ? "" : ", with the certificate " + certificate));
}

}  // namespace cairn
