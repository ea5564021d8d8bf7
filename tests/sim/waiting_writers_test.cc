// Writers that wait for longer than the session time: for a decoding, for copies, for space or for their link. Other
// mounts use the same file meanwhile, and that must not end the writer's session.
#include "tests/sim/coded_fixture.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;

// A kernel with dirty pages of a mapping at the start of a file, which it writes before it drops them.
class DirtyMapping : public KernelCaches {
 public:
  DirtyMapping(FS& fs, FS::HandleId handle, std::string stored)
      : fs_(fs), handle_(handle), stored_(Buffer::copy_of(stored)) {
    fs.set_kernel_caches(this);
  }
  ~DirtyMapping() override { fs_.set_kernel_caches(nullptr); }
  Task<void> forget_pages(InodeId) override {
    const Buffer stored = std::exchange(stored_, {});
    for (size_t at = 0; at < stored.size(); at += kMiB) {
      const Result<void> written =
          co_await fs_.write_pages(handle_, at, stored.slice(at, std::min<size_t>(kMiB, stored.size() - at)));
      EXPECT_TRUE(written) << written.error().message();
    }
  }
  Task<void> forget_attributes(InodeId) override { co_return; }
  Task<void> forget_name(InodeId, std::string) override { co_return; }
  Task<void> forget_everything() override { co_return; }

 private:
  FS& fs_;
  FS::HandleId handle_;
  Buffer stored_;
};

class WaitingWriter : public CodedTest {
 protected:
  static constexpr size_t kLargeBytes = 20 * kMiB;
  static constexpr uint64_t kSlowBytesPerSecond = 1'300'000;
  static constexpr Duration kSessionTime = 10s;

  void SetUp() override {
    SimClusterOptions options = quickly(3);
    options.mounts = 2;
    start(options);
  }
  void TearDown() override {
    for (size_t i = 0; i < cluster().masters(); ++i)
      EXPECT_EQ(cluster().master(i).metrics().counter("cairn_master_sessions_fenced_total", "").value(), 0);
  }
  FS& fs(size_t mount) { return *cluster().file_system(mount); }
  TimePoint now() { return cluster().simulator().now(); }
  void slow_down_servers() {
    for (size_t i = 0; i < cluster().servers(); ++i)
      cluster().server(i).downlink().bytes_per_second = kSlowBytesPerSecond;
  }
  void open_file() {
    file_ = files_.at("f").inode;
    const Result<FS::Opened> opened =
        on_mount<FS::Opened>([this](FS& fs) { return fs.open(file_, {.read = true, .write = true}); });
    handle_ = opened.value().handle;
  }
  void open_coded_file() {
    make("f", kLargeBytes);
    code_all();
    slow_down_servers();
    open_file();
  }
  // Starts a call of the first mount, and lets it run for a second.
  void begin(Task<Result<void>> call) {
    cluster().mount_node(0).spawn(keep_result(std::move(call), result_));
    pass(1s);
  }
  void expect_success() {
    ASSERT_TRUE(soon([this] { return result_->has_value(); }));
    EXPECT_TRUE(result_->value()) << result_->value().error().message();
  }
  // Returns how long a call of the second mount takes, which must succeed.
  template <class T>
  Duration elsewhere(Task<Result<T>> call) {
    const TimePoint began = now();
    const auto result = cluster().run<Result<T>>(1, [&](FS&) { return std::move(call); }, kLongEnough);
    EXPECT_TRUE(result.value()) << result.value().error().message();
    return now() - began;
  }
  Duration stat_elsewhere() { return elsewhere(fs(1).get_attributes(file_)); }
  // Takes the file away from the first mount, without touching its first chunk.
  Duration write_elsewhere() { return elsewhere(write_durably(fs(1), file_, kChunkSizeBytes, "other")); }
  void expect_stored(const std::string& data, uint64_t offset = 0) {
    EXPECT_TRUE(on_mount<void>([this](FS& fs) { return fs.fsync(handle_, false); }));
    const auto read = cluster().run<Result<Payload>>(
        1, [&](FS& fs) { return read_range(fs, file_, offset, static_cast<uint32_t>(data.size())); }, kLongEnough);
    EXPECT_EQ(text_of(read.value().value()), data);
  }

