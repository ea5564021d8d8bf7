// TestMachine is a state machine for tests of the log. It stores every command (or its beginning) in order, and a hash
// of everything that was applied, in a store on the World's disk.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "common/runtime/disk.h"
#include "common/sim/memory_store.h"
#include "master/consensus/engine.h"

namespace cairn {

// The decoded form of a command, as the proposer passes it.
struct TestCommand : DecodedCommand {
  explicit TestCommand(std::string text_in) : text(std::move(text_in)) {}
  std::string text;
};

// The number of commands up to and including this one.
struct TestReply : CommandReply {
  explicit TestReply(uint64_t position_in) : position(position_in) {}
  uint64_t position = 0;
};

class TestMachine final : public StateMachine {
 public:
  static constexpr size_t kRememberedBytes = 40;
  static constexpr size_t kWhole = SIZE_MAX;
  explicit TestMachine(Disk& disk, size_t remembered_bytes = kRememberedBytes)
      : disk_(disk), remembered_bytes_(remembered_bytes) {}

  Result<LogIndex> open(const std::string& folder) override;
  void close() override { store_.reset(); }
  Result<std::vector<std::unique_ptr<CommandReply>>> apply(const EntryContext& entry,
                                                           std::span<const EntryCommand> commands) override;
  bool holds_much() const override { return much > 0 && count_ - written_held >= much; }
  void write_held() override { written_held = count_; }
  Result<void> checkpoint(const std::string& target, const std::function<void(LogIndex)>& freeze) override;

  // The stored part of every command, in order.
  std::vector<std::string> commands() const;
  uint64_t count() const { return count_; }  // number of commands
  uint64_t hash() const { return hash_; }    // equal after equal entries in the same order

  size_t table_bytes = 0;             // not 0: checkpoints have a file of this size that looks like a table of LevelDB
  LogIndex opened_at = 0;             // the result of open()
  std::vector<EntryContext> applied;  // since open()
  uint64_t decoded_commands = 0;      // passed in decoded form, since open()
  uint64_t much = 0;                  // number of unwritten commands after which it wants to write; 0: never
  uint64_t written_held = 0;          // number of commands at the last write_held()
  // Called on the thread of apply().
  std::function<Result<void>(const EntryContext&)> before_apply;
  std::function<void(const EntryContext&)> after_apply;

 private:
  uint64_t number(std::string_view key) const;

  Disk& disk_;
  const size_t remembered_bytes_;
  std::unique_ptr<MemoryStore> store_;
  uint64_t count_ = 0;
  uint64_t hash_ = 0;
  LogIndex last_ = 0;
};

}  // namespace cairn
