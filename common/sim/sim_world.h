// Simulator: many nodes in one process, each with its own program and machine, on simulated time, networks and disks.
// One seed determines everything.
//
//   Simulator simulator(seed);
//   SimNode& master = simulator.add_node("master");
//   master.start([](World& world) { return std::make_shared<Master>(world); });
//   CHECK(simulator.run_until([&] { return done; }, 60s));
//
// Everything that happens is an event, ordered by (time, sequence). The same seed and the same calls produce the same
// trace, event by event (trace_hash()). The simulator does not depend on memory addresses, unordered containers or the
// real clock, and programs must not either.
//
// Single-threaded. The Simulator owns its nodes. Whatever programs have received from a World must be destroyed before
// the Simulator.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "common/runtime/task_group.h"
#include "common/runtime/world.h"
#include "common/sim/memory_disk.h"
#include "common/sim/mounted_disks.h"

namespace cairn {

class SimNames;
class SimNetwork;
class SimNode;
class SimPool;

struct SimOptions {
  // One way. 1 in 64 messages takes ten times as long.
  Duration latency_min = std::chrono::microseconds(50);
  Duration latency_max = std::chrono::microseconds(500);
  uint64_t bytes_per_second = 0;       // delays each segment by its size; zero: not at all. See also SimLink
  uint64_t window_bytes = 512 * 1024;  // of a connection: what may be sent, and not yet read
  bool delays_some = true;             // see latency_min
  // The delay that a pool adds to the cost of the disk operations (DiskSpeed).
  Duration pool_min = std::chrono::microseconds(10);
  Duration pool_max = std::chrono::microseconds(200);
  // Delay the work instead of its result: messages that the program sends meanwhile leave before the data is on disk,
  // and a crash can come in between.
  bool pool_works_late = false;
  // Called with a readable line for each event.
  std::function<void(std::string_view)> trace;
};

struct SimNodeOptions {
  uint64_t disk_bytes = 1ull << 40;
  // The clock gains this many microseconds per second. Its start time is random.
  int64_t drift_ppm = 0;
  Duration wall_error = Duration::zero();
};

// One direction of a node's network link. All of the node's connections share it, in one FIFO queue that drops nothing.
struct SimLink {
  uint64_t bytes_per_second = 0;  // zero: unlimited
  uint64_t carried_bytes = 0;
  TimePoint busy_until{};
};

enum class Crash {
  kProcess,         // kill -9: written data can be read, but unsynced data reaches the disk only if written again
  kPower,           // everything that was not synced is lost; the boot id changes
  kPowerKeepsPart,  // a random part of it is kept; the boot id changes
};

// What a firewall does with new connections. Established ones pass.
enum class Firewall {
  kOpen,
  kDrops,    // connecting times out
  kRejects,  // connecting fails immediately
};

class Simulator {
 public:
  explicit Simulator(uint64_t seed, SimOptions options = {});
  ~Simulator();
  Simulator(const Simulator&) = delete;
  Simulator& operator=(const Simulator&) = delete;

  // `name` is also the node's host name. The node lives as long as the Simulator.
  SimNode& add_node(const std::string& name, SimNodeOptions options = {});
  SimNode* find_node(const std::string& name);

  // Runs the next event; false if there is none.
  bool step();
  // Runs events until the condition is true; it is checked before each event. False if `limit` of simulated time has
  // passed, or no events are left.
  bool run_until(const std::function<bool()>& condition, Duration limit);
  void run_for(Duration duration);
  // Runs `fn` as an event without a node, for changes that a test makes at a certain time.
  void after(Duration delay, std::move_only_function<void()> fn);

  TimePoint now() const { return now_; }  // true time, which no node sees
  Random& random() { return *random_; }   // for the test's own choices
  const SimOptions& options() const { return options_; }

  // No data passes between the two. Their TCP connections time out after 15 to 19 s.
  void block(SimNode& a, SimNode& b);
  void block_one_way(SimNode& from, SimNode& to);
  void unblock(SimNode& a, SimNode& b);
  void unblock_all();
  // Breaks all connections between the two immediately, for both sides.
  void reset_connections(SimNode& a, SimNode& b);
  // The name servers of all nodes (sim_names.h).
  SimNames& names();

  uint64_t trace_hash() const { return trace_hash_; }
  uint64_t events() const { return events_run_; }
  // Adds a remark of the test or the program to the trace.
  void note(std::string_view text, uint64_t number = 0);

 private:
  friend class SimNetwork;
  friend class SimNode;
  friend class SimPool;

  enum class EventKind : uint8_t { kPost, kTimer, kPool, kNetwork, kStart, kTest, kNote };
  using Key = std::pair<TimePoint, uint64_t>;
  struct Event {
    SimNode* node;  // its program runs the event: postponed while paused, dropped after a crash; null: no program
    EventKind kind;
    const char* label;
    uint64_t detail = 0;
    std::move_only_function<void()> run;
    Clock::TimerId timer = 0;
  };

  Key schedule(TimePoint when, Event event);
  std::pair<Key, Event> take_next();
  void move_posts_to_queue();
  void record(TimePoint when, std::string_view node, EventKind kind, std::string_view label, uint64_t detail);
  // Removes the events of the node's program.
  std::vector<Event> take_events(SimNode& node);
  static Duration draw(Random& random, Duration min, Duration max);

