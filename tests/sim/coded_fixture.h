// CodedTest: the fixture for tests of cold data in a simulated cluster. Files get a cold goal only when a test sets it.
#pragma once

#include <chrono>
#include <fmt/ranges.h>
#include <gtest/gtest.h>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "common/base/part_id.h"
#include "common/proto/warnings.h"
#include "master/namespace/cold/cold_goals.h"
#include "tests/sim/cold_user.h"
#include "tests/sim/end_to_end.h"
#include "tests/sim/keep_result.h"
#include "tests/sim/tree_model.h"
#include "tests/support/random_text.h"

namespace cairn {

inline Task<Result<void>> write_durably(FS& fs, InodeId file, uint64_t offset, std::string data) {
  const Result<FS::Opened> opened = co_await fs.open(file, {.write = true});
  if (!opened) co_return opened.error();
  Result<void> done = co_await fs.write(opened->handle, offset, Buffer::copy_of(data));
  if (done) done = co_await fs.fsync(opened->handle, false);
  co_await fs.release(opened->handle);
  co_return done;
}

inline Task<Result<std::string>> read_whole(FS& fs, std::string path) {
  const Result<InodeId> file = co_await find_path(fs, kRootInode, std::move(path));
  if (!file) co_return file.error();
  std::string all;
  for (;;) {
    const Result<Payload> piece = co_await read_range(fs, *file, all.size(), kMiB);
    if (!piece) co_return piece.error();
    all += text_of(*piece);
    if (payload_size(*piece) < kMiB) co_return all;
  }
}

class CodedTest : public testing::Test {
 protected:
  static constexpr size_t kOddBytes = kMiB + 300'001;
  static constexpr Duration kLongEnough = std::chrono::minutes(3);

  static SimClusterOptions quickly(size_t chunkservers) {
    SimClusterOptions options{.chunkservers = chunkservers};
    code_quickly(options);
    options.master.chunks.repair_delay_ms = 30'000;
    return options;
  }
  void start(const SimClusterOptions& options, uint64_t seed = 1) {
    user_.reset();
    files_.clear();
    cluster_.emplace(seed, options);
    ASSERT_TRUE(cluster().start());
    user_.emplace(cluster());
    index_.clear();
    for (size_t i = 0; i < cluster().servers(); ++i)
      index_[cluster().chunk_server(i)->server()] = i;
  }
  SimCluster& cluster() { return cluster_.value(); }
  ColdUser& user() { return user_.value(); }
  void pass(Duration time) { cluster().simulator().run_for(time); }
  // The conditions of these tests are too expensive for each event.
  bool soon(const std::function<bool()>& condition) {
    for (const TimePoint end = cluster().simulator().now() + kLongEnough; !condition(); pass(std::chrono::seconds(1))) {
      if (cluster().simulator().now() > end) return false;
    }
    return true;
  }
  template <class T>
  Result<T> on_mount(std::function<Task<Result<T>>(FS&)> call) {
    return cluster().run<Result<T>>(0, std::move(call), kLongEnough).value_or(Error(ErrorCode::kTimeout, "it hangs"));
  }

  // ---- files in the root directory, and what they should contain
  struct File {
    InodeId inode;
    std::string content;
  };
  void make(const std::string& name, size_t size = kOddBytes) {
    const std::string content = random_text(size, files_.size());
    const Result<InodeId> made =
        on_mount<InodeId>([&](FS& fs) { return write_file(fs, name, Buffer::copy_of(content), true); });
    ASSERT_TRUE(made) << made.error().message();
    files_[name] = {*made, content};
  }
  Result<void> write(const std::string& name, uint64_t offset, const std::string& data) {
    File& file = files_.at(name);
    const Result<void> done = on_mount<void>([&](FS& fs) { return write_durably(fs, file.inode, offset, data); });
    if (!done) return done;
    file.content.resize(std::max<size_t>(file.content.size(), offset + data.size()));
    file.content.replace(offset, data.size(), data);
    return done;
  }
  Result<std::string> read(const std::string& path) {
    return on_mount<std::string>([&](FS& fs) { return read_whole(fs, path); });
  }
  void expect_content(const std::string& path, const std::string& content) {
    const Result<std::string> found = read(path);
    ASSERT_TRUE(found) << path << ": " << found.error().message();
    EXPECT_TRUE(*found == content) << path << " has other content";
  }
  void expect_intact() {
    for (const auto& [name, file] : files_)
      expect_content(name, file.content);
  }
  void set_cold_goal(const std::string& name, Goal goal = kFourPlusTwo.number) {
    ASSERT_TRUE(user().set_cold_goal(files_.at(name).inode, goal));
  }
  // Returns when the copies are deleted.
  void code_all() {
    for (const auto& [name, file] : files_)
      set_cold_goal(name);
    ASSERT_TRUE(soon([&] { return all_are(ColdForm::kCoded) && is_tidy(); }));
  }

