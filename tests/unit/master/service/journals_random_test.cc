// Random changes of several sessions in one tree. The sessions follow docs/decisions/009-journals.md. All sessions must
// see each change immediately, whichever of them has exclusive leases, also when the master restarts or a session dies.
#include <gtest/gtest.h>
#include <map>
#include <set>

#include "common/namespace/inode_numbers.h"
#include "tests/support/repetitions.h"
#include "tests/unit/master/service/recalls.h"

namespace cairn {
namespace {

struct Entry {
  InodeId inode;
  bool is_directory = false;
  bool operator==(const Entry&) const = default;
};
using Names = std::map<std::string, Entry>;

// A session that records in its journal what it does under exclusive leases.
struct JournalKeeper {
  JournalKeeper(SimMaster& master, const std::string& name) : client(master, name) {}
  bool has(std::initializer_list<InodeId> inodes) const {
    return std::ranges::all_of(inodes, [this](InodeId inode) { return exclusive_inodes.contains(inode); });
  }

  SimClient client;
  InodeId place;  // the directory that it works in
  std::set<InodeId> exclusive_inodes;
  InodeNumbers numbers;
  JournalOp journal;
  std::set<InodeId> changed;  // directories changed since the last tell()
  TimePoint renewed{};
};

class SharedTree : public ::testing::TestWithParam<uint64_t> {
 protected:
  void SetUp() override {
    for (int i = 0; i < 3; ++i)
      join();
    tree_[kRootInode] = {};
    told_ = tree_;
  }

  void one_step() {
    JournalKeeper& who = *sessions_[random().below(sessions_.size())];
    // Sessions usually stay in one directory, and look at others now and then.
    if (!tree_.contains(who.place) || random().chance(1, 60)) who.place = any_directory();
    const InodeId directory = random().chance(1, 40) ? any_directory() : who.place;
    reach(who, directory);
    switch (random().below(13)) {
      case 0:
      case 1:
      case 2:
        return create(who, directory);
      case 3:
      case 4:
        return remove(who, directory);
      case 5:
      case 6:
        return rename(who, directory);
      case 7:
      case 8:
        return look(who, directory);
      case 9:
        return list(who, directory);
      case 10:
        return lower(who);
      case 11:
        if (random().chance(1, 10)) return fail_over();
        if (random().chance(1, 15)) return die();
        return;
      case 12:
        return pass(seconds(random().below(7)));
    }
  }
  void compare_all() {
    for (const auto& session : sessions_)
      tell(*session);
    ASSERT_EQ(told_, tree_);
    for (const auto& [directory, names] : tree_)
      list(*sessions_.front(), directory);
  }
  size_t told() const { return entries_told_; }

 private:
  Random& random() { return master_.simulator().random(); }
  InodeId any_directory() {
    auto it = tree_.begin();
    std::advance(it, static_cast<long>(random().below(tree_.size())));
    return it->first;
  }
  std::string any_name() { return std::to_string(random().below(5)); }
  std::optional<Entry> at(InodeId directory, const std::string& name) {
    auto found = tree_.at(directory).find(name);
    return found == tree_.at(directory).end() ? std::nullopt : std::optional(found->second);
  }
  bool is_empty(const Entry& entry) { return !entry.is_directory || tree_.at(entry.inode).empty(); }

  // ------------------------------------------------------------ the protocol
  void join() {
    sessions_.push_back(std::make_unique<JournalKeeper>(master_, "mount" + std::to_string(++joined_)));
    sessions_.back()->renewed = master_.simulator().now();
    get_numbers(*sessions_.back());
  }
  void get_numbers(JournalKeeper& who) {
    if (who.numbers.left() >= 10) return;
    const Result<MutationReply> given = ask(who, MutateRequest{.op = GrantInodesOp{50}});
    ASSERT_TRUE(given);
    who.numbers.add(given->first_inode, given->inode_count);
  }
  void tell(JournalKeeper& who) {
    if (who.journal.entries.empty()) return;
    entries_told_ += who.journal.entries.size();
    const Result<MutationReply> reply = who.client.mutate(std::exchange(who.journal, {}));
    ASSERT_TRUE(reply) << reply.error().message();
    for (const MutationReply::Refusal& refusal : reply->refusals)
      ADD_FAILURE() << "entry " << refusal.entry << " " << refusal.context;
    for (InodeId directory : std::exchange(who.changed, {})) {
      if (tree_.contains(directory)) {
        told_[directory] = tree_[directory];
      } else {
        told_.erase(directory);
      }
    }
  }
  void serve(JournalKeeper& who) {
    if (master_.simulator().now() - who.renewed > milliseconds(800)) {
      who.renewed = master_.simulator().now();
      ASSERT_TRUE(who.client.ask(RenewSessionRequest{.known_term = who.client.term()}));
    }
    for (const Recall& recall : who.client.recalls()) {
      const bool exclusive = recall.kind == RecallKind::kReader || recall.kind == RecallKind::kExclusive;
      if (exclusive) {
        tell(who);
        who.exclusive_inodes.erase(recall.inode);
      }
      who.client.answer(recall.sequence, !exclusive && recall.inode != who.place);
    }
  }
  // Sends a request. Meanwhile, all sessions answer their recalls.
  template <class Request>
  SimClient::Reply<Request> ask(JournalKeeper& who, Request request) {
    tell(who);
    auto answer = who.client.begin(std::move(request));
    for (int i = 0; i < 20'000 && !master_.done(answer, milliseconds(2)); ++i) {
      for (const auto& session : sessions_)
        serve(*session);
    }
    if (!answer->has_value()) return Error(ErrorCode::kTimeout, "the lease is not returned");
    return std::move(**answer);
  }
  void heard(JournalKeeper& who, InodeId inode, const Lease& lease) {
    if (lease.exclusive) who.exclusive_inodes.insert(inode);
  }

