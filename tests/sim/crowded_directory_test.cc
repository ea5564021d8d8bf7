// Mounts that create files in the same directory get its exclusive lease alternately: most files need no request to the
// masters, and every mount sees all files.
#include <gtest/gtest.h>

#include "common/runtime/sync.h"
#include "tests/sim/late_followers.h"
#include "tests/sim/sim_files.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;

struct Maker {
  size_t files = 0;
  size_t before = 0;
  bool stop = false;
  Result<void> failed;
};

// With `rename`, like `mv`: creates a temporary file and renames it.
Task<Result<void>> make_file(FS* fs, InodeId directory, std::string name, bool rename) {
  std::string first = rename ? name + ".tmp" : name;
  Result<Entry> entry = co_await fs->lookup(directory, first);
  if (entry && entry->attributes.inode) co_return Error(ErrorCode::kExists, first);
  if (entry) entry = co_await fs->create(directory, first, 0644, {});
  if (!entry) co_return entry.error();
  Result<FS::HandleId> handle = fs->opened_by_create(entry->attributes.inode, {.write = true});
  if (!handle) co_return handle.error();
  co_await fs->release(*handle);
  if (!rename) co_return Result<void>();
  Result<Entry> there = co_await fs->lookup(directory, name);
  if (there && there->attributes.inode) co_return Error(ErrorCode::kExists, name);
  Result<void> renamed = co_await fs->rename(directory, first, directory, name, {});
  co_return renamed;
}

Task<void> keep_making_files(SimNode& node, FS* fs, InodeId directory, std::string tag, bool rename,
                             std::shared_ptr<Maker> maker) {
  Condition never(node.executor());
  while (!maker->stop && maker->failed) {
    (void)co_await never.wait_until(node.clock(), node.clock().now() + 100us);  // CPU time of the program itself
    maker->failed = co_await make_file(fs, directory, tag + std::to_string(maker->files), rename);
    if (maker->failed) ++maker->files;
  }
}

Task<size_t> count_names(FS& fs, InodeId directory) {
  size_t count = 0;
  uint64_t cookie = 0;
  for (bool end = false; !end;) {
    Result<FS::Listing> page = co_await fs.read_directory(directory, cookie, 1000, false);
    if (!page) co_return 0;
    end = page->end || page->entries.empty();
    count += page->entries.size();
    if (!page->entries.empty()) cookie = page->entries.back().cookie;
  }
  co_return count;
}

struct Crowd {
  bool renames = false;
  bool has_late_followers = false;
};

class CrowdedDirectory : public testing::TestWithParam<Crowd> {
 protected:
  static SimClusterOptions options() {
    SimClusterOptions options{.mounts = 3};
    options.client.names_local = true;
    return options;
  }
  double asked() {
    double sum = 0;
    for (size_t mount = 0; mount < 2; ++mount)
      sum += cluster_.mount_node(mount).metrics().counter("cairn_client_master_requests_total", "").value();
    return sum;
  }
  SimCluster cluster_{5, options()};
};

TEST_P(CrowdedDirectory, BelongsToOneAfterTheOther) {
  ASSERT_TRUE(cluster_.start());
  if (GetParam().has_late_followers) make_followers_late(cluster_);
  cluster_.simulator().run_for(1s);
  auto made = cluster_.run<Result<Entry>>(0, [](FS& fs) { return fs.make_directory(kRootInode, "d", 0755, {}); });
  ASSERT_TRUE(made && *made);
  InodeId directory = (*made)->attributes.inode;
  std::vector<std::shared_ptr<Maker>> makers;
  for (size_t mount = 0; mount < 2; ++mount) {
    makers.push_back(std::make_shared<Maker>());
    cluster_.mount_node(mount).spawn(keep_making_files(cluster_.mount_node(mount), cluster_.file_system(mount),
                                                       directory, std::string(1, static_cast<char>('a' + mount)),
                                                       GetParam().renames, makers.back()));
  }
  cluster_.simulator().run_for(2500ms);
  size_t before = 0;
  for (const std::shared_ptr<Maker>& maker : makers)
    before += maker->before = maker->files;
  double asked_before = asked();
  cluster_.simulator().run_for(1s);
  size_t files = makers[0]->files + makers[1]->files;
  EXPECT_LT(asked() - asked_before, static_cast<double>(files - before) / 2);
  for (const std::shared_ptr<Maker>& maker : makers) {
    EXPECT_GT(maker->files - maker->before, (files - before) / 4);
    maker->stop = true;
  }
  cluster_.simulator().run_for(200ms);
  files = 0;
  for (const std::shared_ptr<Maker>& maker : makers) {
    EXPECT_TRUE(maker->failed) << maker->failed.error().message();
    files += maker->files;
  }
  for (size_t mount = 0; mount < 3; ++mount)
    EXPECT_EQ(cluster_.run<size_t>(mount, [directory](FS& fs) { return count_names(fs, directory); }), files)
        << "on mount " << mount;
}

INSTANTIATE_TEST_SUITE_P(All, CrowdedDirectory,
                         testing::Values(Crowd{}, Crowd{.renames = true},
                                         Crowd{.renames = true, .has_late_followers = true}));

}  // namespace
}  // namespace cairn
