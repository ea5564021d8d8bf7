// Scene is what the parts of `cairn_sim --trees --rules` share: the cluster, the models of its rules and files, and the
// reasons for which a mount may lose changes.
//
// One thread. Tasks on the cluster's mounts use it, and end with the cluster.
#pragma once

#include <deque>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "tests/sim/random_workload.h"
#include "tests/sim/rules/file_history.h"
#include "tests/sim/rules/rule_model.h"
#include "tests/support/sim_cluster.h"

namespace cairn::rule_sim {

// The value of a file's part kPlace is its directory and the number in its name; 0: it has no name.
inline constexpr uint64_t kNamesMax = 100'000;
constexpr size_t directory_of(uint64_t place) {
  return place / kNamesMax;
}
inline std::string file_name(uint64_t place) {
  return "f" + std::to_string(place % kNamesMax);
}

struct File {
  size_t number = 0;
  InodeId inode = {};  // 0: its creation has failed
  uint32_t owner = 0;
  // A mount that has missed its time to write back reports a new file under the new export (docs/security.md). If that
  // maps root, root's file may have either owner.
  bool may_be_mapped = false;
  size_t creator = 0, first_directory = 0, creation_mark = 0;
  FileHistory history = {};
  size_t cells_max = 0;                 // it was never longer
  std::optional<size_t> trash_of = {};  // the directory in whose trash it must be while it has no name
  std::optional<size_t> user = {};      // the mount whose call uses the file
  size_t removal_mark = 0;              // of the rules, when the last removal began
  // The mounts that have moved the file into an export that maps root, each with its Danger::since. They keep their
  // lease, so only the write-back is refused (Gap::kRootMovesIntoExport).
  std::map<size_t, uint64_t> squashed = {};
  // A mount may lose the data of a file that it moves into a directory whose export is changing.
  struct Move {
    size_t directory = 0, rules_mark = 0;
    bool has_ended = false;  // it then counts until that change has ended, too
  };
  std::map<size_t, Move> moves = {};  // by mount

  Witness witness() const { return {Witness::Kind::kFile, number}; }
  bool has_sure_place() const { return history.possible(kPlace).size() == 1; }
  uint64_t place() const { return history.possible(kPlace).front(); }
};

struct MountState {
  std::map<size_t, FileSystem::HandleId> handles;  // by the file's number
  std::map<Witness, uint64_t> suspected;           // these may report a loss; with the last time of a reason
  size_t calls = 0;                                // of its programs, which have not returned
  size_t commands = 0;                             // likewise; the mount keeps its session meanwhile
  bool is_in_trouble = false;                      // it may lose its session
  bool is_late = false;  // in that trouble, a command has stopped waiting for it: it may still use old leases
};

// While a danger lasts, a mount may lose changes.
struct Danger {
  std::set<size_t> mounts;
  TimePoint from = {};  // it does not count if it ends earlier
  uint64_t since = 0;   // only changes that had not returned then; 0: all that are not synced
  std::optional<Gap> gap = {};  // none: the manual's promises permit the loss
};

struct Call {
  size_t mount = 0;
  std::string what;
  uint64_t began = 0;
  size_t rules_mark = 0;
  TimePoint time = {};
};

class Scene {
 public:
  Scene(uint64_t seed, const WorkloadOptions& options);

  Simulator& simulator() { return cluster.simulator(); }
  FileSystem& fs(size_t mount) { return *cluster.file_system(mount); }
  Task<void> sleep(size_t mount, Duration time_max);
  // As the kernel does for a path. Other calls than those for names go on after an error, like those with a descriptor.
  Task<Result<void>> look_up(size_t mount, const File* file);
  bool ok() const { return result.failure.empty(); }
  void fail(const std::string& why);
  void check(const std::string& what, const Result<void>& checked);
  void tell(const std::string& line);
  void count(const std::string& event) { ++result.counts[event]; }

  Call begin(size_t mount, std::string what);
  // Calls `refusals` for all rules that may have applied during the call.
  Verdict verdict(const Call& call, const std::function<Refusals(const Rules&)>& refusals) const;
  // Fails the run unless the verdict permits the result. Any error is right if `witness` may report a loss.
  void end(const Call& call, const Result<void>& done, const Verdict& verdict, std::optional<Witness> witness = {});

  using DangerId = std::list<Danger>::iterator;
  DangerId begin_danger(Danger danger) { return dangers_.insert(dangers_.end(), std::move(danger)); }
  void end_danger(DangerId danger);
  // Applies the dangers to the files' histories. Call it before any judgement.
  void apply_dangers();
  void may_lose(File& file, size_t mount, uint64_t since, std::optional<Gap> gap = {});
  // Its calls may have had their effect or not.
  void mount_has_died(size_t mount);

  const WorkloadOptions& options;
  Gaps& gaps = *options.gaps;
  std::unique_ptr<Random> random;
  RunResult result;
  uint64_t order = 0;  // counts the beginnings and ends of all calls
  RuleHistory rules;
  std::array<InodeId, kDirectories> directories{kRootInode};
  std::deque<File> files;
  std::array<MountState, kMounts> mounts;
  bool programs_wait = false;  // they begin no call
  bool may_have_new_leader = false;
  int export_changes = 0, box_moves = 0;  // running commands
  std::multiset<size_t> resting;          // the programs of these mounts begin no call

 private:
  std::list<Danger> dangers_;

 public:
  SimCluster cluster;  // its tasks use the members above
};

// As the `client` of an export: the address of a mount, or the network of all mounts except mount 0.
std::string address_of(size_t mount);
inline constexpr char kNetworkAddress[] = "10.0.1.0/24";

template <class T>
Result<void> outcome_of(const Result<T>& result) {
  return result ? Result<void>() : Result<void>(result.error());
}

}  // namespace cairn::rule_sim
