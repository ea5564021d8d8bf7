#include "master/service/master_server.h"

#include <algorithm>
#include <cstdlib>
#include <functional>
#include <utility>

#include "common/base/log.h"
#include "common/examine/certificate_expiry.h"
#include "common/examine/examiner.h"
#include "common/http/http_server.h"
#include "common/rpc/rpc.h"
#include "common/runtime/task_group.h"
#include "master/consensus/master_folder.h"
#include "master/core/core.h"
#include "master/service/certificate_watch.h"
#include "master/service/cluster_metrics.h"
#include "master/service/group_service.h"
#include "master/service/leadership.h"
#include "master/service/own_group.h"
#include "master/service/raft_peers.h"
#include "master/service/shared_settings.h"
#include "master/service/upgrade_state.h"
#include "master/service/warning_metrics.h"

namespace cairn {

namespace {
constexpr Duration kRevokedPeriod = std::chrono::milliseconds(500);
constexpr Duration kUpgradePause = std::chrono::seconds(1);
constexpr Duration kEnterGroupPause = std::chrono::milliseconds(500);
constexpr Duration kHandingOver = std::chrono::seconds(1);
constexpr Duration kBeforeOpeningAgain = std::chrono::milliseconds(50);
// Many, because requests that wait for other mounts' answers must not keep a mount's own answers from being read.
constexpr uint32_t kRequestsPerConnectionMax = 16 * 1024;
}  // namespace

// The services that exist while the master's log is open.
struct MasterServices {
  MasterServices(MasterCore& core, const MasterSettings& settings, ClusterId cluster, std::string advertised,
                 std::function<void()> on_revoked)
      : leadership(core, settings, std::move(on_revoked)),
        group(core, cluster, std::move(advertised), settings.program),
        examiner(
            core.world(),
            [&core, configured = settings.configured] {
              return shared_settings(configured,
                                     core.machine().has_cluster() ? core.machine().cluster() : ClusterRecord());
            },
            [folder = settings.folder] { return std::vector{folder}; }) {}

  Leadership leadership;
  GroupService group;
  Examiner examiner;
};

struct MasterServer::Impl {
  Impl(World& world_in, MasterSettings settings_in)
      : world(world_in),
        settings(std::move(settings_in)),
        adapter(world.disk(), settings.state, [this](const Error& error) { post_damage(error); }),
        life(world.executor(), world.clock()) {}

  Task<Result<void>> begin();
  Result<void> create_folder();
  Task<Result<void>> open();
  Result<void> check_address(const MasterIdentity& identity) const;
  Task<Result<void>> ensure_cluster();
  void post_damage(const Error& error);
  Result<void> continue_despite(const Error& damage);
  void serve();
  Result<void> wait_to_join();
  Task<Result<RpcMessage>> join(RpcRequest request);
  bool must_enter_group() const;
  Task<void> become_voter();
  Result<void> listen();
  Result<void> health() const;
  void update_metrics();
  Task<HttpResponse> answer_ready();
  void leadership(bool leading, Term term);
  Task<void> start_serving(Term term);
  Task<void> open_again();
  Task<void> watch_certificates();
  void tell_revoked();
  Task<void> close();
  std::string advertised() const { return settings.advertise.empty() ? settings.listen : settings.advertise; }

