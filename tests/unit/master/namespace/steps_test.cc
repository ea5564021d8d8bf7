// Work on long lists must not become slower with each step. LevelDB reads removed records until it has compacted them,
// so the store in this test counts them, too.
#include <algorithm>
#include <map>
#include <optional>

#include "tests/unit/master/namespace/machine_fixture.h"

namespace cairn {
namespace {

class CountingStore final : public KvStore {
 public:
  using Records = std::map<std::string, std::optional<std::string>, std::less<>>;  // no value: removed

  explicit CountingStore(uint64_t& steps) : steps_(steps) {}
  Result<std::string> get(std::string_view key) const override {
    auto found = records_.find(key);
    if (found == records_.end() || !found->second) return ErrorCode::kNotFound;
    return *found->second;
  }
  Result<std::string> get_cached(std::string_view key) const override { return get(key); }
  std::unique_ptr<KvIterator> iterate() const override { return std::make_unique<Iterator>(records_, steps_); }
  Result<void> write(const WriteBatch& batch, bool) override {
    for (const WriteBatch::Change& change : batch.changes()) {
      std::optional<std::string>& value = records_[std::string(change.key)];
      value.reset();
      if (change.value) value = std::string(*change.value);
    }
    return {};
  }
  Result<void> checkpoint(const std::string&, const std::function<void()>&) override {
    return ErrorCode::kNotSupported;
  }
  uint64_t disk_bytes() const override { return 0; }

 private:
  class Iterator final : public KvIterator {
   public:
    Iterator(const Records& records, uint64_t& steps) : records_(records), at_(records.end()), steps_(steps) {}
    void seek(std::string_view key) override {
      at_ = records_.lower_bound(key);
      skip_removed();
    }
    bool valid() const override { return at_ != records_.end(); }
    void next() override {
      ++at_;
      ++steps_;
      skip_removed();
    }
    std::string_view key() const override { return at_->first; }
    std::string_view value() const override { return *at_->second; }
    Result<void> status() const override { return {}; }

   private:
    void skip_removed() {
      for (; at_ != records_.end() && !at_->second; ++at_)
        ++steps_;
    }
    const Records& records_;
    Records::const_iterator at_;
    uint64_t& steps_;
  };

  Records records_;
  uint64_t& steps_;
};

class Steps : public ::testing::Test {
 protected:
  void SetUp() override {
    leader_.make_cluster();
    leader_.add_servers({1, 2, 3});
    session_ = leader_.open_session();
  }
  // Grants chunks on servers 1 and 2 that belong to no file.
  void grant(uint32_t count) {
    const std::vector<std::vector<ServerId>> placements(kAtOnce, {ServerId{1}, ServerId{2}});
    for (uint32_t i = 0; i < count; i += kAtOnce)
      ASSERT_TRUE(leader_.ask<MutationReply>(leader_.mutation(session_, GrantChunksOp{.placements = placements})));
  }
  template <class F>
  uint64_t steps_of(F what) {
    const uint64_t before = steps_;
    what();
    return steps_ - before;
  }

  static constexpr uint32_t kAtOnce = 64;
  static constexpr uint32_t kMany = 320 * kAtOnce;

  uint64_t steps_ = 0;
  Leader leader_{std::make_unique<CountingStore>(steps_)};
  SessionId session_;
};

TEST_F(Steps, ForgettingAServerCostsAsManyAsItHadChunks) {
  grant(kMany);
  ASSERT_TRUE(leader_.tell(DropServer{ServerId{1}}));
  EXPECT_LT(steps_of([&] { leader_.finish_work(); }), 4 * kMany);
  EXPECT_TRUE(leader_.machine().chunks_on(ServerId{1}, ChunkId{}, 10)->empty());
}

TEST_F(Steps, DueGarbageBeginsWhereTheLastBatchEnded) {
  grant(kMany);
  ASSERT_TRUE(leader_.tell(EndSession{session_}));
  leader_.finish_work();
  leader_.tick(kGraceMs);
  GarbagePlace place;
  size_t removed = 0;
  const uint64_t steps = steps_of([&] {
    for (GarbagePage page; !page.end;) {
      page = *leader_.machine().due_garbage(ServerId{1}, leader_.log_time_ms(), 512, place);
      RemoveGarbage remove{.server = ServerId{1}, .chunks = {}};
      for (const GarbageEntry& entry : page.chunks)
        remove.chunks.push_back(entry.chunk);
      ASSERT_TRUE(leader_.tell(remove));
      removed += page.chunks.size();
      place = page.next;
    }
  });
  EXPECT_EQ(removed, kMany);
  EXPECT_LT(steps, 2 * kMany);
}

TEST_F(Steps, WorkIsFoundWithoutALookAtWhatIsDone) {
  for (int i = 0; i < 3000; ++i) {
    ASSERT_TRUE(leader_.tell(EndSession{leader_.open_session()}));
    if (i % 100 == 99) leader_.finish_work();
  }
  ASSERT_TRUE(leader_.tell(EndSession{leader_.open_session()}));
  EXPECT_LT(steps_of([&] { leader_.tick(0); }), 100u);
  EXPECT_FALSE(leader_.machine().work_pending());
}

}  // namespace
}  // namespace cairn
