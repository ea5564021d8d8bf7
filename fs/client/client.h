// Client implements FileSystem for one mount, on top of masters and chunkservers. It creates, starts and stops its
// parts, and forwards each call to its operation in ops/.
#pragma once

#include <memory>
#include <set>
#include <string>
#include <vector>

#include "fs/client/access_times.h"
#include "fs/client/ahead/small_file_prefetcher.h"
#include "fs/client/ahead/tree_ahead.h"
#include "fs/client/cache/disk_cache.h"
#include "fs/client/cache/range_cache.h"
#include "fs/client/changes/change_reads.h"
#include "fs/client/changes/close_reports.h"
#include "fs/client/changes/origins.h"
#include "fs/client/data/replica_reader.h"
#include "fs/client/data/server_pool.h"
#include "fs/client/file_locks.h"
#include "fs/client/file_system.h"
#include "fs/client/handles.h"
#include "fs/client/idle_leases.h"
#include "fs/client/inodes.h"
#include "fs/client/jobs.h"
#include "fs/client/kernel_reset.h"
#include "fs/client/local_files.h"
#include "fs/client/master/grant_pool.h"
#include "fs/client/master/journal.h"
#include "fs/client/master/lease_keeper.h"
#include "fs/client/master/master_link.h"
#include "fs/client/master/space_shares.h"
#include "fs/client/names.h"
#include "fs/client/ops/ops.h"
#include "fs/client/recall.h"
#include "fs/client/session_loss.h"
#include "fs/client/snapshot_reads.h"
#include "fs/client/state/effects.h"
#include "fs/client/takeover.h"
#include "fs/client/trees/charges.h"
#include "fs/client/trees/escrow.h"
#include "fs/client/trees/order_taker.h"
#include "fs/client/view.h"
#include "fs/client/withheld_files.h"

namespace cairn {

class Client final : public FileSystem {
 public:
  Client(World& world_in, ClientOptions options_in);
  ~Client() override;
  Task<Result<void>> start();
  Task<void> set_subdir(InodeId directory) override;
  void callers_are_gone() override;
  Task<Result<void>> close(TimePoint deadline) override;

  // ---------------------------------------------------------------- operations
  Task<Result<Entry>> lookup(InodeId parent, std::string name) override {
    return ops::lookup(*this, parent, std::move(name));
  }
  Task<Result<Entry>> lookup_again(InodeId parent, std::string name) override {
    return ops::lookup_again(*this, parent, std::move(name));
  }
  Task<Result<Entry>> create(InodeId parent, std::string name, uint32_t mode, Caller caller) override {
    return ops::create(*this, parent, std::move(name), mode, caller);
  }
  Task<Result<Entry>> create_unnamed(InodeId parent, uint32_t mode, Caller caller) override {
    return ops::create_unnamed(*this, parent, mode, caller);
  }
  Task<Result<Entry>> make_node(InodeId parent, std::string name, FileType type, uint32_t mode, uint32_t rdev,
                                Caller caller) override {
    return ops::make_node(*this, parent, std::move(name), type, mode, rdev, caller);
  }
  Task<Result<Entry>> make_directory(InodeId parent, std::string name, uint32_t mode, Caller caller) override {
    return ops::make_node(*this, parent, std::move(name), FileType::kDirectory, mode, 0, caller);
  }
  Task<Result<Entry>> make_symlink(InodeId parent, std::string name, std::string target, Caller caller) override {
    return ops::make_symlink(*this, parent, std::move(name), std::move(target), caller);
  }
  Task<Result<Entry>> link(InodeId inode, InodeId new_parent, std::string new_name, RequestId request) override {
    return ops::link(*this, inode, new_parent, std::move(new_name), request);
  }
  bool has_trash() const override { return escrow.rules().trash; }
  Task<Result<void>> unlink(InodeId parent, std::string name, Remover by, RequestId request) override {
    return ops::unlink(*this, parent, std::move(name), by, request);
  }
  Task<Result<void>> remove_directory(InodeId parent, std::string name, Remover by, RequestId request) override {
    return ops::remove_directory(*this, parent, std::move(name), by, request);
  }
  Task<Result<void>> rename(InodeId parent, std::string name, InodeId new_parent, std::string new_name, uint32_t flags,
                            Remover by, RequestId request) override {
    return ops::rename(*this, parent, std::move(name), new_parent, std::move(new_name), flags, by, request);
  }
  Task<Result<std::string>> command(InodeId directory, User user, uint16_t method, std::string message,
                                    RequestId request) override {
    return ops::command(*this, directory, std::move(user), method, std::move(message), request);
  }
  Task<Result<std::string>> read_link(InodeId inode) override { return ops::read_link(*this, inode); }
  Task<Result<Listing>> read_directory(InodeId directory, uint64_t cookie, uint32_t count_max, bool plus) override {
    return ops::read_directory(*this, directory, cookie, count_max, plus);
  }

