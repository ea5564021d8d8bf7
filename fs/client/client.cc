#include "fs/client/client.h"

#include <algorithm>
#include <utility>

#include "common/namespace/operations.h"

namespace cairn {

namespace {
constexpr Duration kTidyPeriod = std::chrono::milliseconds(500);
constexpr uint32_t kLanesMax = 8;                                // together they fill 100 Gbit/s to one chunkserver
constexpr Duration kSyncAgain = std::chrono::milliseconds(500);  // between two attempts of close() to sync
constexpr Duration kTakeoverWait = std::chrono::seconds(2);      // then a hard mount serves signals meanwhile

// How old an answer of the masters can be.
Duration answer_age_max(const ClientOptions& options) {
  return options.hard ? std::max(options.request_timeout, Patience::kAttemptMax) : options.request_timeout;
}

ClientOptions with_memory(ClientOptions options) {
  if (!options.memory) options.memory = std::make_shared<StateMemory>();
  return options;
}
}  // namespace

Client::Client(World& world_in, ClientOptions options_in)
    : world(world_in),
      options(with_memory(std::move(options_in))),
      memory(*options.memory),
      effects(memory),
      kernel_reset(world, memory, inodes, view, tasks),
      master(world, options),
      leases(world, master, inodes, options.cache_entries, answer_age_max(options)),
      gate(world, master.patience()),
      escrow(world, master, leases, gate),
      locks(world, master, leases),
      servers(world, Hello{.cluster = {}, .program = options.program}, std::min(options.threads, kLanesMax)),
      replicas(world, master, servers, options.reads_near),
      disk_cache(world, options.disk_cache),
      grants(world, master, servers),
      shares(world, master,
             [this] { return options.write_buffer_bytes - std::min(write_memory.free(), kept_memory.free()); }),
      access_times(world, master, inodes, options),
      write_memory(world.executor(), options.write_buffer_bytes),
      kept_memory(world.executor(), options.write_buffer_bytes),
      ahead_memory(world.executor(), options.read_ahead_bytes),
      fetched(world.executor()),
      for_writers(writer_dependencies()),
      for_readers(reader_dependencies()),
      journal(world, master, inodes),
      names(inodes, options.cache_entries),
      view(world.executor(), inodes, names, leases, access_times, tasks),
      snapshot_reads(world.clock(), options, master, handles),
      files(world, master, leases, inodes, view, for_writers, for_readers, tasks),
      charges(master, leases, gate, escrow, inodes, names, view, files),
      small_files(
          for_readers, inodes, names, files, [this](Inode& inode) { return ops::open_early(*this, inode); },
          [this](InodeId id) { return ops::list_all(*this, id, true); }),
      tree_ahead(world, master, leases, inodes, names, tasks,
                 [this](InodeId id) { return ops::list_all(*this, id, true); }),
      orders(world, options, memory, master, gate, escrow, journal, files, for_writers.brake),
      takeover(takeover_dependencies()),
      session_loss(session_loss_dependencies()),
      idle_leases(world, leases, locks, journal, inodes, names, files),
      recalls(recall_dependencies(), [this](Inode& inode) { return ops::tell_open(*this, inode); }),
      tasks(world.executor(), world.clock()) {}

// Recall handlers and lock requests wait in other members, so they are destroyed first.
Client::~Client() {
  leases.abandon();
  locks.abandon();
}

// ---------------------------------------------------------------- dependencies of the members

WriterShared Client::writer_dependencies() {
  return {.world = world,
          .master = master,
          .servers = servers,
          .grants = grants,
          .shares = shares,
          .leases = leases,
          .journal = journal,
          .memory = write_memory,
          .kept_memory = kept_memory,
          .kept_bytes_max = options.write_buffer_bytes,
          .keeps_writes = memory.enabled() || options.saves_files_as,
          .effects = effects,
          .ranges = ranges,
          .patience = master.patience(),
          .learned = [this](const Attributes& attributes, const Lease& lease,
                            bool ours) { view.writer_heard(attributes, lease, ours); },
          .gave_up =
              [this](InodeId inode) {
                const Inode* file = inodes.find(inode);
                const Error error = file && file->writer() ? file->writer()->last_error() : Error(ErrorCode::kIo);
                note_loss(error);
                handles.write_failed(inode, error);
                view.writer_gave_up(inode);
              },
          .lost =
              [this](InodeId inode, WriterShared::Lost what) {
                if (Inode* file = inodes.find(inode)) data_lost(*file, what);
              },
          .withhold =
              [this](InodeId inode) {
                if (const Inode* file = inodes.find(inode)) withhold_data(*file);
              }};
}

ReaderShared Client::reader_dependencies() {
  return {.world = world,
          .master = master,
          .replicas = replicas,
          .leases = leases,
          .cache = disk_cache,
          .ranges = ranges,
          .link = servers.reads(),
          .ahead_memory = ahead_memory,
          .fetched = fetched,
          .tasks = tasks,
          .read_begins = [this](const Inode& inode) { small_files.note_read(inode); }};
}

Takeover::Parts Client::takeover_dependencies() {
  return {.world = world,
          .options = options,
          .memory = memory,
          .effects = effects,
          .kernel_reset = kernel_reset,
          .master = master,
          .leases = leases,
          .locks = locks,
          .grants = grants,
          .journal = journal,
          .inodes = inodes,
          .jobs = jobs,
          .handles = handles,
          .withheld = withheld,
          .files = files,
          .orders = orders};
}

SessionLoss::Parts Client::session_loss_dependencies() {
  return {.kernel_reset = kernel_reset,
          .leases = leases,
          .locks = locks,
          .grants = grants,
          .ranges = ranges,
          .access_times = access_times,
          .journal = journal,
          .inodes = inodes,
          .names = names,
          .files = files,
          .orders = orders,
          .takeover = takeover,
          .tasks = tasks};
}

RecallHandler::Parts Client::recall_dependencies() {
  return {.world = world,
          .leases = leases,
          .locks = locks,
          .ranges = ranges,
          .access_times = access_times,
          .journal = journal,
          .inodes = inodes,
          .names = names,
          .view = view,
          .files = files,
          .takeover = takeover,
          .idle_leases = idle_leases};
}

// ---------------------------------------------------------------- start

void Client::connect_parts() {
  inodes.keep_in(memory);
  master.set_open_inodes([this] { return files.open_inodes(); });
  master.set_leases([this] { return held_leases(); }, [this](uint64_t term) { leases.told(term); });
  master.before_resuming([this] { return leases.catch_up(); });
  master.on_time_withheld([this] { takeover.time_is_withheld(); });
  master.on_session_lost([this] {
    note_loss(Error(ErrorCode::kSessionEnded, "the session with the masters has ended"));
    return session_loss.run();
  });
  master.set_writes_back(
      [this] { return recalls.needs_time(servers.writes().arrived_bytes(), servers.waits_for_busy_server()); });
  master.set_oldest_read([this](InodeId id) {
    const Inode* inode = inodes.find(id);
    return inode != nullptr && inode->file && !inode->file->reads.empty() ? inode->file->reads.front() : kNever;
  });
  master.set_snapshot_reads([this] { return snapshot_reads.report(); });
  master.set_own_changes(&journal);
  master.set_origins([this](const MetaOp& op, RequestId request) { return origins.of(op, request); });
  journal.on_refused([this](const MetaOp& op, const std::vector<InodeId>& touched) { change_refused(op, touched); });
  leases.set_busy([this](const Inode& inode) { return idle_leases.is_busy(inode); });
  leases.set_inodes_in(std::bind_front(&Names::next_inodes, &names));
  locks.set_want_lease([this](InodeId inode) { tasks.spawn(ops::take_lease_for_locks(*this, inode)); });
  master.set_fences([this](Author by) { return handles.check_fence(by); });
  inodes.on_loss([this] { ++losses_; });
  journal.on_lost(std::bind_front(&Client::changes_lost, this));
  locks.on_lost(std::bind_front(&Handles::locks_lost, &handles));
}

Task<Result<void>> Client::start() {
  connect_parts();
  const bool takes_over = master.has_previous_session();
  if (takes_over) {
    takeover.restore();
    master.resume_session();
  } else {
    Result<void> opened = co_await master.open_session();
    if (!opened) co_return opened;
    journal.start();
    orders.begin_session();
  }
  leases.start([this](Recall recall) { return recalls.handle(std::move(recall)); },
               [this](InodeId inode) { return recalls.forget_lease(inode); });
  if (!takes_over || !options.hard) {
    co_await begin(takes_over);
    co_return Result<void>();
  }
  const TimePoint until = world.clock().now() + kTakeoverWait;
  tasks.spawn(begin(takes_over));
  if (!has_begun_) (void)co_await taken_over.wait_until(world.clock(), until);
  is_taking_over_ = !has_begun_;
  co_return Result<void>();
}

Task<void> Client::begin(bool takes_over) {
  if (takes_over) co_await takeover.resume();
  if (takes_over) closes.restore();
  orders.start();
  tasks.spawn(files.tell_closed());
  tasks.spawn(tidy_up());
  tasks.spawn(tell_access_times());
  if (options.saves_files_as) tasks.spawn(save_files());
  if (!options.mountpoint.empty()) tasks.spawn(learn_size());
  has_begun_ = true;
  taken_over.notify_all();
}

// A leader without chunkservers knows no size. With a size of 0, `df` would not even list the mount.
Task<Result<StatFsReply>> Client::stat_fs(InodeId inode) {
  Result<StatFsReply> space = co_await master.ask(StatFsRequest{.inode = inode, .file_limits = true});
  if (!space) co_return space;
  if (!sized_inode_ || inode == kRootInode) sized_inode_ = inode;
  if (space->total_bytes == 0) space->total_bytes = last_size_bytes_;
  if (inode == sized_inode_) last_size_bytes_ = space->total_bytes;  // others may have a quota, or another goal
  co_return space;
}

Task<void> Client::learn_size() {
  (void)co_await stat_fs(kRootInode);
}

Task<void> Client::wait_taken_over() {
  while (is_taking_over_ && !has_begun_)
    co_await taken_over.wait();
}

Task<bool> Client::wait_for_masters(RequestId request) {
  Patience& patience = master.patience();
  const Deadline deadline = patience.deadline(request);
  while (is_taking_over_ && !patience.is_over(deadline))
    (void)co_await patience.wait(taken_over, deadline);
  co_await master.wait_while_cut_off(deadline);
  co_return !is_cut_off() && !patience.is_abandoned(request);
}

void Client::kernel_is_served() {
  is_taking_over_ = false;
  taken_over.notify_all();
  takeover.kernel_is_served();
  kernel_reset.kernel_is_served();
}

uint64_t Client::take_fetched_bytes(InodeId id, uint64_t bytes_max) {
  const Inode* inode = inodes.find(id);
  return inode && inode->reader() ? inode->reader()->take_fetched_bytes(bytes_max) : 0;
}

bool Client::is_open(InodeId id) const {
  const Inode* inode = inodes.find(id);
  return inode != nullptr && inode->has_handles();
}

bool Client::is_open_for_writing(InodeId id) const {
  const Inode* inode = inodes.find(id);
  return inode != nullptr && inode->writer() != nullptr && inode->writer()->open();
}

bool Client::has_lease(InodeId id) const {
  const Inode* inode = inodes.find(id);
  return inode && inode->lease.stage == HeldState::Stage::kHeld;
}

bool Client::keeps_lease(InodeId id) const {
  const Inode* inode = inodes.find(id);
  return inode != nullptr && leases.usable(*inode);
}

std::vector<HeldLease> Client::held_leases() {
  std::vector<HeldLease> held = leases.held();
  // If a recall has overtaken the grant of its lease, this mount has the page slot without that lease.
  for (const Inode* inode : files.written()) {
    const auto place = std::ranges::lower_bound(held, inode->id(), {}, &HeldLease::inode);
    const bool has_slot = leases.going(*inode) && inode->writer()->writes_in_page_slot();
    if (has_slot && (place == held.end() || place->inode != inode->id())) held.insert(place, {.inode = inode->id()});
  }
  for (HeldLease& lease : held) {
    const Inode* inode = inodes.find(lease.inode);
    const bool writes = takeover.has_writes(lease.inode) || (inode->writer() && inode->writer()->writes_in_page_slot());
    lease.writing = !lease.exclusive && writes;
  }
  return held;
}

void Client::note_loss(const Error& error) {
  if (!loss_) loss_ = error;
}

// An inode from the previous process may have no attributes yet.
static std::optional<Attributes> seen_by_programs(const View& view, const Inode* inode) {
  if (inode == nullptr || inode->attributes.ctime == 0) return std::nullopt;
  return view.seen(inode->attributes);
}

void Client::changes_lost(std::span<const Journal::Lost> changes) {
  std::vector<WithheldFiles::Change> originals;
  for (const auto& [op, inode, job] : changes) {
    handles.change_lost(inode, job);
    if (saved_copies.contains(inode)) continue;
    originals.push_back({.op = op, .inode = inode, .seen = seen_by_programs(view, inodes.find(inode))});
  }
  if (options.saves_files_as) withheld.add_changes(originals);
}

// A file that the previous process has opened may have no attributes yet.
static bool has_name(const Inode& file) {
  return file.attributes.nlink > 0 || file.attributes.ctime == 0;
}

void Client::data_lost(Inode& file, WriterShared::Lost what) {
  std::vector<Author> authors;
  if (file.writer() && what == WriterShared::Lost::kWrites) authors = file.writer()->take_authors();
  if (has_name(file)) inodes.lose_data(file);
  if (has_name(file) || file.has_handles()) handles.data_lost(file.id(), authors);
}

void Client::withhold_data(const Inode& file) {
  if (!options.saves_files_as || !file.writer() || !has_name(file) || saved_copies.contains(file.id())) return;
  Origin place = origins.place_of(file.id());
  const std::optional<Attributes> seen = seen_by_programs(view, &file);
  withheld.add_content(file.id(), seen, place.directory ? place.directory : file.parent, std::move(place.name),
                       file.writer()->take_content());
}

void Client::change_refused(const MetaOp& op, const std::vector<InodeId>& touched) {
  note_loss(Error(ErrorCode::kIo, "the masters have refused a change"));
  if (const auto* create = std::get_if<CreateOp>(&op); create && view.kernel()) {
    view.kernel()->creation_refused(create->inode);
    withhold_data(inodes.get(create->inode));  // its writer will take the file for a removed one
  }
  const Description what = describe(op);
  for (const NameUse& changed : what.names) {
    std::string name(changed.name);
    names.forget(changed.directory, name);
    if (view.kernel()) tasks.spawn(view.kernel()->forget_name(changed.directory, name));
  }
  for (InodeId inode : touched) {
    view.forget(inode);
    if (Inode* known = inodes.find(inode)) known->attributes.change = 0;  // accept the masters' lower count
    if (view.kernel()) tasks.spawn(view.kernel()->forget_attributes(inode));
  }
}

Task<Result<void>> Client::set_acl(InodeId inode, AclKind kind, std::string value, bool clear_set_gid,
                                   std::optional<Ownership> owned_by, RequestId request) {
  SetXattrOp op{
      .inode = inode, .value = std::move(value), .acl = kind, .clear_set_gid = clear_set_gid, .owned_by = owned_by};
  return ops::set_xattr(*this, std::move(op), request);
}

Task<void> Client::set_subdir(InodeId directory) {
  if (directory == kRootInode) co_return;
  subdir = directory;
  co_await wait_taken_over();
  (void)co_await ops::ask_listing(*this, directory, 0, 1, false);  // finds out whether it is exported
}

// ---------------------------------------------------------------- background tasks

Task<void> Client::tidy_up() {
  Metrics& metrics = world.metrics();
  Gauge& file_count =
      metrics.gauge("cairn_client_inodes", "files that are open, or may still be in the kernel's page cache");
  Gauge& name_count = metrics.gauge("cairn_client_names", "cached names and directory entries");
  Gauge& attribute_count = metrics.gauge("cairn_client_attributes", "inodes with cached attributes");
  Gauge& lease_count = metrics.gauge("cairn_client_leases", "inodes with a lease");
  Gauge& entries_max = metrics.gauge("cairn_client_cache_entries_max", "maximum of each of these numbers");
  for (;;) {
    file_count.set(static_cast<double>(inodes.files()));
    name_count.set(static_cast<double>(names.size()));
    attribute_count.set(static_cast<double>(inodes.known()));
    lease_count.set(static_cast<double>(leases.shared_count() + leases.exclusive_count()));
    entries_max.set(static_cast<double>(options.cache_entries));
    Result<void> slept = co_await tasks.sleep_for(kTidyPeriod);
    if (!slept) co_return;
    shares.tend();
    watch_files_without_space();
    idle_leases.lower_quiet();
    co_await files.drop_idle();
    files.drop_removed_in_kernel();
    inodes.clean();
    jobs.expire();
    memory.trim();
  }
}

// If only these files have memory, no write gets any. The waiting ones must end: the kernel has locked their files, so
// no program could remove or truncate them. Without a recent refusal, the kept data may be on its way into new space.
void Client::watch_files_without_space() {
  const bool was_refused = std::exchange(for_writers.syncs_without_space, 0) > 0;
  if (!was_refused || write_memory.waiting() + kept_memory.waiting() == 0) return;
  const std::vector<Inode*> written = files.written();
  const auto lacks_space = [](const Inode* inode) { return inode->writer()->lacks_space(); };
  const auto frees_memory = [&](const Inode* inode) { return inode->writer()->uncommitted() && !lacks_space(inode); };
  if (std::ranges::none_of(written, lacks_space) || std::ranges::any_of(written, frees_memory)) return;
  const Error full(ErrorCode::kNoSpace, "the chunkservers have no space for earlier writes");
  write_memory.fail_waiters(full);
  kept_memory.fail_waiters(full);
}

// The session is valid only when all of the previous one's losses are known.
Task<void> Client::save_files() {
  for (Result<void> slept; slept;) {
    const bool is_ready = !master.suspended() && view.kernel() != nullptr && !takeover.waits_for_kernel();
    if (is_ready && !withheld.empty()) co_await ops::save_withheld(*this);
    slept = co_await tasks.sleep_for(kTidyPeriod);
  }
}

Task<void> Client::tell_access_times() {
  for (TimePoint due = world.clock().now() + kAccessTimePeriod;;) {
    Result<void> slept = co_await tasks.sleep_for(kAccessTimePeriod / 10);
    if (!slept) co_return;
    if (world.clock().now() < due && !access_times.many()) continue;
    co_await access_times.tell(world.clock().now() + kAccessTimePeriod);
    due = world.clock().now() + kAccessTimePeriod;
  }
}

// ---------------------------------------------------------------- shutdown

FileSystem::Backlog Client::backlog() const {
  if (takeover.waits_for_kernel()) {
    Backlog unknown = Backlog::unknown();
    unknown.losses = losses_;
    return unknown;
  }
  Backlog backlog{.size = journal.size() + withheld.size(), .has_mappings = handles.has_mappable(), .losses = losses_};
  for (const Unsynced& file : unsynced())
    backlog.size += 1 + file.bytes;
  return backlog;
}

void Client::callers_are_gone() {
  soften();
  if (!is_taking_over_ && unsynced().empty() && !journal.untold({}) && withheld.empty()) master.set_closing(true);
}

Task<Result<void>> Client::close(TimePoint deadline) {
  soften();
  co_await wait_taken_over();
  // The last calls may have changed something. Access times alone are not worth a long wait.
  if (!unsynced().empty() || journal.untold({}) || !withheld.empty()) master.set_closing(false);
  takeover.kernel_is_served();  // or it never will be
  Result<void> synced = co_await sync_all(deadline);
  // While data is dirty, wait for masters and chunkservers to return.
  while ((!synced || !unsynced().empty()) && world.clock().now() < deadline) {
    Result<void> slept = co_await tasks.sleep_for(kSyncAgain);
    if (!slept) break;
    synced = co_await sync_all(deadline);
    if (unsynced().empty() && withheld.empty()) break;
  }
  co_await closes.report(std::min(deadline, world.clock().now() + kMasterAttempt));
  master.set_closing(true);  // read-ahead must not delay the end
  co_await tasks.stop();
  // Recalls are still being handled, and may change the list.
  for (Inode* inode : files.written()) {
    Using use(*inode);
    if (inode->writer()) co_await inode->writer()->stop();
  }
  co_await grants.stop();
  leases.stop_asking();
  co_await master.close(deadline);
  co_await shares.stop();
  co_await journal.stop();
  co_await orders.stop();
  co_await locks.stop();
  co_await leases.stop();
  co_await servers.stop();
  co_await disk_cache.stop();
  co_return synced;
}

}  // namespace cairn
