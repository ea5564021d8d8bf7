#include "master/changes/change_page.h"

#include <algorithm>
#include <utility>

#include "common/base/units.h"
#include "master/changes/read_start.h"

namespace cairn {
namespace {

// Of records for one page, even if the reader sees none of their changes. Other readers wait meanwhile.
constexpr size_t kScannedBytesMax = 256 * kKiB;
// In the encoded reply, without their strings, but with the padding of those.
constexpr size_t kReplyHeadBytes = 128;
constexpr size_t kChangeBytes = 112;
constexpr size_t kAuthorBytes = 96;

class PageFiller {
 public:
  explicit PageFiller(ReadChangesReply& reply) : reply_(reply) {}

  // Gives the change the reply's present position. False: the page is full.
  bool add(ListedChange change, int64_t time, ChangeAuthor author) {
    const auto known = std::ranges::find(reply_.authors, author);
    bytes_ += kChangeBytes + change.path.size() + change.from.size() + change.text.size();
    if (known == reply_.authors.end())
      bytes_ += kAuthorBytes + author.program.size() + author.host.size() + author.certificate.size();
    if (bytes_ > kChangePageBytes && !reply_.changes.empty()) return false;
    change.time = time;
    change.record = reply_.next.record;
    change.item = reply_.next.item;
    change.author = static_cast<uint16_t>(known - reply_.authors.begin());
    if (known == reply_.authors.end()) reply_.authors.push_back(std::move(author));
    reply_.changes.push_back(std::move(change));
    return true;
  }
  bool add_gap(std::string reason, int64_t time) {
    return add({.kind = ChangeKind::kGap, .path = ".", .text = std::move(reason)}, time, {});
  }

  // Continues with the record at the reply's position, and advances that. False: the page is full.
  bool add_record(ChangeView& view, const ChangeRecord& record) {
    view.enter(record);
    while (reply_.next.item < record.items.size()) {
      const ChangePosition before = reply_.next;
      const ChangeRecord::Item& item = record.items[reply_.next.item++];
      // The record may expire before the reader returns, and that is not a gap.
      if (reply_.next.item == record.items.size()) reply_.next = {before.list, before.record + 1, 0};
      std::optional<ListedChange> change = view.show(item);
      if (change && !add(std::move(*change), record.times.wall_ns, author_of(record, item))) {
        reply_.next = before;
        return false;
      }
      if (reply_.next.record != before.record) return true;
    }
    reply_.next = {reply_.next.list, reply_.next.record + 1, 0};
    return true;
  }

 private:
  // All readers see a gap, so it must not name its author.
  static ChangeAuthor author_of(const ChangeRecord& record, const ChangeRecord::Item& item) {
    if (item.kind == ChangeKind::kGap) return {};
    const ChangeRecord::Author& author = record.authors[item.author];
    return {author.uid, author.program, record.host, record.certificate, record.session};
  }

  ReadChangesReply& reply_;
  size_t bytes_ = kReplyHeadBytes;
};

Error refusal_for(uint32_t uid, const ReadChangesRequest& request) {
  return {ErrorCode::kAccess,
          "user " + std::to_string(uid) + " needs the permission to read and search the directory" +
              (request.groups_unknown ? ", without supplementary groups, which this mount cannot see" : "")};
}

}  // namespace

// Records may expire while the page is read. The page then ends there, and the next one begins with the gap. If it is
// already the first record, the page is only that gap, so that a reader also gets past a lost or damaged record.
Result<ListedPage> read_change_page(const Machine& machine, const ReadChangesRequest& request,
                                    const ExportedTops& exports) {
  Result<ReadStart> start = find_start(machine, request);
  if (!start) return start.error();
  ReadChangesReply reply{.next = start->position, .end = start->list.next, .is_rest = start->end.has_value()};
  if (start->end && start->gap.empty() && reply.next.record == reply.end) return *start->end;
  PageFiller page(reply);
  if (!start->gap.empty()) page.add_gap(start->gap, start->list.complete_since);
  ChangeView view(machine, start->above, request, exports);
  if (const std::optional<uint32_t> uid = view.refused_user()) return refusal_for(*uid, request);
  for (size_t scanned = 0; reply.next.record < reply.end && scanned < kScannedBytesMax;) {
    const Result<ChangeRecord> record = read_change_record(machine, start->top, reply.next.record, scanned);
    const bool is_missing = record.failed_with(ErrorCode::kNotFound);
    if (!record && !is_missing && !record.failed_with(ErrorCode::kCorrupt)) return record.error();
    if (record && page.add_record(view, *record)) continue;
    if (!record && reply.changes.empty()) {
      reply.next = {reply.next.list, reply.next.record + 1, 0};
      page.add_gap(is_missing ? kExpiredReason : "a record of the list is damaged", start->list.complete_since);
    }
    break;
  }
  if (view.failure()) return *view.failure();
  return ListedPage{std::move(reply), start->top, std::move(start->above), start->end.has_value()};
}

}  // namespace cairn