  // A session must look up a directory's name before it can use the directory.
  void reach(JournalKeeper& who, InodeId directory) {
    if (told_.contains(directory) || who.has({directory})) return;
    for (const auto& [parent, names] : tree_) {
      for (const auto& [name, entry] : names) {
        if (entry.inode != directory) continue;
        reach(who, parent);
        const Result<EntryReply> reply = ask(who, LookupRequest{.parent = parent, .name = name});
        ASSERT_TRUE(reply);
        EXPECT_EQ(reply->attributes.inode, directory);
        return;
      }
    }
  }
  void pass(Duration time) {
    for (TimePoint until = master_.simulator().now() + time; master_.simulator().now() < until;) {
      master_.simulator().run_for(milliseconds(500));
      for (const auto& session : sessions_)
        serve(*session);
    }
  }

  // ------------------------------------------------------------ operations
  // Puts the change into the journal if `by_itself` is true, and otherwise asks the master.
  void change(JournalKeeper& who, bool by_itself, MetaOp op, std::set<InodeId> directories) {
    if (by_itself) {
      who.journal.entries.push_back({.at = master_.simulator().now().time_since_epoch().count(), .op = std::move(op)});
      who.changed.merge(directories);
      return;
    }
    const Result<MutationReply> reply = ask(who, MutateRequest{.op = std::move(op)});
    ASSERT_TRUE(reply) << reply.error().message();
    if (reply->new_parent.inode == reply->parent.inode || !reply->new_parent.inode)
      heard(who, reply->parent.inode, reply->parent_lease);
    for (InodeId directory : directories) {
      if (tree_.contains(directory)) {
        told_[directory] = tree_[directory];
      } else {
        told_.erase(directory);
      }
    }
  }

