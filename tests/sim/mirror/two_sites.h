// TwoSites: the fixture for tests of a mirror. Site a is the source, and site b the mirror.
#pragma once

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <string>
#include <utility>

#include "fs/mirror/service/stored_streams.h"
#include "tests/sim/mirror/sim_site.h"
#include "tests/sim/tree_model.h"
#include "tests/support/random_text.h"
#include "tests/support/string_pipe.h"

namespace cairn::mirror {

inline Task<Result<InodeId>> write_at(FileSystem& fs, InodeId directory, std::string name, uint64_t offset,
                                      std::string data) {
  Result<Entry> file = co_await fs.lookup(directory, name);
  if (file && !file->attributes.inode) file = co_await fs.make_node(directory, name, FileType::kRegular, 0644, 0, {});
  if (!file) co_return file.error();
  const Result<FileSystem::Opened> opened = co_await fs.open(file->attributes.inode, {.write = true});
  if (!opened) co_return opened.error();
  Result<void> done;
  for (size_t at = 0; done && at < data.size(); at += kMiB)
    done = co_await fs.write(opened->handle, offset + at, Buffer::copy_of(data.substr(at, kMiB)));
  if (done) done = co_await fs.fsync(opened->handle, false);
  co_await fs.release(opened->handle);
  if (!done) co_return done.error();
  co_return file->attributes.inode;
}

template <class T>
std::string message_of(const Result<T>& result) {
  return result ? "" : result.error().message();
}

inline Task<void> nothing_to_wait_for() {
  co_return;
}

class TwoSites : public testing::Test {
 protected:
  void SetUp() override {
    ASSERT_EQ(message_of(a_.start()), "");
    ASSERT_EQ(message_of(b_.start()), "");
  }

  template <class T>
  static T must(Result<T> result) {
    EXPECT_EQ(message_of(result), "");
    if constexpr (!std::is_void_v<T>) return result ? std::move(*result) : T();
  }
  static InodeId write(SimSite& site, const std::string& name, std::string data, uint64_t offset = 0) {
    return must(site.observe(write_at(site.observer(), site.top(), name, offset, std::move(data))));
  }
  static Result<void> change(SimSite& site, MetaOp op, InodeId directory = {}) {
    return site.observe(outcome_of(change_trees(site.observer(), directory ? directory : site.top(), std::move(op))));
  }
  static Result<void> as_receiver(SimSite& site, SimSite::Command command) {
    return site.wait_for(site.begin_command(Site::Role::kReceiver, std::move(command)));
  }
  static Result<void> promote_site(SimSite& site, bool force) {
    return as_receiver(site, [force](Site& opened) { return outcome_of(promote(opened, force, 60s, [] {})); });
  }
  static Result<void> demote_site(SimSite& site) {
    return as_receiver(site, [](Site& opened) { return outcome_of(demote(opened, "")); });
  }
  static Result<void> revert_site(SimSite& site, const std::string& name) {
    return as_receiver(site, [name](Site& opened) { return outcome_of(revert(opened, name)); });
  }
  static MirrorRecord record_of(SimSite& site) { return must(site.info()).mirror.value_or(MirrorRecord()); }

  // ---- `pull`; without `once`, it goes on
  SimSite::Outcome begin_pull(SimSite& mirror, SimSite& source, PullOptions options) {
    options.received = [this](const std::string& /*snapshot*/, uint64_t bytes) {
      round_bytes_.push_back(bytes);
      return nothing_to_wait_for();
    };
    options.failed = [this](const std::string& reason) { last_failure_ = reason; };
    return mirror.begin_pull(source, std::move(options));
  }
  Result<void> pull_once() { return b_.wait_for(begin_pull(b_, a_, {.once = true})); }
  // The service confirms the final state.
  Result<void> promote_beside_pull() {
    begin_pull(b_, a_, {});
    return promote_site(b_, false);
  }
  bool run_until(const std::function<bool()>& condition) { return simulator_.run_until(condition, SimSite::kWaitMax); }

  // ---- stored streams
  static std::string send(SimSite& site, const std::string& snapshot, const std::string& since = "") {
    StringPipe pipe;
    const auto command = [&](Site& opened) { return outcome_of(send_snapshot(opened, pipe, snapshot, since)); };
    must(site.wait_for(site.begin_command(Site::Role::kReader, command)));
    return pipe.bytes();
  }
  static Result<void> receive(SimSite& site, std::string stream) {
    StringPipe pipe(std::move(stream));
    return as_receiver(site,
                       [&pipe](Site& opened) { return receive_streams(opened, pipe, [](const std::string&) {}); });
  }

  // Empty: the directories are equal.
  static std::string difference(SimSite& one, SimSite& other) {
    const auto first = must(one.picture(one.top()));
    return first_difference(first, must(other.picture(other.top())));
  }

  Simulator simulator_{1};
  std::vector<uint64_t> round_bytes_;
  std::string last_failure_;
  SimSite a_{simulator_, "a", {}};
  SimSite b_{simulator_, "b", {}};
};

}  // namespace cairn::mirror
