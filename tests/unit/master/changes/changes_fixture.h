// ChangesTest: the directory `d` has a list of changes, which tests read as lines such as "moved a -> b".
#pragma once

#include <array>

#include "common/base/units.h"
#include "common/proto/codec.h"
#include "master/changes/change_page.h"
#include "tests/unit/master/namespace/trees_fixture.h"

namespace cairn {

using Lines = std::vector<std::string>;

inline std::string line_of(const ListedChange& change) {
  constexpr std::array kWords{"", "created", "removed", "moved", "written", "closed", "attributes", "snapshot", "gap"};
  std::string line = kWords.at(std::to_underlying(change.kind));
  if (change.kind == ChangeKind::kGap) return line;
  if (change.kind == ChangeKind::kSnapshot) line += ' ' + change.text + " of";
  if (change.kind == ChangeKind::kMoved) line += ' ' + change.from + " ->";
  return line + ' ' + change.path + (change.name_unknown ? "/?" : "") + (change.with_content ? " +" : "");
}

class ChangesTest : public TreesTest {
 protected:
  void SetUp() override {
    TreesTest::SetUp();
    upgrade();
    ASSERT_TRUE(leader.tell(KeepRemovedSettings{}));
    ASSERT_TRUE(turn_on(d));
    reader = reader_of(d);
  }

  Result<MutationReply> turn_on(InodeId top, uint64_t keep_ms = 0, uint64_t max_bytes = 0) {
    return mutate(SetChangeListOp{top, true, keep_ms, max_bytes, kAdmin, 100 * kMiB});
  }
  Result<MutationReply> turn_off(InodeId top) { return mutate(SetChangeListOp{.directory = top, .user = kAdmin}); }
  void set_mode(InodeId inode, uint32_t mode) { ASSERT_TRUE(mutate(SetAttributesOp{.inode = inode, .mode = mode})); }
  void mutate_from(MetaOp op, Origin origin) {
    SessionMutation mutation = leader.mutation(session, std::move(op));
    mutation.origin = std::move(origin);
    mutation.certificate = "laptop";
    ASSERT_TRUE(leader.tell(mutation));
  }
  ChangeList list_of(InodeId top) {
    const auto find = [top](const RecordReader& records) -> Result<ChangeList> {
      const ChangeList* list = records.change_lists.find(top);
      return list != nullptr ? *list : ChangeList();
    };
    return read(find).value();
  }

  // It begins at the present end.
  ReadChangesRequest reader_of(InodeId directory, User user = kAdmin) {
    ReadChangesRequest request{.directory = directory, .user = kAdmin};
    request.after = read_change_page(machine(), request, std::nullopt).value().reply.next;
    request.local_user = request.user = std::move(user);
    return request;
  }
  // Reads up to the end, and advances the request. An error is the last line.
  Lines lines(ReadChangesRequest& request, const ExportedTops& exports = std::nullopt) {
    Lines found;
    for (;;) {
      const Result<ListedPage> page = read_change_page(machine(), request, exports);
      if (!page) found.push_back(page.error().context);
      if (!page) return found;
      EXPECT_LE(encode(page->reply).size(), kChangePageBytes);
      for (const ListedChange& change : page->reply.changes)
        found.push_back(line_of(change));
      last = page->reply;
      request.after = last.next;
      if (last.next.record == last.end && !page->is_last) return found;
    }
  }
  Lines lines() { return lines(reader); }

  ReadChangesRequest reader;
  ReadChangesReply last;
};

}  // namespace cairn
