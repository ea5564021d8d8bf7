// MasterCore: the base of all services of a master. Proposes commands, reads the state, and knows who leads.
//
// Loop thread only. World, Machine and ReplicatedLog must outlive it.
#pragma once

#include <cstdint>
#include <memory>
#include <type_traits>
#include <utility>

#include "common/base/result.h"
#include "common/runtime/blocking_pool.h"
#include "common/runtime/sync.h"
#include "common/runtime/world.h"
#include "master/consensus/engine.h"
#include "master/namespace/machine.h"

namespace cairn {

// They outlive the leader's terms, so that the end of one never waits for a disk. A task may be destroyed while its
// work runs, so that work must own everything that it uses, except for the Machine.
struct MasterPools {
  static constexpr size_t kCompareThreads = 2;

  std::unique_ptr<BlockingPool> read;        // records that requests need
  std::unique_ptr<BlockingPool> background;  // long lists
  std::unique_ptr<BlockingPool> compare;     // separate, so that repair never waits for a comparison
  std::unique_ptr<BlockingPool> backups;
  std::unique_ptr<BlockingPool> exports;
  std::unique_ptr<BlockingPool> changes;  // for all readers of lists of changes
};

class MasterCore {
 public:
  MasterCore(World& world, Machine& machine, ReplicatedLog& log);

  // Logs and applies one command. Returns the machine's reply, or an error of the log: kNotLeader, kUnavailable,
  // kOverload, kNoSpace. Set `may_use_reserve` for commands that free space: they are accepted even if the log's disk
  // is nearly full.
  Task<Result<ReplyBody>> propose(Command command, bool may_use_reserve = false);
  // The same for a command whose reply has type T.
  template <class T>
  Task<Result<T>> propose_for(Command command, bool may_use_reserve = false) {
    Result<ReplyBody> reply = co_await propose(std::move(command), may_use_reserve);
    if (!reply) co_return reply.error();
    T* value = std::get_if<T>(&*reply);
    CHECK(value);
    co_return std::move(*value);
  }

  // A linearizable read. `ask(machine, mode)` returns a Result. It runs on the loop if all records are in memory,
  // otherwise on a pool thread, so it must own everything that it uses.
  template <class F>
  auto read(F ask) -> Task<std::invoke_result_t<F&, Machine&, ReadMode>> {
    Result<void> current = co_await log_.read_barrier();
    if (!current) co_return current.error();
    auto answer = co_await read_applied(std::move(ask));
    co_return answer;
  }
  // Likewise, but does not confirm that this master leads.
  template <class F>
  auto read_applied(F ask) -> Task<std::invoke_result_t<F&, Machine&, ReadMode>> {
    auto answer = ask(machine_, ReadMode::kMemoryOnly);
    if (!answer.failed_with(ErrorCode::kNotCached)) co_return answer;
    auto slow = co_await pools_.read->run(
        [machine = &machine_, ask = std::move(ask)]() mutable { return ask(*machine, ReadMode::kMayBlock); });
    co_return slow;
  }
  // Runs `ask(machine)` on a pool thread, for Machine's listings, which always block. Unlike read(), it does not
  // confirm that this master leads.
  template <class F>
  auto read_blocking(F ask) -> Task<std::invoke_result_t<F&, Machine&>> {
    return pools_.read->run([machine = &machine_, ask = std::move(ask)]() mutable { return ask(*machine); });
  }

  // Notified when a command of propose() has been applied.
  Condition& applied() { return applied_; }

  const MasterPools& pools() { return pools_; }
  // Waits until the pools have no work. Destroyed tasks may have left some, which still reads the Machine.
  Task<void> wait_for_pools();

  World& world() { return world_; }
  Machine& machine() { return machine_; }
  ReplicatedLog& log() { return log_; }
  // This master leads and has applied everything that earlier leaders acknowledged, so its services may answer. The
  // services of a term need not ask (master/service/leadership.h).
  bool leading() const { return serving_ && log_.leading(); }
  void set_serving(bool serving) { serving_ = serving; }
  // Names the damage that this master has found in its tables, and the remedy. Empty: none.
  const std::string& damage() const { return damage_; }
  void set_damage(std::string damage) { damage_ = std::move(damage); }
  // The error for requests to a master that does not lead. Names the leader if it is known.
  Error not_leader() const;
  // Stores this master's apply level, which ends the way back to earlier releases. The caller has checked the servers.
  Task<Result<void>> raise_level();
  // The apply level that a new master needs: the stored one, or one that raise_level() may be about to store.
  uint8_t needed_level() const;
  uint64_t term() const { return log_.term(); }
  uint64_t log_time_ms() const { return log_.log_time_ms(); }
  ClusterId cluster() const { return machine_.cluster().cluster; }

 private:
  World& world_;
  Machine& machine_;
  ReplicatedLog& log_;
  bool serving_ = false;
  uint64_t raised_in_term_ = 0;  // the last term with a call of raise_level()
  std::string damage_;
  Condition applied_;
  const MasterPools pools_;
};

}  // namespace cairn