  Task<Result<AttributesView>> get_attributes(InodeId inode) override { return ops::get_attributes(*this, inode); }
  Task<Result<AttributesView>> set_attributes(InodeId inode, Changes changes) override {
    return ops::set_attributes(*this, inode, changes);
  }
  Task<Result<std::string>> get_xattr(InodeId inode, std::string name) override {
    return ops::get_xattr(*this, inode, std::move(name));
  }
  Task<Result<std::vector<std::string>>> list_xattr(InodeId inode) override { return ops::list_xattr(*this, inode); }
  Task<Result<void>> set_xattr(InodeId inode, std::string name, std::string value, bool create_only, bool replace_only,
                               RequestId request) override {
    return ops::set_xattr(*this, {inode, std::move(name), std::move(value), create_only, replace_only}, request);
  }
  Task<Result<void>> remove_xattr(InodeId inode, std::string name, std::optional<Ownership> owned_by,
                                  RequestId request) override {
    return ops::remove_xattr(*this, {inode, std::move(name), owned_by}, request);
  }
  Task<Result<void>> set_acl(InodeId inode, AclKind kind, std::string value, bool clear_set_gid,
                             std::optional<Ownership> owned_by, RequestId request) override;
  Task<Result<StatFsReply>> stat_fs(InodeId inode) override;

  Task<Result<Opened>> open(InodeId inode, OpenFlagsFs flags, RequestId request) override {
    return ops::open(*this, inode, flags, request);
  }
  Result<HandleId> opened_by_create(InodeId inode, OpenFlagsFs flags) override {
    return ops::opened_by_create(*this, inode, flags);
  }
  Task<void> release(HandleId handle) override { return ops::release(*this, handle); }
  Task<Result<Payload>> read(HandleId handle, uint64_t offset, uint32_t size, RequestId request) override {
    return ops::read(*this, handle, offset, size, request);
  }
  Task<Result<Warmed>> warm(HandleId handle, uint64_t offset, WallTime began) override {
    return ops::warm(*this, handle, offset, began);
  }
  Task<Result<uint64_t>> seek(HandleId handle, uint64_t offset, bool data) override {
    return ops::seek(*this, handle, offset, data);
  }
  Task<Result<std::vector<ChunkLocation>>> layout(InodeId inode, uint64_t first, uint32_t count) override {
    return ops::layout(*this, inode, first, count);
  }
  Task<Result<ChunkRanges>> data_ranges(HandleId handle, uint64_t index) override {
    return ops::data_ranges(*this, handle, index);
  }
  Task<ChunkRanges> shared_ranges(ChunkLocation one, ChunkLocation other) override {
    return replicas.read_shared(std::move(one), std::move(other));
  }
  Task<Result<Attributes>> prepare_write(HandleId handle, StillWanted wanted) override {
    return ops::prepare_write(*this, handle, std::move(wanted));
  }
  Task<Result<void>> write(HandleId handle, uint64_t offset, Buffer data, StillWanted wanted,
                           RequestId request) override {
    return ops::write(*this, handle, offset, std::move(data), std::move(wanted), request);
  }
  Task<Result<void>> write_pages(HandleId handle, uint64_t offset, Buffer data, RequestId request) override {
    return ops::write_pages(*this, handle, offset, std::move(data), request);
  }
  Task<Result<uint64_t>> append(HandleId handle, Buffer data, StillWanted wanted, RequestId request) override {
    return ops::append(*this, handle, std::move(data), std::move(wanted), request);
  }
  Task<Result<void>> change_range(HandleId handle, RangeChange change, uint64_t offset, uint64_t length, bool keep_size,
                                  StillWanted wanted, RequestId request) override {
    return ops::change_range(*this, handle, change, offset, length, keep_size, std::move(wanted), request);
  }
  Task<Result<uint64_t>> copy_range(HandleId from, uint64_t from_offset, HandleId to, uint64_t to_offset,
                                    uint64_t length, StillWanted wanted, RequestId request) override {
    return ops::copy_range(*this, from, from_offset, to, to_offset, length, std::move(wanted), request);
  }
  bool has_durable_close() const override { return !master.has_local_names() && view.kernel() != nullptr; }
  Task<Result<void>> flush(HandleId handle, RequestId request) override { return ops::flush(*this, handle, request); }
  Task<Result<void>> fsync(HandleId handle, bool data_only, RequestId request) override {
    return ops::fsync(*this, handle, data_only, request);
  }
  Task<Result<void>> fsync_directory(InodeId directory, RequestId request) override {
    return ops::fsync_directory(*this, directory, request);
  }
  Task<Result<void>> sync_all(TimePoint deadline) override { return ops::sync_all(*this, deadline); }
  std::optional<Error> take_loss() override { return std::exchange(loss_, std::nullopt); }
  Task<Result<void>> report_losses() override { return ops::report_losses(*this); }
  Task<void> write_mappings() override { return ops::write_mappings(*this); }
  Task<Result<void>> sync_mount(TimePoint deadline) override { return ops::sync_mount(*this, deadline); }
  Task<Result<void>> sync_tree(InodeId directory) override { return ops::sync_tree(*this, directory); }
  Task<Result<void>> drain(TimePoint deadline) override { return ops::drain(*this, deadline); }
  std::vector<Unsynced> unsynced() const override { return files.unsynced(); }
  Backlog backlog() const override;
  void defer_nothing() override { master.end_local_names(); }

