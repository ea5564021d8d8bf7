#include "master/changes/list_status.h"

#include <fmt/core.h>
#include <ranges>
#include <set>
#include <utility>

#include "common/base/quantity.h"
#include "common/base/shell_word.h"
#include "common/proto/warnings.h"
#include "master/namespace/changes/record_draft.h"
#include "master/namespace/tree.h"
#include "master/namespace/trees/tree_settings.h"

namespace cairn {
namespace {

// The reply must fit into the ioctl of a command. The list that exceeds kInfoPageBytes is the last one.
constexpr size_t kInfoPageBytes = 6000;
constexpr size_t kInfoBytes = 128;  // without the path
constexpr size_t kListsLookedAtMax = 1024;
constexpr size_t kListWarningsMax = 5;

class InfoPage {
 public:
  explicit InfoPage(const RecordReader& records) : records_(records) {}

  bool is_full() const { return bytes_ >= kInfoPageBytes; }
  void add(InodeId directory) {
    const ChangeList* list = records_.change_lists.find(directory);
    if (list == nullptr) return;
    const bool exists = find_directory(records_, directory).has_value();
    std::string path = exists ? path_of(records_, directory).substr(0, kListedPathBytesMax) : "";
    bytes_ += kInfoBytes + path.size();
    reply.lists.push_back({std::move(path),
                           list->on,
                           list->rule.keep_ms,
                           list->rule.max_bytes,
                           list->bytes,
                           list->complete_since,
                           directory,
                           {list->id, list->next, 0}});
  }

  ChangeListsReply reply;

 private:
  const RecordReader& records_;
  size_t bytes_ = 0;
};

// Lists whose directory was removed still take space, so they count as below the root.
Result<ChangeListsReply> find_lists(const RecordReader& records, const ChangeListsRequest& request) {
  if (const Result<InodeRecord> directory = find_directory(records, request.directory); !directory)
    return directory.error();
  InfoPage page(records);
  if (!request.below) {
    records.each_above(request.directory, [&page](InodeId above) {
      page.add(above);
      return !page.is_full();
    });
    return std::move(page.reply);
  }
  if (!request.user.admin)
    return Error(ErrorCode::kPermission, "only root may list them: use 'cairn changes get' for one directory");
  std::set<InodeId> later;
  records.change_lists.each([&](InodeId directory, const ChangeList& /*list*/) {
    if (directory.value > request.after) later.insert(directory);
  });
  for (const InodeId directory : later | std::views::take(kListsLookedAtMax)) {
    if (page.is_full()) break;
    page.reply.next = directory.value;
    if (request.directory == kRootInode || is_within(records, directory, request.directory)) page.add(directory);
  }
  return std::move(page.reply);
}

std::vector<Warning> short_lists(const RecordReader& records, uint64_t log_time_ms) {
  std::vector<Warning> warnings;
  size_t count = 0;
  records.change_lists.each([&](InodeId directory, const ChangeList& list) {
    if (!list.on || list.short_until_ms <= log_time_ms || ++count > kListWarningsMax) return;
    const std::string path = path_of(records, directory);
    warnings.push_back(make_warning(
        WarningCode::kChangeListShort,
        fmt::format("the list of changes of {} has reached its {}, so it begins at {} instead of keeping {}", path,
                    human_bytes(list.rule.max_bytes), utc_text(list.complete_since), duration_text(list.rule.keep_ms)),
        fmt::format("raise --max or lower --keep with 'cairn changes on MOUNTPOINT{}'", shell_word(path))));
  });
  if (count > kListWarningsMax) {
    warnings.push_back(make_warning(WarningCode::kChangeListShort,
                                    fmt::format("{} more lists of changes are too short", count - kListWarningsMax)));
  }
  return warnings;
}

}  // namespace

Task<Result<ChangeListsReply>> describe_change_lists(MasterCore* core, ChangeListsRequest request) {
  auto ask = [request](Machine& machine, ReadMode mode) {
    return machine.read(mode, [&](const RecordReader& records) { return find_lists(records, request); });
  };
  Result<ChangeListsReply> reply = co_await core->read(std::move(ask));
  co_return reply;
}

Task<std::vector<Warning>> change_list_warnings(MasterCore* core) {
  if (core->machine().counters().trees.change_lists == 0) co_return std::vector<Warning>();
  auto ask = [now_ms = core->log_time_ms()](Machine& machine, ReadMode mode) {
    return machine.read(mode, [now_ms](const RecordReader& records) -> Result<std::vector<Warning>> {
      return short_lists(records, now_ms);
    });
  };
  const Result<std::vector<Warning>> found = co_await core->read(std::move(ask));
  co_return found.value_or(std::vector<Warning>());
}

}  // namespace cairn
