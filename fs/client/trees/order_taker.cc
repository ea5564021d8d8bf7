#include "fs/client/trees/order_taker.h"

#include <algorithm>
#include <deque>
#include <utility>
#include <vector>

#include "common/base/error_words.h"
#include "common/runtime/future.h"

namespace cairn {

namespace {
constexpr Duration kOrderWait = std::chrono::seconds(20);
constexpr Duration kOrderAgain = std::chrono::milliseconds(50);  // after a failure
constexpr int kFreezeRounds = 8;
constexpr Duration kFreezeFollows = std::chrono::seconds(2);  // after a flush; otherwise writers speed up again

Task<void> flush_file(Inode& inode, bool seal, Promise<void> done) {
  FileWriter& writer = *inode.writer();
  Result<void> flushed = co_await (seal ? writer.seal() : writer.sync());
  done.set(std::move(flushed));
}

bool has_work(const Inode* inode, bool seal) {
  return inode->writer()->uncommitted() || (seal && inode->writer()->next_chunk(0));
}
}  // namespace

OrderTaker::OrderTaker(World& world, const ClientOptions& options, StateMemory& memory, MasterLink& master,
                       ChangeGate& gate, Escrow& escrow, Journal& journal, LocalFiles& files, WriteBrake& brake)
    : world_(world),
      options_(options),
      memory_(memory),
      master_(master),
      gate_(gate),
      escrow_(escrow),
      journal_(journal),
      files_(files),
      brake_(brake),
      tasks_(world.executor(), world.clock()) {}

void OrderTaker::begin_session() {
  escrow_.start_session(master_.first_rules());
  keep();
}

void OrderTaker::keep() {
  const TreeRules& rules = escrow_.rules();
  KeptOrder kept{.version = rules.version};
  if (rules.trash) kept.flags |= KeptOrder::kTrash;
  if (rules.tree_limits) kept.flags |= KeptOrder::kTreeLimits;
  if (rules.owner_limits) kept.flags |= KeptOrder::kOwnerLimits;
  if (rules.change_lists) kept.flags |= KeptOrder::kChangeLists;
  if (sealed_) kept.flags |= KeptOrder::kFrozen;
  memory_.put(record_, kept);
}

void OrderTaker::restore() {
  for (auto& [record, kept, tail, data] : memory_.take<KeptOrder>()) {
    escrow_.start_session({.version = kept.version,
                           .trash = (kept.flags & KeptOrder::kTrash) != 0,
                           .tree_limits = (kept.flags & KeptOrder::kTreeLimits) != 0,
                           .owner_limits = (kept.flags & KeptOrder::kOwnerLimits) != 0,
                           .change_lists = (kept.flags & KeptOrder::kChangeLists) != 0});
    record_ = std::move(record);
    if ((kept.flags & KeptOrder::kFrozen) == 0) continue;
    frozen_.emplace(gate_);
    frozen_->seal();
    sealed_ = true;
  }
}

void OrderTaker::start() {
  if (!options_.mountpoint.empty()) tasks_.spawn(take_forever());
}

void OrderTaker::lost() {
  ++generation_;
  order_ = {};
  brake_.release();
  frozen_.reset();
  sealed_ = false;
  begin_session();
}

Task<void> OrderTaker::stop() {
  co_await tasks_.stop();
  frozen_.reset();
}

Task<void> OrderTaker::take_forever() {
  Clock& clock = world_.clock();
  while (!tasks_.stop_requested()) {
    const TakeOrderRequest request{
        .session = {}, .term = order_.term, .number = order_.number, .reclaims = order_.reclaims};
    Result<Order> order = co_await master_.ask_session(request, clock.now() + kOrderWait, true);
    if (order) hear(*order);
    if (order || order.failed_with(ErrorCode::kTimeout)) continue;
    Result<void> slept = co_await tasks_.sleep_for(kOrderAgain);
    if (!slept) co_return;
  }
}

void OrderTaker::hear(const Order& order) {
  const std::pair before(order_.term, order_.number), now(order.term, order.number);
  if (now < before) return;
  const bool reclaimed = order.reclaims > (order.term == order_.term ? order_.reclaims : 0);
  order_ = order;
  escrow_.hear(order.rules);
  if (reclaimed && !returning_) tasks_.spawn(return_escrow());
  if (now == before) return keep();
  brake_.release();
  // The first order of this process may be the freeze that the previous one has already reported as done.
  const bool stays_frozen = sealed_ && before == std::pair<uint64_t, uint64_t>() && order.kind == OrderKind::kFreeze;
  if (!stays_frozen) {
    frozen_.reset();
    sealed_ = false;
    if (order.kind == OrderKind::kFreeze) frozen_.emplace(gate_);
  }
  if (order.kind == OrderKind::kFreeze) master_.release_limited_calls();
  keep();
  tasks_.spawn(carry_out(++generation_));
}

Task<void> OrderTaker::carry_out(uint64_t generation) {
  if (!is_current(generation)) co_return;
  TakeOrderRequest report{.session = {}, .term = order_.term, .number = order_.number, .done = true};
  Result<void> done;
  if (order_.kind == OrderKind::kFlush) {
    done = co_await prepare_freeze(generation);
  } else if (order_.kind == OrderKind::kFreeze) {
    done = co_await freeze(generation);
  }
  if (!done) report.failure = in_words(done.error());
  while (is_current(generation)) {
    Result<Order> reported = co_await master_.ask_session(report, world_.clock().now() + kMasterAttempt);
    if (reported) co_return;
    (void)co_await tasks_.sleep_for(kOrderAgain);
  }
}

// The first flush may be long. The second one takes what the slowed writers have added meanwhile.
Task<Result<void>> OrderTaker::prepare_freeze(uint64_t generation) {
  brake_.apply_until(master_.patience().ordinary_deadline());  // on a hard mount, the flush can last for an outage
  Result<void> done = co_await flush(false);
  if (done && is_current(generation)) done = co_await flush(false);
  if (is_current(generation)) brake_.apply_until(world_.clock().now() + kFreezeFollows);
  co_return done;
}

// Pages of mappings that a recall waits for may still pass the gate, so there may be several rounds.
Task<Result<void>> OrderTaker::freeze(uint64_t generation) {
  for (int round = 0; round < kFreezeRounds && is_current(generation); ++round) {
    Result<void> done = co_await gate_.wait_empty(master_.patience().ordinary_deadline());
    if (done && is_current(generation)) done = co_await flush(true);
    if (!done) co_return done;
    if (!is_current(generation) || !is_clean()) continue;
    frozen_->seal();
    sealed_ = true;
    keep();
    co_return done;
  }
  co_return Error(ErrorCode::kBusy, "files are still being written");
}

bool OrderTaker::is_clean() const {
  return gate_.is_empty() && journal_.empty() &&
         std::ranges::none_of(files_.written(), [](const Inode* inode) { return has_work(inode, true); });
}

Task<Result<void>> OrderTaker::flush(bool seal) {
  std::deque<Using> used;
  std::vector<Future<void>> files;
  for (Inode* inode : files_.written()) {
    if (!has_work(inode, seal)) continue;
    used.emplace_back(*inode);
    Promise<void> done(world_.executor());
    files.push_back(done.future());
    tasks_.spawn(flush_file(*inode, seal, std::move(done)));
  }
  Result<void> result = co_await journal_.wait_told({}, master_.patience().ordinary_deadline());
  for (Future<void>& file : files) {
    Result<void> flushed = co_await std::move(file);
    if (result) result = flushed;
  }
  co_return result;
}

Task<void> OrderTaker::return_escrow() {
  if (std::exchange(returning_, true)) co_return;
  const TimePoint deadline = master_.patience().ordinary_deadline();
  const ChangeGate::Closed closed(gate_);
  Result<void> done = co_await gate_.wait_empty(deadline);
  if (done) done = co_await flush(false);
  if (done) co_await escrow_.give_back(deadline);
  returning_ = false;
}

}  // namespace cairn
