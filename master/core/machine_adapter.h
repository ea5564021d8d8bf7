// MachineAdapter: the Machine and its store as the log's StateMachine. Also defines the decoded command that
// accompanies a proposal, and the reply.
//
// See StateMachine in engine.h for threading. machine() may be read from any thread while the log is open.
#pragma once

#include <memory>
#include <string>

#include "common/kv/watched_store.h"
#include "common/kv/write_behind_store.h"
#include "common/runtime/world.h"
#include "master/consensus/engine.h"
#include "master/namespace/machine.h"

namespace cairn {

struct DecodedMachineCommand : DecodedCommand {
  explicit DecodedMachineCommand(Command command_in) : command(std::move(command_in)) {}
  Command command;
};
struct MachineReply : CommandReply {
  explicit MachineReply(Reply reply_in) : reply(std::move(reply_in)) {}
  Reply reply;
};

struct MachineAdapterOptions {
  OpenKv open_kv = nullptr;  // null: LevelDB
  size_t cache_bytes = 256 << 20;
  size_t block_cache_bytes = 64 << 20;
};

class MachineAdapter final : public StateMachine {
 public:
  // `on_damage`: see WatchedStore.
  MachineAdapter(Disk& disk, MachineAdapterOptions options, WatchedStore::OnDamage on_damage = {})
      : disk_(disk), options_(options), on_damage_(std::move(on_damage)) {}

  Result<LogIndex> open(const std::string& folder) override;
  void close() override;
  Result<std::vector<std::unique_ptr<CommandReply>>> apply(const EntryContext& entry,
                                                           std::span<const EntryCommand> commands) override;
  bool holds_much() const override;
  void write_held() override;
  Result<void> checkpoint(const std::string& target, const std::function<void(LogIndex)>& freeze) override;
  void found_damage(const Error& error) override;

  // Only while the log is open.
  Machine& machine() { return *machine_; }
  std::optional<Error> damage() const;

 private:
  Disk& disk_;
  MachineAdapterOptions options_;
  const WatchedStore::OnDamage on_damage_;
  std::unique_ptr<WriteBehindStore> store_;
  const WatchedStore* tables_ = nullptr;  // below store_, which owns it
  std::unique_ptr<Machine> machine_;
};

}  // namespace cairn