  // ---- the masters' records, and the chunkservers' disks
  const Machine& machine() { return cluster().master_server(cluster().leading_master().value())->machine(); }
  ChunkEntry chunk_of(const std::string& name) {
    FileChunk first = machine().layout(files_.at(name).inode, 0, 1, ReadMode::kMayBlock).value().at(0);
    return {first.id, std::move(first.chunk)};
  }
  size_t holder(const std::string& name, size_t piece) {
    return index_.at(chunk_of(name).chunk.pieces().at(piece).server);
  }
  bool all_are(std::optional<ColdForm> form) {
    const std::vector<ChunkEntry> all = user().chunks();
    return !all.empty() &&
           std::ranges::all_of(all, [&](const ChunkEntry& entry) { return cold_form(entry.chunk) == form; });
  }
  ChunkStore& store(size_t server) { return cluster().chunk_server(server)->store(); }
  template <class T>
  T on_server(size_t server, Task<T> call) {
    const auto result = std::make_shared<std::optional<T>>();
    cluster().server(server).spawn(keep_result(std::move(call), result));
    cluster().simulator().run_until([&] { return result->has_value(); }, kLongEnough);
    return result->value();
  }
  std::vector<ReplicaStatus> stored_on(size_t server) {
    return on_server(server, store(server).list({}, 10'000)).value().chunks;
  }
  uint64_t stored_bytes() {
    uint64_t bytes = 0;
    for (size_t server = 0; server < cluster().servers(); ++server) {
      for (const ReplicaStatus& status : stored_on(server))
        bytes += status.allocated_bytes;
    }
    return bytes;
  }
  // Each chunk has its whole goal on running servers, and these store nothing else.
  bool is_tidy() {
    const auto runs = [this](ServerId id) { return index_.contains(id) && cluster().server(index_.at(id)).running(); };
    std::set<std::pair<size_t, ChunkId>> recorded, stored;
    for (const ChunkEntry& entry : user().chunks()) {
      if (!entry.chunk.redundancy(runs).is_in_order()) return false;
      uint8_t number = 0;
      for (const ReplicaRecord& piece : entry.chunk.pieces())
        recorded.emplace(index_.at(piece.server), entry.chunk.is_coded() ? part_id(entry.id, number++) : entry.id);
    }
    for (size_t server = 0; server < cluster().servers(); ++server) {
      if (!cluster().server(server).running()) continue;
      if (cluster().chunk_server(server) == nullptr || cluster().chunk_server(server)->reported_to() == 0) return false;
      for (const ReplicaStatus& status : stored_on(server))
        stored.emplace(server, status.chunk);
    }
    return recorded == stored;
  }
  void kill(size_t server) { cluster().server(server).crash(Crash::kPower); }
  void revive(size_t server) {
    cluster().start_server(server);
    ASSERT_TRUE(
        soon([&] { return cluster().chunk_server(server) && cluster().chunk_server(server)->reported_to() > 0; }));
  }
  StatusReply status() { return user().ask(StatusRequest{}).value(); }
  std::string warnings() { return fmt::format("{}", fmt::join(sentences_of(status().coded_warnings), "\n")); }

  std::map<std::string, File> files_;

 private:
  std::optional<SimCluster> cluster_;
  std::optional<ColdUser> user_;
  std::map<ServerId, size_t> index_;
};

}  // namespace cairn