  World& world;
  MasterSettings settings;
  const std::shared_ptr<bool> alive = std::make_shared<bool>(true);  // for functions that other threads post
  MachineAdapter adapter;
  ClusterId cluster;
  std::unique_ptr<RaftPeers> peers;
  std::unique_ptr<ReplicatedLog> log;
  std::unique_ptr<MasterCore> core;
  std::unique_ptr<MasterServices> services;
  std::unique_ptr<RpcServer> server;
  std::unique_ptr<HttpServer> http;
  Address address;
  uint64_t revocations_told = 0;
  bool serving = false;
  bool stopping = false;
  TaskGroup life;
};

// Opens identity, log and state. An empty directory becomes a cluster, or waits to join one, only if that was
// requested, because it may be an unmounted disk.
Task<Result<void>> MasterServer::Impl::begin() {
  Result<MasterIdentity> identity = read_master_identity(world.disk(), settings.folder);
  if (!identity && identity.code() != ErrorCode::kNotFound) co_return identity.error();
  if (identity && settings.cluster && identity->cluster != settings.cluster) {
    co_return Error(ErrorCode::kWrongCluster, settings.folder + " belongs to cluster " + to_string(identity->cluster) +
                                                  ", but this master's certificate belongs to " +
                                                  to_string(settings.cluster));
  }
  if (!identity) {
    if (Result<void> unused = check_never_used(world.disk(), settings.folder); !unused) co_return unused;
  }
  if (!identity && settings.make_cluster) {
    if (Result<void> created = create_folder(); !created) co_return created;
  } else if (!identity && (settings.join || !settings.group.empty())) {
    co_return wait_to_join();
  } else if (!identity) {
    co_return Error(
        ErrorCode::kNotFound,
        settings.folder +
            " has no data of a master: use --init to create a cluster, or --join to wait for 'cairn master add'");
  }
  Result<void> opened = co_await open();
  if (opened && identity) opened = check_address(*identity);
  co_return opened;
}

Result<void> MasterServer::Impl::create_folder() {
  const ClusterId made = settings.cluster ? settings.cluster : ClusterId(world.random().next_id());
  const MasterId self(world.random().next_id());
  Result<void> initialised = initialise_master_folder(world.disk(), settings.folder, made, self, advertised());
  if (initialised) log_info("master.cluster_made", "cluster={} directory={}", made, quoted(settings.folder));
  return initialised;
}

// The other masters of a group only know the address at which this one was added. At another address they would not
// reach it, or it is a copy that uses the identity of its original.
Result<void> MasterServer::Impl::check_address(const MasterIdentity& identity) const {
  Result<Address> was = parse_address(identity.address);
  Result<Address> is = parse_address(advertised());
  if (was && is && *was == *is) return {};
  log_warning("master.other_address", "was={} is={}", quoted(identity.address), quoted(advertised()));
  if (log->members().size() < 2) return {};
  return Error(ErrorCode::kInvalid,
               settings.folder + " belongs to the master at " + identity.address + ", but was started at " +
                   advertised() +
                   ": never run a copy beside the original. To move a master, remove it from the group and add it "
                   "again with an empty directory ('cairn master remove', then --join and 'cairn master add')");
}

Task<Result<void>> MasterServer::Impl::open() {
  Result<MasterIdentity> identity = read_master_identity(world.disk(), settings.folder);
  if (!identity) co_return identity.error();
  cluster = identity->cluster;
  peers = std::make_unique<RaftPeers>(world, Hello{.cluster = cluster, .program = settings.program});
  ReplicatedLogOptions options;
  options.folder = settings.folder;
  options.cluster = cluster;
  options.reserve_bytes = settings.log_reserve_bytes;
  options.checkpoint_log_bytes = settings.checkpoint_log_bytes;
  options.segment_size_bytes = settings.log_segment_bytes;
  options.trailing_entries = settings.log_trailing_entries;
  options.verify_first_bytes = settings.verify_first_bytes;
  options.election_timeout = settings.election_timeout;
  options.heartbeat = settings.heartbeat;
  options.ticks_wanted = [this] { return core && core->machine().wants_ticks(); };
  options.on_leadership = [this](bool leading, Term term) { leadership(leading, term); };
  options.on_fatal = settings.on_fatal;
  options.on_reopen = [this] { life.spawn(open_again()); };
  Result<std::unique_ptr<ReplicatedLog>> opened =
      co_await ReplicatedLog::open(world, std::move(options), adapter, peers.get());
  if (!opened) co_return opened.error();
  log = std::move(*opened);
  core = std::make_unique<MasterCore>(world, adapter.machine(), *log);
  Result<void> made = co_await ensure_cluster();
  if (const std::optional<Error> damage = adapter.damage(); made && damage) made = continue_despite(*damage);
  if (!made) co_return made;
  serve();
  co_return listen();
}

// Runs on the thread that has met the damage. So the process ends before a request is answered with that error, and the
// client repeats it at the next leader.
void MasterServer::Impl::post_damage(const Error& error) {
  world.executor().post([this, error, still = std::weak_ptr(alive)] {
    if (still.expired() || !serving || continue_despite(error)) return;
    if (!settings.on_fatal) std::abort();
    settings.on_fatal(error);
  });
}

// Fails if the other masters are a majority without this one. Otherwise only requests for damaged records fail.
Result<void> MasterServer::Impl::continue_despite(const Error& damage) {
  if (std::ranges::count(log->members(), GroupRole::kVoter, &GroupMember::role) >= 3) return damage;
  core->set_damage(damage.context);
  return {};
}

Task<Result<void>> MasterServer::Impl::ensure_cluster() {
  if (adapter.machine().has_cluster() || !log->leading()) co_return Result<void>();
  MakeCluster make{.cluster = cluster,
                   .expected_servers = settings.expected_servers,
                   .default_goal = settings.default_goal,
                   .default_min_copies = settings.default_min_copies,
                   .session_ms = static_cast<uint32_t>(settings.session_time / 1ms),
                   .delete_grace_ms = static_cast<uint32_t>(settings.delete_grace / 1ms)};
  // First, so that no crash leaves a new cluster without the level.
  Result<void> done = co_await core->raise_level();
  if (!done) co_return done.error().in("creating the cluster");
  const Result<ReplyBody> made = co_await core->propose(std::move(make));
  if (!made) co_return made.error().in("creating the cluster");
  done = co_await upgrade_state(core.get());
  co_return done ? done : done.error().in("creating the cluster");
}

void MasterServer::Impl::serve() {
  services = std::make_unique<MasterServices>(*core, settings, cluster, advertised(), [this] { tell_revoked(); });
  RpcServerOptions options{.hello = {.cluster = cluster, .program = settings.program},
                           .requests_per_connection_max = kRequestsPerConnectionMax,
                           .connections_max = settings.connections_max};
  options.run_audited = std::bind_front(&Leadership::run_audited, &services->leadership);
  server = std::make_unique<RpcServer>(world, options);
  services->leadership.add_handlers(*server);
  services->group.add_handlers(*server);
  services->examiner.add_handler_to(*server);
  RaftPeers::add_handlers(*server, [this] { return log.get(); });
  serving = true;
  if (log->leading()) leadership(true, log->term());
}

// Only listens, until a leader contacts this master ('cairn master add').
Result<void> MasterServer::Impl::wait_to_join() {
  server = std::make_unique<RpcServer>(world, RpcServerOptions{.hello = {.program = settings.program}});
  server->handle(
      kJoinGroupMethod, "join_group", [this](RpcRequest request) { return join(std::move(request)); },
      Callers::kMasters);
  add_waiting_handlers(*server, [this] { return advertised(); }, settings.program);
  Result<void> listening = listen();
  if (listening) settings.listen = to_string(address);  // with the actual port
  if (listening) log_info("master.waits_to_join", "address={}", to_string(address));
  return listening;
}

Task<Result<RpcMessage>> MasterServer::Impl::join(RpcRequest request) {
  Result<JoinRequest> wanted = decode_join_request(request.message);
  if (!wanted) co_return wanted.error();
  if (settings.cluster && wanted->cluster != settings.cluster) {
    co_return Error(ErrorCode::kWrongCluster, "the certificate of the master at " + advertised() +
                                                  " belongs to cluster " + to_string(settings.cluster) +
                                                  ", so it cannot join " + to_string(wanted->cluster));
  }
  Result<MasterIdentity> identity = read_master_identity(world.disk(), settings.folder);
  if (!identity && identity.code() != ErrorCode::kNotFound) co_return identity.error();
  if (!identity) {
    // Always use a new id: votes and acknowledgements under the old one may have been lost with a disk.
    MasterId self(world.random().next_id());
    Result<void> made = initialise_joining_folder(world.disk(), settings.folder, wanted->cluster, self, advertised());
    if (!made) co_return made.error();
    identity = MasterIdentity{.cluster = wanted->cluster, .master = self, .address = advertised()};
    log_info("master.joins", "cluster={} master={}", wanted->cluster, self);
    life.spawn(open_again());
  }
  const JoinAnswer answer{.cluster = identity->cluster, .master = identity->master, .address = identity->address};
  co_return RpcMessage{.message = encode_join_answer(answer)};
}

// A master that an administrator has removed stays outside.
bool MasterServer::Impl::must_enter_group() const {
  if (log->status().removed) return false;
  return std::ranges::none_of(log->members(), [self = log->status().master](const GroupMember& member) {
    return member.master == self && member.role == GroupRole::kVoter;
  });
}

// For master.group. Ends when this master is a voter.
Task<void> MasterServer::Impl::become_voter() {
  std::string logged;
  while (!serving || must_enter_group()) {
    const OwnMaster self{.address = advertised(), .program = settings.program};
    Result<bool> creates = co_await enter_group(world, self, settings.group);
    // A leader may have invited this master meanwhile.
    const bool empty = read_master_identity(world.disk(), settings.folder).failed_with(ErrorCode::kNotFound);
    if (creates && *creates && empty) {
      const Result<void> created = create_folder();
      if (created) co_return life.spawn(open_again());
      creates = created.error();
    }
    if (!creates && creates.error().message() != logged) {
      logged = creates.error().message();
      log_info("master.waits_for_group", "reason={}", quoted(logged));
    }
    const Result<void> slept = co_await life.sleep_for(kEnterGroupPause);
    if (!slept) co_return;
  }
}

void MasterServer::Impl::leadership(bool leading, Term term) {
  if (serving) log_info("master.leadership", "leading={} term={}", leading, term);
  if (leading && serving) life.spawn(start_serving(term));
  if (!leading && services) services->leadership.end_term();
}

// First waits until everything that earlier leaders acknowledged is applied. The state then has all sessions, grants
// and chunks.
Task<void> MasterServer::Impl::start_serving(Term term) {
  Result<void> current = co_await log->read_barrier();
  const auto leads = [&] { return serving && log->leading() && log->term() == term; };
  if (!current || !leads()) co_return;
  for (ErrorCode logged{};;) {
    current = co_await upgrade_state(core.get());
    if (!leads()) co_return;
    if (current) break;
    // The log's disk is full. The services must not run by the old rules.
    if (std::exchange(logged, current.code()) != current.code())
      log_error("master.upgrade_failed", "error={}", quoted(current.error().message()));
    const Result<void> slept = co_await life.sleep_for(kUpgradePause);
    if (!slept || !leads()) co_return;
  }
  services->leadership.begin_term();
  log_info("master.serving", "term={}", term);
}

// Followers do this, too, because mounts and commands ask them for the leader.
Task<void> MasterServer::Impl::watch_certificates() {
  for (;;) {
    Result<void> slept = co_await life.sleep_for(kRevokedPeriod);
    if (!slept) co_return;
    tell_revoked();
    if (services) services->leadership.look_at_mounts();
  }
}

void MasterServer::Impl::tell_revoked() {
  if (!settings.on_revoked || !serving || !adapter.machine().has_cluster()) return;
  ClusterRecord record = adapter.machine().cluster();
  if (std::exchange(revocations_told, record.revocations) != record.revocations)
    settings.on_revoked(std::move(record.revoked));
}

// The directory's content has changed: this master now belongs to a group, or has fetched a newer checkpoint.
Task<void> MasterServer::Impl::open_again() {
  settings.listen = to_string(address);  // with the actual port
  // Let the pending answer go out first.
  Result<void> slept = co_await life.sleep_for(kBeforeOpeningAgain);
  if (!slept || stopping) co_return;
  co_await close();
  if (stopping) co_return;
  Result<void> opened = co_await open();
  if (opened || stopping) co_return;
  if (!settings.on_fatal) std::abort();
  settings.on_fatal(opened.error().in("opening " + settings.folder + " again"));
}

Task<void> MasterServer::Impl::close() {
  serving = false;
  if (core) core->set_serving(false);
  if (services) services->group.begin_stopping();
  if (http) co_await http->stop();
  http.reset();
  // Do this while the other masters' answers still arrive. A sole voter cannot transfer its leadership.
  if (log && log->leading()) {
    [[maybe_unused]] Result<void> handed =
        co_await log->transfer_leadership(MasterId(), world.clock().now() + kHandingOver);
  }
  if (services) services->leadership.end_term();
  if (server) co_await server->stop();
  if (services) {
    co_await services->leadership.stop();
    co_await services->group.stop();
  }
  if (log) co_await log->stop();
  if (peers) co_await peers->stop();
  server.reset();
  services.reset();
  core.reset();
  log.reset();
  peers.reset();
}

Result<void> MasterServer::Impl::listen() {
  Result<Address> wanted = parse_address(settings.listen);
  if (!wanted) return wanted.error();
  Result<Address> listening = server->listen(*wanted);
  if (!listening) return listening.error();
  address = *listening;
  if (settings.http_listen.empty()) return {};
  Result<Address> http_wanted = parse_address(settings.http_listen);
  if (!http_wanted) return http_wanted.error();
  http = std::make_unique<HttpServer>(world.executor(), world.clock(), world.plain_transport());
  http->handle("/metrics", metrics_page(world.metrics(), [this] { update_metrics(); }));
  http->handle("/health", health_page([this] { return health(); }));
  http->handle_action("/ready", [this] { return answer_ready(); });
  return http->listen(*http_wanted);
}

Result<void> MasterServer::Impl::health() const {
  if (!log) return Error(ErrorCode::kUnavailable, "waiting to be added to a group ('cairn master add')");
  const LogStatus status = log->status();
  if (status.removed)
    return Error(ErrorCode::kConflict,
                 "this master was removed from its group, whose leader is at " + status.leader_address);
  if (status.leading || status.leader) return {};
  return Error(ErrorCode::kNotLeader, "this master knows of no leading master");
}

void MasterServer::Impl::update_metrics() {
  if (services) services->group.update_metrics();
  update_cluster_metrics(world.metrics(), core.get(), services ? services->leadership.overview() : nullptr);
  const std::optional<ExpiringCertificates> expiring =
      services ? services->leadership.expiring_certificates() : std::nullopt;
  update_certificate_metrics(world.metrics(), expiring);
  std::vector<Warning> warnings = services ? services->leadership.warnings() : std::vector<Warning>();
  if (expiring) std::ranges::move(certificate_warnings(*expiring, world.clock().wall()), std::back_inserter(warnings));
  const MasterStatusReply own = services ? services->group.status() : MasterStatusReply{.joining = true};
  update_warning_metrics(world.metrics(), warnings, own, log && log->status().removed);
}

// A follower cannot tell how far behind it is, so it asks the leader.
Task<HttpResponse> MasterServer::Impl::answer_ready() {
  Result<void> ready = health();
  if (ready && log->leading() && log->status().stalled)
    ready = Error(ErrorCode::kUnavailable, "this master leads, but applies no changes: check the masters' disks");
  if (ready && services && !log->leading()) ready = co_await check_caught_up(world, services->group.status());
  co_return health_page([&ready] { return ready; })({});
}

Task<Result<std::unique_ptr<MasterServer>>> MasterServer::start(World& world, MasterSettings settings) {
  auto impl = std::make_unique<Impl>(world, std::move(settings));
  Impl& master = *impl;
  std::unique_ptr<MasterServer> server(new MasterServer(std::move(impl)));
  if (master.settings.on_revoked) master.life.spawn(master.watch_certificates());
  Result<void> opened = co_await master.begin();
  if (!opened) {
    co_await server->stop();
    co_return opened.error();
  }
  log_info("master.ready", "address={} cluster={} directory={}", to_string(master.address), master.cluster,
           quoted(master.settings.folder));
  if (!master.settings.group.empty()) master.life.spawn(master.become_voter());
  co_return server;
}

MasterServer::MasterServer(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
MasterServer::~MasterServer() = default;

Task<void> MasterServer::stop() {
  impl_->stopping = true;
  co_await impl_->life.stop();
  co_await impl_->close();
}

bool MasterServer::open() const {
  return impl_->serving;
}
Address MasterServer::address() const {
  return impl_->address;
}
Machine& MasterServer::machine() {
  return impl_->adapter.machine();
}
ReplicatedLog& MasterServer::log() {
  return *impl_->log;
}

}  // namespace cairn
