// One run of a simulated group of masters. Internal to this directory; the public interface is group_sim.h.
//
//   group_sim.cc           creates and changes the group; repairs everything and checks it
//   group_faults.cc        single random faults
//   group_situations.cc    sequences of faults that random choices rarely produce
//   group_earlier_disk.cc  a master's disk returns to an earlier state
#pragma once

#include <fmt/format.h>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/sim/sim_world.h"
#include "master/consensus/raft_message.h"
#include "tests/sim/group/group_master.h"
#include "tests/sim/group/group_sim.h"
#include "tests/sim/group/history.h"
#include "tests/support/saved_master.h"

namespace cairn {

class GroupSim {
 public:
  GroupSim(uint64_t seed, const GroupOptions& options);
  ~GroupSim();

  GroupResult run();

 private:
  struct Master {
    SimNode* node = nullptr;
    MasterId id;
    bool member = false;  // was added, and not removed since
    bool lost = false;    // its disk is lost, so it must not be started
  };

  // The message at which a master loses power, and which of the two masters it is.
  enum class Moment : uint8_t {
    kAnything,
    kEntries,       // the sender of entries
    kEntriesHeard,  // their receiver
    kEntriesHeld,   // the master that confirms them
    kChange,        // the sender of a change of the group
    kVote,          // the master that has voted
  };
  struct PlannedCrash {
    Moment moment = Moment::kAnything;
    Master* victim = nullptr;  // null: any master
    uint64_t skip = 0;         // number of such messages that pass before
    bool unheard = false;      // messages until the crash are lost, and it comes later
    bool under_way = false;
  };

  // These return an error description, or "".
  std::string play();
  bool grow();
  std::string heal_and_check();
  std::string trouble();
  std::string states();

  void prepare(Master& master, bool first);
  void start(Master& master);
  void start_all();
  GroupMaster* program(Master& master) {
    return master.node->running() && !master.node->paused() ? master.node->program<GroupMaster>() : nullptr;
  }
  ReplicatedLog* log(Master& master) {
    GroupMaster* running = program(master);
    return running != nullptr ? running->log() : nullptr;
  }
  bool leads(Master& master) { return log(master) != nullptr && log(master)->leading(); }
  Master* leader();
  Master* find(MasterId id);
  Master& any() { return masters_[random_.below(masters_.size())]; }
  Master& any_but(const Master& master);
  std::string address(const Master& master) const { return master.node->name() + ":9400"; }

  // Sends the request to the current leader until it succeeds.
  bool change(const std::function<void(GroupMaster&, std::function<void(Result<void>)>)>& ask, Duration limit);
  bool add(Master& master, Duration limit);
  bool remove(Master& master, Duration limit);

  // Faults.
  std::string one_fault();
  void crash_one(Master& one);
  void cut(Master& one, Master& other);
  void pause_for_a_while(Master& one);
  void isolate(Master& one);
  std::string replace(Master& master);
  void crash_while_growing(size_t added);
  PlannedCrash draw_crash(Master& one);
  void crash_soon(PlannedCrash plan);
  void crash_planned(Master& victim, Crash kind);
  bool sent(Master& from, std::string_view bytes);
  bool crash_with(Master& from, const RaftMessage& message);

  // Sequences of faults.
  Master* wait_until_healthy();
  bool run_until_answered();
  void power_fails_around(Master& spared);
  void crash_when_answered();
  void forget_a_vote();
  std::string outdate_the_longest_log();
  void overtake_a_checkpoint();
  std::string come_back_at_the_edge();
  std::string restore_earlier_disk(Master& one);

  void tell(const std::string& what) const {
    if (options_.story)
      fmt::print("{:10.3f} {}\n", std::chrono::duration<double>(simulator_.now() - TimePoint{}).count(), what);
  }
  std::chrono::milliseconds up_to_ms(uint64_t most) { return std::chrono::milliseconds(random_.below(most)); }

  const GroupOptions& options_;
  Simulator simulator_;
  Random& random_;
  GroupHistory history_;
  std::vector<Master> masters_;
  bool working_ = true;
  bool lossy_ = false;
  bool rough_ = false;  // crashes while the group is created
  uint64_t trailing_entries_ = 0;
  std::optional<PlannedCrash> crash_;
  Master* deaf_ = nullptr;  // messages to this master are lost
  // Used by sequences of faults. Called with each message; returns false to drop it.
  std::function<bool(Master& from, const RaftMessage&)> on_message_;
  std::optional<SavedMaster> saved_;
  uint64_t next_id_ = 1;
  uint64_t changes_ = 0;
};

}  // namespace cairn
