// A session computes the results of its journal itself (common/namespace). The masters must get the same results.
#include "common/base/random.h"
#include "common/namespace/attribute_changes.h"
#include "tests/unit/master/namespace/machine_fixture.h"

namespace cairn {
namespace {

class LocalChanges : public MachineTest, public ::testing::WithParamInterface<uint64_t> {
 protected:
  void SetUp() override {
    MachineTest::SetUp();
    random_ = make_seeded_random(GetParam());
    known_[kRootInode] = attributes(kRootInode);
    now_ = known_[kRootInode].ctime;
  }

  // Sends the journal to the masters, and compares the results.
  void tell() {
    Result<MutationReply> reply = mutate(std::exchange(journal_, {}));
    ASSERT_TRUE(reply);
    for (const MutationReply::Refusal& refusal : reply->refusals)
      ADD_FAILURE() << "entry " << refusal.entry << ": " << refusal.context;
    for (const Attributes& told : reply->touched)
      EXPECT_EQ(told, known_[told.inode]) << to_string(told.inode);
    std::set<InodeId> told;
    for (const Attributes& a : reply->touched)
      told.insert(a.inode);
    for (InodeId inode : changed_)
      EXPECT_EQ(told.contains(inode), known_.contains(inode)) << to_string(inode);
    changed_.clear();
    if (numbers_.left() < 100) {
      const MutationReply given = mutate(GrantInodesOp{1000}).value();
      numbers_.add(given.first_inode, given.inode_count);
    }
  }

  void one_step() {
    // The clock may also stand still or be set back.
    now_ += static_cast<FileTime>(random_->below(3)) - (random_->chance(1, 50) ? 5 : 0);
    switch (random_->below(8)) {
      case 0:
      case 1:
      case 2:
        return make();
      case 3:
        return link();
      case 4:
        return remove();
      case 5:
      case 6:
        return rename();
      case 7:
        return set();
    }
  }

  size_t size() const { return known_.size(); }

 private:
  using Names = std::map<std::string, InodeId>;

  InodeId any(bool directory) {
    std::vector<InodeId> all;
    for (const auto& [inode, a] : known_) {
      if ((a.type == FileType::kDirectory) == directory) all.push_back(inode);
    }
    return all.empty() ? InodeId{} : all[random_->below(all.size())];
  }
  std::string any_name() { return std::to_string(random_->below(6)); }
  InodeId at(InodeId directory, const std::string& name) {
    auto found = names_[directory].find(name);
    return found == names_[directory].end() ? InodeId{} : found->second;
  }
  Attributes& of(InodeId inode) {
    changed_.insert(inode);
    return known_.at(inode);
  }
  bool is_directory(InodeId inode) { return inode && known_.at(inode).type == FileType::kDirectory; }
  bool is_within(InodeId inode, InodeId ancestor) {
    for (; inode != ancestor; inode = parents_[inode]) {
      if (inode == kRootInode) return false;
    }
    return true;
  }
  void add(MetaOp op) { journal_.entries.push_back({.at = now_, .op = std::move(op)}); }
  void forget_if_gone(InodeId inode) {
    if (known_.at(inode).nlink == 0) known_.erase(inode);
  }

