#include "master/trees/cold_savings.h"

#include "master/namespace/cold/cold_goals.h"
#include "master/namespace/keys.h"
#include "master/namespace/trees/accounts.h"

namespace cairn {

namespace {

constexpr Duration kSavingsWait = std::chrono::seconds(1);
constexpr int kValidTimesCount = 10;  // a result stays valid for this many times as long as counting took
constexpr Duration kTooShortToKeep = std::chrono::milliseconds(20);  // a faster count is repeated for each request
constexpr uint32_t kRefsAtOnce = 256;
constexpr int kPauseAfterPage = 3;  // times as long as reading it took

struct SavingsPage {
  std::map<AccountId, int64_t> saved;
  std::string next;  // empty: the end
};

// apply() waits while this runs, so a page is short.
Result<SavingsPage> read_savings(const RecordReader& records, const std::string& from) {
  SavingsPage page;
  std::vector<std::pair<InodeId, ChunkRef>> refs;
  uint32_t seen = 0;
  records.scan(keys::prefix(keys::Kind::kRef), from, [&](std::string_view key, std::string_view value) {
    if (seen++ == kRefsAtOnce) page.next = key;
    const std::optional<ChunkRef> ref = page.next.empty() ? records.decoded<ChunkRef>(value) : std::nullopt;
    if (ref && ref->cold_goal.is_set()) refs.emplace_back(InodeId{keys::first_id(key)}, *ref);
    return ref.has_value();
  });
  for (const auto& [id, ref] : refs) {
    const std::optional<ChunkRecord> chunk = records.chunk(ref.chunk);
    if (!chunk || (!chunk->is_coded() && cold_form(*chunk) != ColdForm::kCopies)) continue;
    const std::optional<InodeRecord> inode = records.inode(id);
    if (!inode || usage_of(*inode) == Usage{}) continue;
    const uint64_t saved =
        inode->attributes.goal.stored_bytes(ref.allocated_bytes) - cold_stored_bytes(*chunk, ref.allocated_bytes);
    for (const AccountId account : accounts_of(records, *inode))
      page.saved[account] += static_cast<int64_t>(saved);
  }
  return page;
}

}  // namespace

Task<void> ColdSavings::count() {
  const TimePoint began = tasks_.clock().now();
  Sums sums;
  std::string from = keys::prefix(keys::Kind::kRef);
  while (!from.empty()) {
    const TimePoint asked = tasks_.clock().now();
    Result<SavingsPage> page = co_await core_.read_blocking([from](Machine& machine) {
      return machine.read(ReadMode::kMayBlock,
                          [&](const RecordReader& records) { return read_savings(records, from); });
    });
    if (!page) break;
    for (const auto& [account, saved] : page->saved)
      sums[account] += saved;
    from = std::move(page->next);
    if (!from.empty()) (void)co_await tasks_.sleep_for((tasks_.clock().now() - asked) * kPauseAfterPage);
  }
  if (from.empty()) saved_ = std::move(sums);
  const TimePoint now = tasks_.clock().now();
  if (now - began > kTooShortToKeep) valid_until_ = now + (now - began) * kValidTimesCount;
  counting_ = false;
  counted_.notify_all();
}

Task<AccountsReply> ColdSavings::apply(AccountsReply reply) {
  if (reply.accounts.empty() || core_.machine().counters().cold.saved_bytes == 0) co_return reply;
  const TimePoint now = tasks_.clock().now();
  if (now >= valid_until_ && !std::exchange(counting_, true)) {
    tasks_.spawn(count());
    if (counting_) (void)co_await counted_.wait_until(tasks_.clock(), now + kSavingsWait);
  }
  for (AccountInfo& info : reply.accounts) {
    info.counting_cold = counting_;
    const auto saved = saved_.find(info.account);
    if (saved == saved_.end()) continue;
    const int64_t stored = static_cast<int64_t>(info.usage.stored_bytes) - saved->second;
    info.usage.stored_bytes = static_cast<uint64_t>(std::max<int64_t>(stored, 0));
  }
  co_return reply;
}

}  // namespace cairn
