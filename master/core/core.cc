#include "master/core/core.h"

#include "common/base/error_detail.h"
#include "common/runtime/task_group.h"
#include "master/core/command_codec.h"
#include "master/core/machine_adapter.h"

namespace cairn {

namespace {
constexpr size_t kReadThreads = 16;  // reads of cold records in flight
constexpr size_t kBackupThreads = 2;  // a dump and a log backup
constexpr Duration kPoolsPause = std::chrono::milliseconds(1);
}  // namespace

MasterCore::MasterCore(World& world, Machine& machine, ReplicatedLog& log)
    : world_(world),
      machine_(machine),
      log_(log),
      applied_(world.executor()),
      pools_{.read = world.make_pool("read", kReadThreads),
             .background = world.make_pool("background", 1),
             .compare = world.make_pool("compare", MasterPools::kCompareThreads),
             .backups = world.make_pool("dump", kBackupThreads),
             .exports = world.make_pool("export", 1),
             .changes = world.make_pool("changes", 1)} {
  pools_.read->wait_for_disk(world.clock(), "of the metadata");
}

Task<void> MasterCore::wait_for_pools() {
  TaskGroup pauses(world_.executor(), world_.clock());
  for (const auto* pool :
       {&pools_.read, &pools_.background, &pools_.compare, &pools_.backups, &pools_.exports, &pools_.changes}) {
    while ((*pool)->pending() > 0)
      (void)co_await pauses.sleep_for(kPoolsPause);
  }
}

Error MasterCore::not_leader() const {
  LogStatus status = log_.status();
  if (!status.leader || (status.leader == status.master && !leading())) return ErrorCode::kNotLeader;
  return other_master_leads(status.leader, status.leader_address, status.term);
}

static_assert(kLastStoredLevel == kApplyLevel);

Task<Result<void>> MasterCore::raise_level() {
  raised_in_term_ = term();
  const Result<ReplyBody> raised = co_await propose(RaiseLevel{.level = kApplyLevel});
  co_return raised ? Result<void>() : raised.error();
}

uint8_t MasterCore::needed_level() const {
  return raised_in_term_ == term() ? kApplyLevel : machine_.counters().level;
}

Task<Result<ReplyBody>> MasterCore::propose(Command command, bool may_use_reserve) {
  Result<void> loaded = machine_.prefetch(command, ReadMode::kMemoryOnly);
  if (loaded.failed_with(ErrorCode::kNotCached)) {
    // apply() must not wait for the disk, so load the records that it needs first.
    auto shared = std::make_shared<Command>(command);
    Result<void> fetched = co_await pools_.read->run(
        [machine = &machine_, shared] { return machine->prefetch(*shared, ReadMode::kMayBlock); });
    if (!fetched) co_return fetched.error();
  }
  Proposal proposal{.bytes = encode_command(command),
                    .decoded = std::make_unique<DecodedMachineCommand>(std::move(command)),
                    .may_use_reserve = may_use_reserve};
  const NamedWait wait(world_.executor().causes(), world_.clock());
  Result<Committed> committed = co_await log_.propose(std::move(proposal));
  wait.end(WaitKind::kLog);
  if (!committed) co_return committed.error();
  applied_.notify_all();
  auto* reply = static_cast<MachineReply*>(committed->reply.get());
  CHECK(reply);
  co_return std::move(reply->reply);
}

}  // namespace cairn