  void create(JournalKeeper& who, InodeId parent) {
    const std::string name = any_name();
    const bool folder = random().chance(1, 3);
    CreateOp op{.parent = parent, .name = name, .type = folder ? FileType::kDirectory : FileType::kRegular};
    if (at(parent, name)) {
      const Result<MutationReply> reply = ask(who, MutateRequest{.op = std::move(op)});
      EXPECT_TRUE(reply.failed_with(ErrorCode::kExists));
      return;
    }
    get_numbers(who);
    if (who.has({parent})) {
      op.inode = who.numbers.next();
      who.numbers.use(op.inode);
      who.exclusive_inodes.insert(op.inode);
      tree_[parent][name] = {op.inode, folder};
      if (folder) tree_[op.inode] = {};
      change(who, true, op, {parent, op.inode});
      return;
    }
    const Result<MutationReply> reply = ask(who, MutateRequest{.op = std::move(op)});
    ASSERT_TRUE(reply) << reply.error().message();
    const InodeId made = reply->attributes.inode;
    heard(who, made, reply->lease);
    heard(who, parent, reply->parent_lease);
    tree_[parent][name] = told_[parent][name] = {made, folder};
    if (folder) tree_[made] = told_[made] = {};
  }
  void remove(JournalKeeper& who, InodeId parent) {
    const std::string name = any_name();
    const std::optional<Entry> entry = at(parent, name);
    if (!entry) {
      const Result<MutationReply> reply = ask(who, MutateRequest{.op = UnlinkOp{parent, name, {}}});
      EXPECT_TRUE(reply.failed_with(ErrorCode::kNotFound));
      return;
    }
    if (!is_empty(*entry)) {
      const Result<MutationReply> reply = ask(who, MutateRequest{.op = RmdirOp{parent, name}});
      EXPECT_TRUE(reply.failed_with(ErrorCode::kNotEmpty));
      return;
    }
    const MetaOp op = entry->is_directory ? MetaOp(RmdirOp{parent, name}) : MetaOp(UnlinkOp{parent, name, {}});
    tree_[parent].erase(name);
    tree_.erase(entry->inode);
    change(who, who.has({parent, entry->inode}), op, {parent, entry->inode});
  }
  void rename(JournalKeeper& who, InodeId from) {
    const InodeId to = random().chance(1, 2) ? from : any_directory();
    reach(who, to);
    const std::string name = any_name(), new_name = any_name();
    const std::optional<Entry> moved = at(from, name), replaced = at(to, new_name);
    if (!moved || moved == replaced || (moved->is_directory && from != to)) return;
    if (replaced && (replaced->is_directory != moved->is_directory || !is_empty(*replaced))) return;
    const bool by_itself = who.has({from, to, moved->inode}) && (!replaced || who.has({replaced->inode}));
    tree_[from].erase(name);
    tree_[to][new_name] = *moved;
    std::set<InodeId> directories{from, to};
    if (replaced && replaced->is_directory) {
      tree_.erase(replaced->inode);
      directories.insert(replaced->inode);
    }
    change(who, by_itself, RenameOp{.parent = from, .name = name, .new_parent = to, .new_name = new_name}, directories);
  }
  void look(JournalKeeper& who, InodeId directory) {
    const std::string name = any_name();
    const Result<EntryReply> reply = ask(who, LookupRequest{.parent = directory, .name = name});
    ASSERT_TRUE(reply) << reply.error().message();
    EXPECT_EQ(reply->attributes.inode, at(directory, name).value_or(Entry{}).inode) << to_string(directory) << name;
    heard(who, directory, reply->parent_lease);
    if (reply->attributes.inode) heard(who, reply->attributes.inode, reply->lease);
  }
  void list(JournalKeeper& who, InodeId directory) {
    const Result<ReadDirectoryReply> page =
        ask(who, ReadDirectoryRequest{.directory = directory, .count_max = 100, .plus = true});
    ASSERT_TRUE(page) << page.error().message();
    Names names;
    for (const DirectoryEntry& entry : page->entries) {
      names[entry.name] = {entry.inode, entry.type == FileType::kDirectory};
      if (entry.exclusive) who.exclusive_inodes.insert(entry.inode);
    }
    EXPECT_EQ(names, tree_.at(directory)) << to_string(directory);
    EXPECT_EQ(page->directory.size, names.size());
    heard(who, directory, page->lease);
  }
  // Lowers some exclusive leases to shared ones, and returns the shared leases.
  void lower(JournalKeeper& who) {
    tell(who);
    std::vector<InodeId> some, shared;
    for (const auto& [directory, names] : told_) {
      shared.push_back(directory);
      for (const auto& [name, entry] : names)
        shared.push_back(entry.inode);
    }
    for (InodeId inode : who.exclusive_inodes) {
      if (random().chance(1, 2)) some.push_back(inode);
    }
    for (InodeId inode : some)
      who.exclusive_inodes.erase(inode);
    ASSERT_TRUE(who.client.ask(ReturnLeasesRequest{.term = who.client.term(), .inodes = shared, .lowered = some}));
  }

  // The master restarts while some journals have not been sent. The sessions report their leases to the new leader.
  void fail_over() {
    master_.restart();
    for (const auto& session : sessions_) {
      SimClient& client = session->client;
      const Result<RenewSessionReply> renewed = client.ask(RenewSessionRequest{.known_term = client.term()});
      ASSERT_TRUE(renewed);
      client.set_term(renewed->term);
      RenewSessionRequest claim{.known_term = renewed->term};
      for (InodeId inode : session->exclusive_inodes)
        claim.leases.push_back({.inode = inode, .exclusive = true});
      ASSERT_TRUE(client.ask(std::move(claim)));
      session->renewed = master_.simulator().now();
    }
  }
  // Only the changes that the dead session has not sent are lost.
  void die() {
    const std::unique_ptr<JournalKeeper> dead = std::move(sessions_.front());
    sessions_.erase(sessions_.begin());
    for (InodeId directory : dead->changed) {
      if (told_.contains(directory)) {
        tree_[directory] = told_[directory];
      } else {
        tree_.erase(directory);
      }
    }
    join();
  }

  SimMaster master_{GetParam(), recalls_settings()};
  std::vector<std::unique_ptr<JournalKeeper>> sessions_;
  int joined_ = 0;
  std::map<InodeId, Names> tree_;  // with all changes
  std::map<InodeId, Names> told_;  // with the changes that the master knows
  size_t entries_told_ = 0;
};

TEST_P(SharedTree, IsOneForAllSessions) {
  for (int step = 0; step < sampled(400, 1000) && !HasFailure(); ++step) {
    SCOPED_TRACE("step " + std::to_string(step));
    one_step();
  }
  if (!HasFailure()) compare_all();
  EXPECT_GT(told(), sampled(8u, 20u)) << "the journals were hardly used";
}

INSTANTIATE_TEST_SUITE_P(Seeds, SharedTree, ::testing::Range<uint64_t>(1, repetitions(3, 7)));

}  // namespace
}  // namespace cairn
