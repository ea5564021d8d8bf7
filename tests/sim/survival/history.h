// History causes the faults and the administration of one seed, one random step at a time. Between and during the
// steps it has the claims checked, and it tries the losses and stops that the leader declares safe.
//
// One thread. Its functions run the simulation. No step destroys data for good.
#pragma once

#include <functional>
#include <map>
#include <string>

#include "tests/sim/survival/claims.h"
#include "tests/sim/survival/scene.h"

namespace cairn::survival {

inline constexpr size_t kFilesMax = 14;  // including those in snapshots

class History {
 public:
  History(Scene& scene, Claims& claims) : scene_(scene), claims_(claims) {}

  void step();
  // Lets time pass. Asks for the status now and then, above all just after a disk has gained or lost a chunk.
  void pass(Duration time);
  // Brings back all that is to return, and removes the chunkservers that are lost.
  void end_faults();
  // False: the Scene has failed, because no master leads.
  bool wait_for_leader();

  // If the leader allows it, stops the chunkservers, and then reads and writes. Returns whether they have stopped.
  bool stop_if_allowed(const Numbers& stopping);
  void start_later(const Numbers& servers);
  // These fail the Scene unless the files can be read, or written. A directory gets a new file.
  void expect_readable(const std::set<InodeId>& files, const std::string& after);
  void expect_writable(const std::set<InodeId>& inodes, const std::string& after);

 private:
  void try_claimed_loss();
  void try_stop();
  void stop_server();
  void crash_servers();
  void pull_disk();
  void lose_server();
  void have_trouble();
  void elect();
  void add_disk();
  void add_server();
  void drain_server();
  void move_servers();
  void change_goal();
  void take_snapshot();
  void write_file();

  Numbers hit_by(const Loss& loss) const;
  Numbers draw_servers(size_t most);  // that run
  Numbers pull(size_t disk);
  bool may_be_lost_forever(const Loss& loss);
  void remove(size_t server);
  // Runs `action` before or after the masters notice the fault, or after they have repaired it.
  void later(std::string what, std::function<void()> action);
  void put_back_later(size_t disk);
  void run_next_action();
  void note_fault(const std::string& kind, const std::string& victim = {});

  Scene& scene_;
  Claims& claims_;
  std::multimap<TimePoint, std::pair<std::string, std::function<void()>>> later_;
};

}  // namespace cairn::survival