  InodeId file_;
  FS::HandleId handle_ = 0;
  std::shared_ptr<std::optional<Result<void>>> result_ = std::make_shared<std::optional<Result<void>>>();
};

TEST_F(WaitingWriter, OfACodedChunkDelaysNeitherReadersNorWritersNorSnapshots) {
  open_coded_file();
  begin(fs(0).write(handle_, 0, Buffer::copy_of("new")));
  EXPECT_LT(stat_elsewhere(), 3s);
  EXPECT_LT(write_elsewhere(), 8s);
  EXPECT_LT(elsewhere(change_trees(fs(1), kRootInode, SnapshotOp{.name = "s"})), 3s);
  EXPECT_FALSE(result_->has_value()) << "the data is not accepted before the chunk is decoded";
  expect_success();
  expect_stored("new");
  const auto old = on_mount<InodeId>([](FS& fs) { return find_path(fs, kRootInode, ".snapshots/s/f"); });
  const auto read = on_mount<Payload>([&](FS& fs) { return read_range(fs, old.value(), 0, 3); });
  EXPECT_EQ(text_of(read.value()), files_.at("f").content.substr(0, 3));
}

TEST_F(WaitingWriter, ThatPunchesAHoleIntoACodedChunkDelaysNoReader) {
  open_coded_file();
  begin(fs(0).change_range(handle_, FS::RangeChange::kPunch, 0, 4096, true, {}));
  EXPECT_LT(stat_elsewhere(), 3s);
  expect_success();
  expect_stored(std::string(3, 0));
}

TEST_F(WaitingWriter, WithMappedPagesOfACodedChunkKeepsItsSession) {
  open_coded_file();
  const DirtyMapping kernel(fs(0), handle_, "stored");
  EXPECT_GT(write_elsewhere(), kSessionTime);
  expect_stored("stored");
}

TEST_F(WaitingWriter, WithMoreMappedPagesThanItsLinkCarriesKeepsItsSession) {
  make("f", kLargeBytes);
  open_file();
  cluster().mount_node(0).uplink().bytes_per_second = kSlowBytesPerSecond;
  const DirtyMapping kernel(fs(0), handle_, std::string(16 * kMiB, 's'));
  EXPECT_GT(write_elsewhere(), kSessionTime);
  expect_stored("sss", 16 * kMiB - 3);
}

TEST_F(WaitingWriter, WhoseChunkNeedsASecondCopyKeepsItsSession) {
  make("f", kLargeBytes);
  set_cold_goal("f", 1);
  ASSERT_TRUE(soon([this] { return all_are(ColdForm::kCopies) && is_tidy(); }));
  slow_down_servers();
  open_file();
  begin(fs(0).write(handle_, 0, Buffer::copy_of("new")));
  EXPECT_GT(stat_elsewhere(), kSessionTime);
  expect_success();
  expect_stored("new");
}

TEST_F(WaitingWriter, ForSpaceDelaysNoReader) {
  constexpr int kRemoved = 8;
  make("f", 100);
  for (int i = 0; i < kRemoved; ++i)
    make(std::to_string(i), 100);
  const auto leave_free = [this](uint64_t bytes) {
    for (size_t i = 0; i < cluster().servers(); ++i) {
      MemoryDisk& disk = cluster().server(i).memory_disk();
      disk.set_capacity(disk.space("/").value().total_bytes - store(i).space().free_bytes + bytes);
    }
  };
  pass(10s);
  leave_free(0);
  pass(10s);
  open_file();
  for (int i = 0; i < kRemoved; ++i) {  // space is being freed, but too little
    ASSERT_TRUE(on_mount<void>([i](FS& fs) { return fs.unlink(kRootInode, std::to_string(i)); }));
    if (i == 0) begin(fs(0).write(handle_, 0, Buffer::copy_of(std::string(16 * kMiB, 'n'))));
    EXPECT_LT(stat_elsewhere(), 1s);
    pass(2s);
  }
  EXPECT_FALSE(result_->has_value()) << "the data is not accepted before it has space";
  leave_free(kGiB);
  expect_success();
  expect_stored("nnn");
}

}  // namespace
}  // namespace cairn