  Task<Result<void>> set_lock(HandleId handle, FileLock lock, std::shared_ptr<LockWait> wait,
                              RequestId request) override {
    return ops::set_lock(*this, handle, lock, std::move(wait), request);
  }
  Task<Result<std::optional<FileLock>>> test_lock(HandleId handle, FileLock lock) override {
    return ops::test_lock(*this, handle, lock);
  }
  Task<void> release_locks(HandleId handle, uint64_t owner) override {
    return ops::release_locks(*this, handle, owner);
  }
  bool has_locks(InodeId inode) const override { return locks.any(inode); }

  // ---------------------------------------------------------------- kernel caches, and facts about the mount
  void set_kernel_caches(KernelCaches* caches) override { view.set_kernel(caches); }
  void kernel_is_served() override;
  bool has_lease(InodeId inode) const override;
  bool is_open(InodeId inode) const override;
  bool is_open_for_writing(InodeId inode) const override;
  bool began_earlier(RequestId request) const override { return effects.has_earlier(request); }
  bool answering(RequestId request) override {
    master.patience().forget_abandoned(request);
    handles.answering(request);
    return effects.forget(request) || !memory.enabled();
  }
  void abandon(RequestId request) override { master.patience().abandon(request); }
  bool is_taking_over() const override { return is_taking_over_; }
  Task<void> wait_taken_over() override;
  bool is_hard() const override { return master.patience().is_hard(); }
  void soften() override { master.soften(); }
  bool waits_for_servers() const override { return master.patience().waits_for_servers(); }
  bool awaits_handover(InodeId inode) const override { return leases.awaits_handover(inode); }
  bool masters_are_away() const override { return master.masters_are_away(); }
  bool is_cut_off() const override { return is_taking_over_ || master.is_cut_off(); }
  Task<bool> wait_for_masters(RequestId request) override;
  Duration lease_left(InodeId inode) const override { return view.left(inode); }
  bool keeps_lease(InodeId id) const override;
  void forget(InodeId inode) override { files.forgotten(inode); }
  std::vector<Address> masters() const override { return master.masters(); }
  SessionId session() const override { return master.session(); }
  ClusterId cluster() const override { return master.cluster(); }
  void set_activity(const std::weak_ptr<ActivitySource>& source) override { master.set_activity(source); }
  Task<bool> report_activity(Activity activity) override { return master.report_activity(std::move(activity)); }
  void set_origin_source(const std::weak_ptr<OriginSource>& source) override { origins.set_source(source); }
  void set_job_source(const std::weak_ptr<JobSource>& source) override {
    if (!options.jobs_are_handles) jobs.set_source(source);
  }
  void set_rate_listener(const std::weak_ptr<RateListener>& listener) override { master.set_rate_listener(listener); }
  Task<Result<RatesReply>> rates_of(std::vector<InodeId> ids) override { return master.rates_of(std::move(ids)); }
  uint64_t take_fetched_bytes(InodeId inode, uint64_t bytes_max) override;

