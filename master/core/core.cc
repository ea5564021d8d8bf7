#include "master/core/core.h"

#include "common/base/error_detail.h"
#include "master/core/command_codec.h"
#include "master/core/machine_adapter.h"

namespace cairn {

namespace {
constexpr size_t kReadThreads = 16;  // reads of cold records in flight
}  // namespace

MasterCore::MasterCore(World& world, Machine& machine, ReplicatedLog& log)
    : world_(world), machine_(machine), log_(log), pool_(world.make_pool("read", kReadThreads)) {
  pool_->wait_for_disk(world.clock(), "of the metadata");
}

Error MasterCore::not_leader() const {
  LogStatus status = log_.status();
  if (!status.leader || (status.leader == status.master && !leading())) return ErrorCode::kNotLeader;
  return other_master_leads(status.leader, status.leader_address, status.term);
}

Error missing_ability(Ability ability) {
  constexpr const char* kVersions[] = {"0.1.1", "0.2.0", "0.3.0", "0.4.0", "0.5.0"};  // by apply level
  const std::string version = kVersions[std::to_underlying(ability) - std::to_underlying(Ability::kJournals)];
  return {ErrorCode::kNotSupported,
          "a master is down or runs an older version than " + version + ": see 'cairn master status'"};
}

Result<void> MasterCore::require(Ability ability) const {
  if (all_have(ability)) return {};
  return missing_ability(ability);
}

Task<Result<ReplyBody>> MasterCore::propose(Command command, bool may_use_reserve) {
  Result<void> loaded = machine_.prefetch(command, ReadMode::kMemoryOnly);
  if (loaded.failed_with(ErrorCode::kNotCached)) {
    // apply() must not wait for the disk, so load the records that it needs first.
    auto shared = std::make_shared<Command>(command);
    Result<void> fetched =
        co_await pool_->run([machine = &machine_, shared] { return machine->prefetch(*shared, ReadMode::kMayBlock); });
    if (!fetched) co_return fetched.error();
  }
  Proposal proposal{.bytes = encode_command(command),
                    .decoded = std::make_unique<DecodedMachineCommand>(std::move(command)),
                    .may_use_reserve = may_use_reserve};
  const NamedWait wait(world_.executor().causes(), world_.clock());
  Result<Committed> committed = co_await log_.propose(std::move(proposal));
  wait.end(WaitKind::kLog);
  if (!committed) co_return committed.error();
  auto* reply = static_cast<MachineReply*>(committed->reply.get());
  CHECK(reply);
  co_return std::move(reply->reply);
}

}  // namespace cairn
