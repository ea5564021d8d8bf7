#include "tests/sim/recovery/recovery_run.h"

#include <algorithm>
#include <fmt/core.h>
#include <utility>

#include "common/base/part_id.h"
#include "tests/sim/faults/healing.h"
#include "tests/sim/recovery/administrator.h"
#include "tests/support/check_machine.h"

namespace cairn::recovery {

namespace {

// Longer than the master needs to delete garbage, and to use it again.
constexpr Duration kCalm = 15s;

SimClusterOptions draw_cluster(uint64_t seed, const WorkloadOptions& options) {
  const std::unique_ptr<Random> random = make_seeded_random(seed ^ 0x5eed);
  SimClusterOptions cluster{.masters = 1, .chunkservers = 4 + random->below(3), .mounts = Users::kMounts};
  if (options.events) cluster.simulator.trace = options.story;
  code_quickly(cluster);
  cluster.client.clone_min_bytes = 1;
  // Waiting costs most of the events.
  cluster.master.heartbeat = 200ms;
  cluster.master.election_timeout = 1s;
  ChunkOptions& chunks = cluster.master.chunks;
  chunks.audit_period_ms = 90'000;  // finds the parts that a dead leader did not log
  chunks.server_gone_ms = 4000;
  chunks.repair_delay_ms = 5000 + random->below(10'000);
  chunks.dump_interval_ms = static_cast<uint32_t>(4000 + random->below(16'000));
  if (random->chance(1, 2)) chunks.dump_rate = 1;  // so backups of the log follow the dumps
  return cluster;
}

std::string describe_record(const ChunkRecord& chunk) {
  std::string text = fmt::format(" the record has version {}, and goal {}", chunk.version, chunk.goal.copies());
  for (const ReplicaRecord& replica : chunk.pieces())
    text += fmt::format("; {} in state {}", to_string(replica.server), std::to_underlying(replica.state));
  return text;
}

class RecoveryRun {
 public:
  RecoveryRun(uint64_t seed, const WorkloadOptions& options)
      : seed_(seed), scene_(seed, draw_cluster(seed, options), options) {}

  RunResult run() {
    const TimePoint began = scene_.simulator().now();
    for (const auto stage : {&RecoveryRun::begin, &RecoveryRun::lose_master, &RecoveryRun::finish_recovery,
                             &RecoveryRun::end_absences, &RecoveryRun::expect_health, &RecoveryRun::check_end}) {
      if (record_.ok()) (this->*stage)();
    }
    if (!scene_.cluster.fatal().empty()) record_.fail(scene_.cluster.fatal());
    RunResult& result = record_.result();
    result.masters = 1;
    result.trace_hash = scene_.simulator().trace_hash();
    result.events = scene_.simulator().events();
    result.simulated = scene_.simulator().now() - began;
    return result;
  }

 private:
  void begin();
  void lose_master();
  void leave_outdated_copy();
  void outlive_snapshot();
  void finish_recovery();
  void end_absences();
  void expect_health();
  void check_end();
  // At most this share of the option --steps.
  void take_steps(uint32_t divisor);
  void step();
  std::string find_trouble();
  void check_metadata(bool may_lack_chunks);

  const uint64_t seed_;
  Scene scene_;
  RunRecord& record_ = scene_.record;
  Random& random_ = *scene_.random;
  Absences absences_{scene_};
  Users users_{scene_};
  Administrator administrator_{scene_, absences_, users_};
};

void RecoveryRun::step() {
  const uint64_t choice = random_.below(50);
  if (absences_.running().size() < 2) return absences_.return_one();
  if (choice < 29) {
    users_.change();
  } else if (choice < 33) {
    absences_.take_one();
  } else if (choice < 37) {
    absences_.return_one();
  } else if (choice < 39) {
    if (!absences_.away().empty()) {
      const auto server = scene_.any_of(absences_.away());
      administrator_.remove_server(server, random_.chance(1, 2));
    }
  } else if (choice < 40) {
    administrator_.restart_master();
  } else if (choice < 41) {
    users_.kill_mount(random_.below(Users::kMounts));
  } else {
    scene_.simulator().run_for(some_time(random_, 5s));
  }
  scene_.look();
}

void RecoveryRun::take_steps(uint32_t divisor) {
  for (uint64_t left = random_.below(record_.options().operations / divisor + 1); left > 0 && record_.ok(); --left)
    step();
}

void RecoveryRun::begin() {
  for (size_t server = 0; server < scene_.cluster.servers(); ++server) {
    if (random_.chance(1, 2)) scene_.cluster.add_disk(server);
  }
  if (!scene_.cluster.start()) return record_.fail("the cluster did not start");
  absences_.set_stage("before the loss of the master");
  users_.prepare();
  for (uint64_t left = 3 + random_.below(4); left > 0; --left)
    users_.create();
  scene_.look();
  take_steps(3);
  administrator_.make_dump();
  take_steps(2);
}

// A chunkserver misses a write. Then only that server takes part in the recovery with this chunk.
void RecoveryRun::leave_outdated_copy() {
  absences_.return_all();
  users_.close_all();
  scene_.pass(2s);
  administrator_.make_dump();
  const std::optional<Data> older = users_.recent_data();
  if (!older || scene_.disks.pieces_of(older->chunk).empty()) return;
  const size_t server = scene_.any_of(scene_.disks.pieces_of(older->chunk)).server;
  absences_.stop_server(server);
  const std::optional<Data> newer = users_.write_to(older->chunk);
  scene_.cluster.master().crash(Crash::kPower);
  absences_.return_server(server);
  if (newer) absences_.take_newest(*newer);
}

// The last backup has a snapshot. After its deletion, writers change its chunks in place.
void RecoveryRun::outlive_snapshot() {
  absences_.return_all();
  users_.create();
  users_.close_all();
  users_.take_snapshot();
  scene_.pass(some_time(random_, 20s));
  users_.delete_snapshots();
  scene_.pass(1s);
  for (int left = 3; left > 0; --left) {
    if (const std::optional<Data> data = users_.recent_data()) users_.write_to(data->chunk);
  }
}

// A chunkserver often misses the last changes, and the disks that have them then miss the recovery.
void RecoveryRun::lose_master() {
  if (seed_ % 4 == 0) {
    seed_ % 8 == 0 ? outlive_snapshot() : leave_outdated_copy();
    return administrator_.recover(seed_ % 8 == 0 || random_.chance(1, 2));
  }
  if (random_.chance(1, 2)) absences_.take_one();
  for (uint64_t left = random_.below(10); left > 0 && absences_.running().size() > 1; --left) {
    users_.change();
    scene_.look();
  }
  if (random_.chance(2, 3)) absences_.return_all();
  if (const std::optional<Data> data = users_.recent_data(); data && random_.chance(2, 3)) absences_.take_newest(*data);
  if (random_.chance(1, 4) && absences_.running().size() > 1) users_.write_unsynced();
  if (random_.chance(1, 5)) absences_.lose_one();
  administrator_.recover(random_.chance(1, 2));
}

void RecoveryRun::finish_recovery() {
  check_metadata(true);
  take_steps(4);
  if (random_.chance(1, 2)) absences_.return_all();
  // For example, the dump was too old.
  if (record_.ok() && random_.chance(1, 6)) administrator_.recover(true);
  administrator_.accept();
  take_steps(4);
}

void RecoveryRun::end_absences() {
  absences_.return_all();
  scene_.pass(kCalm);
  for (size_t server = 0; server < scene_.cluster.servers(); ++server) {
    if (absences_.is_lost(server) && administrator_.remove_server(server, true)) scene_.pass(kCalm);
  }
  users_.tidy_up();
}

std::string RecoveryRun::find_trouble() {
  const Result<StatusReply> status = scene_.ask_master(StatusRequest{.sessions_max = 1});
  if (!status) return "the status fails: " + status.error().message();
  size_t directories = 0;
  for (const size_t server : absences_.running())
    directories += scene_.cluster.disks(server);
  if (std::string unhealed = find_unhealed(scene_.cluster, *status, directories, {}); !unhealed.empty())
    return unhealed;
  for (const ChunkId chunk : scene_.disks.chunks_on(scene_.disks.present())) {
    const Result<ChunkRecord> record = scene_.machine().chunk_uncached(chunk);
    if (!record) return "no file needs " + scene_.disks.describe(chunk);
    const DiskContents::Piece* first = nullptr;
    const std::vector<DiskContents::Piece> pieces = scene_.disks.pieces_of(chunk);
    for (const DiskContents::Piece& piece : pieces) {
      if (!scene_.disks.present().contains(piece.disk)) continue;
      if (first == nullptr) first = &piece;
      if (piece.version != record->version || (!is_part(piece.id) && piece.content != first->content))
        return "the replicas differ in " + scene_.disks.describe(chunk) + describe_record(*record);
    }
  }
  return {};
}

void RecoveryRun::expect_health() {
  const TimePoint end = scene_.simulator().now() + kHealsWithin;
  while (record_.ok()) {
    scene_.pass(3s);
    const std::string trouble = find_trouble();
    if (trouble.empty()) return;
    record_.tell("healing: " + trouble);
    if (scene_.simulator().now() > end) record_.fail("the cluster does not heal: " + trouble);
  }
}

void RecoveryRun::check_metadata(bool may_lack_chunks) {
  CheckReport report = testing::check_machine(scene_.machine());
  if (may_lack_chunks) std::erase_if(report.findings, [](const Finding& one) { return one.what == "no-copy"; });
  const std::string errors = testing::errors_of(report);
  if (!errors.empty()) record_.fail("fsck: " + errors);
}

void RecoveryRun::check_end() {
  const std::map<InodeId, Content> readable = users_.read_all();
  for (const auto& [inode, file] : scene_.judge.files()) {
    if (file.exists && !readable.contains(inode)) record_.fail(file.path + " cannot be read in the healthy cluster");
  }
  record_.must("the status", scene_.goals.ask(StatusRequest{}));  // starts that machine
  record_.result().coded = record_.must("comparing parts", scene_.goals.check_parts(false));
  check_metadata(false);
}

}  // namespace

RunResult run_recovery_seed(uint64_t seed, const WorkloadOptions& options) {
  return RecoveryRun(seed, options).run();
}

}  // namespace cairn::recovery