  // ---------------------------------------------------------------- the parts, used by the operations
  // The order of declaration matters: they are destroyed in reverse order.
  World& world;
  const ClientOptions options;
  StateMemory& memory;
  Effects effects;
  KernelReset kernel_reset;  // must outlive `master`, whose task waits in it
  MasterLink master;
  LeaseKeeper leases;
  ChangeGate gate;
  Escrow escrow;
  FileLocks locks;
  ServerPool servers;
  ReplicaReader replicas;
  DiskCache disk_cache;
  RangeCache ranges;
  GrantPool grants;
  SpaceShares shares;
  AccessTimes access_times;
  Semaphore write_memory;  // bytes that are not yet durable, over all files
  Semaphore kept_memory;   // bytes that no commit has reported yet (KeptWrites)
  Semaphore ahead_memory;  // bytes that were read ahead
  Condition fetched;
  WriterShared for_writers;
  ReaderShared for_readers;
  Journal journal;  // must outlive `inodes`, whose writers wait for it
  Inodes inodes;
  Names names;
  View view;
  Jobs jobs{memory};
  Handles handles{memory, jobs};
  WithheldFiles withheld{memory};
  std::set<InodeId> saved_copies;  // that ops::save_withheld() is writing; their loss needs no further copies
  SnapshotReads snapshot_reads;
  LocalFiles files;
  Origins origins{inodes, escrow};
  CloseReports closes{world, master, inodes, origins, tasks};
  ChangeReads change_reads{world, master, journal, tasks};
  Charges charges;
  SmallFilePrefetcher small_files;
  TreeAhead tree_ahead;
  size_t looked_up_again = 0;  // files held open after lookup_again() (LocalFile::openable_until)
  InodeId subdir;              // see set_subdir()
  bool subdir_was_exported = false;
  OrderTaker orders;
  Takeover takeover;
  SessionLoss session_loss;
  IdleLeases idle_leases;
  RecallHandler recalls;
  Condition taken_over{world.executor()};  // `has_begun_` or `is_taking_over_` has changed
  TaskGroup tasks;

 private:
  // For the constructor. They refer to members that do not exist yet, so they must not use these.
  WriterShared writer_dependencies();
  ReaderShared reader_dependencies();
  Takeover::Parts takeover_dependencies();
  SessionLoss::Parts session_loss_dependencies();
  RecallHandler::Parts recall_dependencies();

  void connect_parts();
  // Continues the previous process's session if there is one, and starts the background tasks.
  Task<void> begin(bool takes_over);
  std::vector<HeldLease> held_leases();
  // The masters have refused a change that this mount had already answered.
  void change_refused(const MetaOp& op, const std::vector<InodeId>& touched);
  void changes_lost(std::span<const Journal::Lost> changes);
  void data_lost(Inode& file, WriterShared::Lost what);
  void withhold_data(const Inode& file);
  Task<void> save_files();
  Task<void> tidy_up();            // twice per second: frees unused leases, writers and inodes
  void watch_files_without_space();
  Task<void> tell_access_times();  // in the background, in batches
  Task<void> learn_size();         // the first `df` may come during an outage
  void note_loss(const Error& error);

  std::optional<Error> loss_;
  uint64_t losses_ = 0;  // see Backlog
  InodeId sized_inode_;  // the root, or else the first one that stat_fs() was asked about
  uint64_t last_size_bytes_ = 0;
  bool has_begun_ = false;  // begin() has ended
  bool is_taking_over_ = false;
};

}  // namespace cairn