  void make() {
    const InodeId parent = any(true);
    const std::string name = any_name();
    if (at(parent, name) || numbers_.left() == 0) return;
    static constexpr FileType kTypes[] = {FileType::kRegular, FileType::kDirectory, FileType::kDirectory,
                                          FileType::kSymlink, FileType::kFifo,      FileType::kCharDevice};
    CreateOp create{.parent = parent,
                    .name = name,
                    .type = kTypes[random_->below(std::size(kTypes))],
                    .mode = static_cast<uint32_t>(random_->below(010000)),
                    .uid = 5,
                    .gid = static_cast<uint32_t>(random_->below(3)),
                    .rdev = 77,
                    .inode = numbers_.next()};
    if (create.type == FileType::kSymlink) create.symlink_target = "some/where";
    numbers_.use(create.inode);
    Attributes& directory = of(parent);
    known_[create.inode] = created(create, create.inode, directory, now_);
    changed_.insert(create.inode);
    add_name(directory, create.type, now_);
    names_[parent][name] = create.inode;
    parents_[create.inode] = parent;
    add(std::move(create));
  }
  void link() {
    const InodeId inode = any(false), parent = any(true);
    const std::string name = any_name();
    if (!inode || at(parent, name)) return;
    add_link(of(inode), now_);
    add_name(of(parent), of(inode).type, now_);
    names_[parent][name] = inode;
    add(LinkOp{inode, parent, name});
  }
  void remove() {
    const InodeId parent = any(true);
    const std::string name = any_name();
    const InodeId inode = at(parent, name);
    if (!inode || (is_directory(inode) && known_.at(inode).size > 0)) return;
    remove_name(of(parent), of(inode).type, now_);
    names_[parent].erase(name);
    if (is_directory(inode)) {
      remove_directory(of(inode), now_);
      add(RmdirOp{parent, name});
    } else {
      remove_link(of(inode), now_);
      add(UnlinkOp{parent, name, {}});
    }
    forget_if_gone(inode);
  }
  void rename() {
    RenameOp op{.parent = any(true),
                .name = any_name(),
                .new_parent = any(true),
                .new_name = any_name(),
                .exchange = random_->chance(1, 4),
                .keeps_place = random_->chance(3, 4)};
    if (random_->chance(1, 2)) op.new_parent = op.parent;
    const InodeId moved = at(op.parent, op.name), there = at(op.new_parent, op.new_name);
    if (!moved || moved == there || (op.exchange && !there)) return;
    if (is_directory(moved) && is_within(op.new_parent, moved)) return;
    if (is_directory(there) && is_within(op.parent, there)) return;
    if (there && !op.exchange) {
      if (is_directory(moved) != is_directory(there) || (is_directory(there) && known_.at(there).size > 0)) return;
    }
    apply_rename(
        op,
        {.from = of(op.parent), .to = of(op.new_parent), .moved = of(moved), .replaced = there ? &of(there) : nullptr},
        now_);
    names_[op.parent].erase(op.name);
    if (op.exchange) names_[op.parent][op.name] = there;
    names_[op.new_parent][op.new_name] = moved;
    parents_[moved] = op.new_parent;
    if (op.exchange) parents_[there] = op.parent;
    if (there) forget_if_gone(there);
    add(std::move(op));
  }
  void set() {
    const InodeId inode = any(random_->chance(1, 3));
    if (!inode) return;
    if (random_->chance(1, 4)) {
      Attributes& a = of(inode);
      a.no_xattrs = false;
      touch(a, now_);
      return add(SetXattrOp{.inode = inode, .name = "user.x", .value = "1"});
    }
    SetAttributesOp op{.inode = inode,
                       .atime_now = random_->chance(1, 4),
                       .mtime_now = random_->chance(1, 4),
                       .clear_set_id = random_->chance(1, 4),
                       .clear_set_gid = random_->chance(1, 4)};
    if (random_->chance(1, 2)) op.mode = static_cast<uint32_t>(random_->below(010000));
    if (random_->chance(1, 3)) op.uid = 9;
    if (random_->chance(1, 3)) op.gid = 2;
    if (random_->chance(1, 3)) op.mtime = -7;
    if (random_->chance(1, 3)) op.atime = 8;
    if (!changes_nothing(op)) set_attributes(of(inode), op, now_);
    add(std::move(op));
  }

  std::unique_ptr<Random> random_;
  FileTime now_ = 0;
  InodeNumbers numbers_;
  JournalOp journal_;
  std::map<InodeId, Attributes> known_;
  std::map<InodeId, Names> names_;
  std::map<InodeId, InodeId> parents_;
  std::set<InodeId> changed_;  // since the last tell()
};

TEST_P(LocalChanges, AreWhatTheMastersSay) {
  size_t most = 0;
  for (int step = 0; step < 5'000 && !HasFailure(); ++step) {
    one_step();
    if (step % 37 == 0) tell();
    most = std::max(most, size());
  }
  EXPECT_GT(most, 50u);
}

INSTANTIATE_TEST_SUITE_P(Seeds, LocalChanges, ::testing::Values(1, 2, 3));

}  // namespace
}  // namespace cairn
