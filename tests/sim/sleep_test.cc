// The first call after a machine was suspended for longer than the session timeout.
#include <gtest/gtest.h>

#include "tests/sim/sim_files.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;

template <class T>
Result<void> outcome(const Result<T>& result) {
  return result ? Result<void>() : Result<void>(result.error());
}

struct Files {
  InodeId directory;  // d, empty
  OpenFile open;      // f, with data on disk
  InodeId closed;     // g, with data on disk
};

Task<Result<Files>> make_files(FS& fs) {
  Files files;
  Result<Entry> directory = co_await fs.make_directory(kRootInode, "d", 0755, {});
  if (!directory) co_return directory.error();
  files.directory = directory->attributes.inode;
  for (const char* name : {"f", "g"}) {
    Result<OpenFile> file = co_await make_open_file(fs, name);
    if (!file) co_return file.error();
    Result<void> written = co_await fs.write(file->handle, 0, Buffer::allocate(4));
    if (written) written = co_await fs.fsync(file->handle, false);
    if (!written) co_return written.error();
    if (*name == 'f') files.open = *file;
    if (*name == 'g') files.closed = file->inode;
    if (*name == 'g') co_await fs.release(file->handle);
  }
  Result<void> tagged = co_await fs.set_xattr(files.closed, "user.tag", "value", false, false);
  if (!tagged) co_return tagged.error();
  co_return files;
}

Task<Result<void>> create_and_write(FS& fs) {
  Result<OpenFile> file = co_await make_open_file(fs, "new");
  if (!file) co_return file.error();
  Result<void> written = co_await fs.write(file->handle, 0, Buffer::allocate(4));
  if (written) written = co_await fs.fsync(file->handle, false);
  co_return written;
}

Task<Result<void>> write_opened_file(FS& fs, InodeId inode) {
  Result<FS::Opened> opened = co_await fs.open(inode, {.write = true, .truncate = true});
  if (!opened) co_return opened.error();
  Result<void> written = co_await fs.write(opened->handle, 0, Buffer::allocate(4));
  if (written) written = co_await fs.fsync(opened->handle, false);
  co_return written;
}

Task<Result<void>> write_open_file(FS& fs, FS::HandleId handle) {
  Result<void> written = co_await fs.write(handle, 4, Buffer::allocate(4));
  if (written) written = co_await fs.fsync(handle, false);
  co_return written;
}

template <class T>
Task<Result<void>> outcome_of(Task<Result<T>> call) {
  Result<T> result = co_await std::move(call);
  co_return outcome(result);
}

struct Call {
  const char* name;
  Task<Result<void>> (*make)(FS& fs, const Files& files);
};

const Call kCalls[] = {
    {"mkdir", [](FS& fs, const Files&) { return outcome_of(fs.make_directory(kRootInode, "e", 0755, {})); }},
    {"create", [](FS& fs, const Files&) { return create_and_write(fs); }},
    {"unlink", [](FS& fs, const Files&) { return fs.unlink(kRootInode, "g"); }},
    {"rmdir", [](FS& fs, const Files&) { return fs.remove_directory(kRootInode, "d"); }},
    {"rename", [](FS& fs, const Files&) { return fs.rename(kRootInode, "f", kRootInode, "g", 0); }},
    {"link", [](FS& fs, const Files& files) { return outcome_of(fs.link(files.closed, kRootInode, "h")); }},
    {"chmod", [](FS& fs, const Files& files) { return outcome_of(fs.set_attributes(files.closed, {.mode = 0600})); }},
    {"truncate", [](FS& fs, const Files& files) { return outcome_of(fs.set_attributes(files.closed, {.size = 1})); }},
    {"ftruncate",
     [](FS& fs, const Files& files) { return outcome_of(fs.set_attributes(files.open.inode, {.size = 1})); }},
    {"setxattr",
     [](FS& fs, const Files& files) { return fs.set_xattr(files.closed, "user.tag", "other", false, false); }},
    {"getxattr", [](FS& fs, const Files& files) { return outcome_of(fs.get_xattr(files.closed, "user.tag")); }},
    {"lookup", [](FS& fs, const Files&) { return outcome_of(fs.lookup(kRootInode, "g")); }},
    {"stat", [](FS& fs, const Files& files) { return outcome_of(fs.get_attributes(files.closed)); }},
    {"readdir", [](FS& fs, const Files&) { return outcome_of(fs.read_directory(kRootInode, 0, 10, true)); }},
    {"statfs", [](FS& fs, const Files&) { return outcome_of(fs.stat_fs(kRootInode)); }},
    {"open and read", [](FS& fs, const Files& files) { return outcome_of(read_range(fs, files.closed, 0, 4)); }},
    {"open and write", [](FS& fs, const Files& files) { return write_opened_file(fs, files.closed); }},
    {"read", [](FS& fs, const Files& files) { return outcome_of(fs.read(files.open.handle, 0, 4)); }},
    {"write", [](FS& fs, const Files& files) { return write_open_file(fs, files.open.handle); }},
    {"fsync", [](FS& fs, const Files& files) { return fs.fsync(files.open.handle, false); }},
};

struct Sleep {
  bool names_local;  // the mount changes names locally
  bool cut;          // the connections have ended in the meantime, and the client has not noticed
};

class FirstCallAfterASleep : public testing::TestWithParam<Sleep> {};

TEST_P(FirstCallAfterASleep, Succeeds) {
  for (const Call& call : kCalls) {
    SimClusterOptions options;
    options.client.names_local = GetParam().names_local;
    SimCluster cluster(5, options);
    ASSERT_TRUE(cluster.start());
    cluster.simulator().run_for(1s);
    auto files = cluster.run<Result<Files>>(0, [](FS& fs) { return make_files(fs); });
    ASSERT_TRUE(files && *files);
    cluster.simulator().run_for(2s);
    SimNode& machine = cluster.mount_node(0);
    machine.pause();
    if (GetParam().cut) cluster.simulator().block(machine, cluster.master());
    cluster.simulator().run_for(30s);
    cluster.simulator().unblock_all();
    machine.resume();
    auto done = cluster.run<Result<void>>(0, [&](FS& fs) { return call.make(fs, **files); });
    ASSERT_TRUE(done) << call.name << " did not end";
    EXPECT_TRUE(*done) << call.name << ": " << done->error().message();
  }
}

INSTANTIATE_TEST_SUITE_P(All, FirstCallAfterASleep,
                         testing::Values(Sleep{false, false}, Sleep{false, true}, Sleep{true, false},
                                         Sleep{true, true}));

}  // namespace
}  // namespace cairn
