// RandomWorkload runs one seed of a complete cluster in the simulated world, with one, three or five masters: random
// file operations on one or two mounts, random faults, and a model that all results are compared with.
//
//   RunResult result = run_seed(7, {});
//   if (!result.failure.empty()) ...
//
// One thread. The same seed and options give the same trace, event by event.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "common/runtime/clock.h"
#include "tests/sim/gaps.h"

namespace cairn {

struct StoreOptions;

inline constexpr int64_t kDriftPpmMax = 500;  // a poor quartz oscillator has 100
// Without faults, older changes of names are on the masters' disks.
inline constexpr Duration kToldWithin = std::chrono::milliseconds(1500);
inline constexpr Duration kWellAfter = std::chrono::seconds(4);  // after a fault

// Kinds of faults, as bits.
enum Fault : uint32_t {
  kKillServer = 1 << 0,   // SIGKILL of a chunkserver, restart
  kKillMaster = 1 << 1,   // the same for a master
  kKillMount = 1 << 2,    // a mount's process ends and loses unsynced data; a new one starts
  kPowerServer = 1 << 3,  // power cut of one chunkserver's machine
  kPowerMaster = 1 << 4,  // of a master's machine
  kPowerAll = 1 << 5,     // of all machines at the same time
  kPartition = 1 << 6,    // two nodes cannot reach each other for some seconds
  kReset = 1 << 7,        // all connections between two nodes break
  kPause = 1 << 8,        // SIGSTOP, some seconds later SIGCONT
  kFull = 1 << 9,         // a chunkserver's disk is full for some seconds: operations may fail with ENOSPC
  kRot = 1 << 10,         // a byte flips on the disk of a chunkserver, always the same one in a run
  // Several simultaneous and longer faults: operations may fail with EIO, but synced data must not be lost.
  kRough = 1 << 11,
  // Only with several masters:
  kTransfer = 1 << 12,    // leadership is transferred
  kMembers = 1 << 13,     // a master is removed, running or with a lost disk, and another one is added
  kIsolate = 1 << 14,     // a master cannot reach the other masters, or any node, or they cannot reach it
  kWall = 1 << 15,        // a wall clock jumps
  kKillMost = 1 << 16,    // most or all masters end at the same time, by SIGKILL or a power cut
  kStopMaster = 1 << 17,  // SIGTERM of a master, restart
  kMasterDisk = 1 << 18,  // a follower's disk returns to an earlier state
  // With any number of masters:
  kLookups = 1 << 19,  // name lookups take seconds or fail, while a node has to connect again
  // After the other faults, in an eighth of the seeds: a chunkserver returns after it was replaced or removed.
  kLateReturn = 1 << 20,
  kTables = 1 << 21,  // a bit changes in the tables of a chunkserver or follower
  // A chunkserver's disk returns to an earlier state. No other fault begins until its chunks are repaired.
  kOldServerDisk = 1 << 22,
  // In a third of the seeds. No other fault begins until the programs work again.
  kShortage = 1 << 23,  // the disk calls of a master or chunkserver fail with EMFILE or ENOMEM
  kHang = 1 << 24,      // a chunkserver's disk hangs, and then goes on
  kFirewall = 1 << 25,  // a chunkserver can call, but cannot be called
};
inline constexpr uint32_t kPassingTrouble = kShortage | kHang | kFirewall;
inline constexpr uint32_t kKindsOfFaults = 11;  // all except for kRough and those that need several masters
inline constexpr uint32_t kKindsOfGroup = 7;
inline constexpr uint32_t kAllFaults = (1U << 26) - 1;
uint32_t default_faults();
// For example "kill-server,pause". Returns false if a name is unknown.
bool parse_faults(std::string_view text, uint32_t& faults);
std::string fault_names(uint32_t faults);

// Number of masters in the cluster of this seed.
size_t masters_of(uint64_t seed);
// Whether its chunkservers treat their disks as hard disks.
bool has_hard_disks(uint64_t seed);
// Gives half of the seeds small segments, which are compressed as soon as they are closed.
void maybe_compress(uint64_t seed, StoreOptions& store);

struct WorkloadOptions {
  size_t masters = 0;        // 0: masters_of(seed)
  uint32_t operations = 60;  // per worker; each mount has two workers
  uint32_t faults = default_faults();
  bool copies = false;                          // also copy between files, on the servers
  bool names = false;                           // mounts change names locally (ClientOptions::names_local)
  bool inotify = false;                         // with `changes` and kernels: the mounts replay them
  bool changes = false;                         // keep a list of changes, and check it
  bool restarts = false;                        // with kernels: the mounts' processes die often, and are replaced
  bool elections = false;                       // with kernels: all faults are elections, mostly with an absent mount
  bool stalls = false;                          // with kernels: sessions are short, and all faults are slow masters
  bool hard = false;                            // ClientOptions::hard; with kernels, adds long outages
  Duration bound{};                             // with kernels: limit for each call; zero: allows for faults
  std::function<void(std::string_view)> story;  // receives a line for each operation and fault
  bool events = false;                          // and for each event of the simulator
  // Of one seed, which is strict if they are. Shared by the run and its caller.
  std::shared_ptr<Gaps> gaps = std::make_shared<Gaps>();
};

struct RunResult {
  std::string failure;  // empty: all is well
  uint64_t trace_hash = 0;
  uint64_t operations = 0;
  uint64_t faults = 0;
  uint64_t events = 0;
  uint64_t errors = 0;   // operations that failed when they were allowed to
  uint64_t copies = 0;   // copies that moved no data
  uint64_t restarts = 0;  // of the mounts' processes
  uint64_t coded = 0;     // chunks, at the end
  size_t masters = 0;
  Duration simulated{};
  Duration longest{};  // the longest operation
  std::map<std::string, uint64_t> counts;  // of things that only one kind of run has; printed as sums over all seeds

  // These count by kind. `what` is a line for people, whose first words name the kind: "mount1 write file7 at 0".
  void count_call(std::string_view what);
  void count_fault(std::string_view kind, uint64_t times = 1);
};

RunResult run_seed(uint64_t seed, const WorkloadOptions& options);

// Runs applications on two or three mounts with simulated kernels instead (kernel_run.h), on a few names and files.
// Only uses the faults that concern a mount and its master.
RunResult run_kernel_seed(uint64_t seed, const WorkloadOptions& options);
// Runs writers in a tree with snapshots, a trash and a quota instead (tree_run.cc). It has its own kinds of faults.
RunResult run_tree_seed(uint64_t seed, const WorkloadOptions& options);

}  // namespace cairn