  SimOptions options_;
  std::thread::id thread_ = std::this_thread::get_id();
  std::unique_ptr<Random> random_;  // for the test
  std::unique_ptr<Random> seeds_;   // for the seeds of all other generators
  TimePoint now_{std::chrono::seconds(1000)};
  uint64_t next_sequence_ = 1;
  std::map<Key, Event> queue_;
  // Half of all events. They are due now, arrive in order, and are never cancelled, so they need no tree.
  std::deque<std::pair<Key, Event>> posts_;
  uint64_t events_run_ = 0;
  uint64_t events_at_this_time_ = 0;
  uint64_t trace_hash_ = 0;
  SimNode* current_ = nullptr;  // the node whose event is running
  std::unique_ptr<SimNetwork> network_;
  std::vector<std::unique_ptr<SimNode>> nodes_;
};

class SimNode final : public World {
 public:
  // Creates the program, which owns everything that the process has. crash() destroys it.
  using Factory = std::function<std::shared_ptr<void>(World&)>;

  ~SimNode() override;

  Executor& executor() override;
  Clock& clock() override;
  Random& random() override { return *random_; }
  Disk& disk() override { return disks_; }
  Transport& transport() override { return *transport_; }
  Metrics& metrics() override { return *metrics_; }
  std::unique_ptr<BlockingPool> make_pool(std::string name, size_t threads) override;
  std::string boot_id() override;
  std::string machine_id() override { return machine_ != nullptr ? machine_->boot_id() : boot_id(); }
  // Its programs report that node's machine from now on. Faults and links stay separate.
  void share_machine_of(SimNode& node) { machine_ = &node; }

  const std::string& name() const { return name_; }
  MemoryDisk& memory_disk() { return disks_.at(0); }  // the root disk
  MountedDisks& disks() { return disks_; }
  Simulator& simulator() { return simulator_; }
  SimLink& uplink() { return uplink_; }
  SimLink& downlink() { return downlink_; }
  // For connections to this node from `caller`, or else from all other nodes. The node can still call others. The rule
  // outlasts crashes and unblock_all().
  void set_firewall(Firewall rule, const SimNode* caller = nullptr) { firewall_[caller ? caller->index_ : 0] = rule; }

  // Starts the process; the factory runs as its first event. Without an argument, the factory of the last start is
  // used. If there was none, the process runs only spawned tasks.
  void start(Factory factory = {});
  bool running() const { return running_; }
  // The result of the factory; null before it has run, and after a crash.
  template <class T>
  T* program() {
    return static_cast<T*>(program_.get());
  }
  // Runs a task on this node next to its program, such as the client of a test. A crash destroys it. The node must be
  // running.
  void spawn(Task<void> task);
  // Ends the process immediately: its posts, timers and pool results never run, its objects are destroyed, and its
  // connections break according to `kind`. Must not be called from the node's own events.
  void crash(Crash kind);
  // `dies` is asked before and after each message of the process. If it returns true, the process has died at that
  // point: the rest of its event sends nothing, and its other events wait for crash().
  void may_die(std::function<bool()> dies) { dies_ = std::move(dies); }
  // Marks such a point. False if the process is dead.
  bool survives();
  // Like SIGSTOP and SIGCONT: the program's events wait, but its kernel still accepts connections and data.
  void pause();
  void resume();
  bool paused() const { return paused_; }
  // Sets the wall clock forward (or back) by this much. Timers are not affected.
  void shift_wall(Duration by) { options_.wall_error += by; }

 private:
  friend class Simulator;
  friend class SimNetwork;
  friend class SimPool;
  class Loop;  // its Executor and Clock

  SimNode(Simulator& simulator, std::string name, uint64_t index, SimNodeOptions options);
  TimePoint local_time(TimePoint true_time) const;
  TimePoint true_time(TimePoint local) const;
  // Schedules an event of the program; does nothing if the node is not running.
  void schedule(Duration delay, Simulator::EventKind kind, const char* label, uint64_t detail,
                std::move_only_function<void()> run);
  void start_clock(Duration at_least, Duration at_most);

  Simulator& simulator_;
  std::string name_;
  uint64_t index_;
  SimNodeOptions options_;
  uint64_t boots_ = 1;
  uint64_t life_ = 0;     // counts starts of the process
  bool running_ = false;  // between start and crash
  bool paused_ = false;
  bool dead_ = false;  // see may_die()
  std::function<bool()> dies_;
  bool powered_ = true;          // false between a power crash and the next start
  TimePoint clock_base_true_{};  // the start of the machine, in true time and on its own clock
  TimePoint clock_base_local_{};
  Factory factory_;
  std::unique_ptr<Random> random_;          // for the program; a new one for each start
  std::unique_ptr<Random> machine_random_;  // for lost disk data, the clock's start time, and pool delays
  MountedDisks disks_;
  SimNode* machine_ = nullptr;
  SimLink uplink_;
  SimLink downlink_;
  std::map<uint64_t, Firewall> firewall_ = {{0, Firewall::kOpen}};  // by the caller's index; 0: all others
  std::unique_ptr<Metrics> metrics_;
  std::unique_ptr<Loop> loop_;
  std::unique_ptr<Transport> transport_;
  std::map<Simulator::Key, Simulator::Event> deferred_;  // events that came while it was paused
  std::vector<SimPool*> pools_;                          // in the order of creation
  std::shared_ptr<void> program_;
  std::unique_ptr<TaskGroup> tasks_;
};

}  // namespace cairn
