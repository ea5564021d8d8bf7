#include "master/events/event_list.h"

#include <algorithm>
#include <map>
#include <ranges>
#include <utility>

#include "master/namespace/keys.h"
#include "master/namespace/record_codec.h"
#include "master/namespace/record_reader.h"

namespace cairn {

static void visit(auto& io, ClusterEvent& v, uint8_t /*format*/) {
  io.fixed(v.time_ns);
  io(v.kind);
  io.fixed(v.server);
  io(v.text);
}

std::string encode_event(const ClusterEvent& event) {
  return record_codec::encode_record(event, record_codec::kFormat);
}

Result<void> decode_event(std::string_view bytes, ClusterEvent& event) {
  return record_codec::decode_record(bytes, event, "event record", record_codec::kFormat);
}

namespace {

constexpr size_t kEventsInCommandMax = 256;  // half of kMaxCommandBytes

using EventsByKey = std::map<std::string, ClusterEvent>;

// Leaves out a damaged record and all before it, so that the list has no gap.
Result<EventsByKey> stored_events(const RecordReader& records) {
  EventsByKey events;
  const std::string prefix = keys::prefix(keys::Kind::kEvent);
  records.scan(prefix, prefix, [&](std::string_view key, std::string_view value) {
    if (!decode_event(value, events[std::string(key)])) events.clear();
    return true;
  });
  return events;
}

}  // namespace

void EventList::add(ClusterEvent event) {
  event.time_ns = core_.world().clock().wall().ns;
  if (event.text.size() > kEventTextBytesMax) event.text = event.text.substr(0, kEventTextBytesMax - 3) + "...";
  unstored_.push_back(std::move(event));
  if (unstored_.size() <= kEventsMax) return;
  unstored_.pop_front();
  ++first_unstored_;
}

// After a failure, events may be logged twice. That is harmless, because an event's number is its key.
Task<void> EventList::store() {
  const Semaphore::Permit lock = co_await storing_.lock();
  while (!unstored_.empty()) {
    NoteEvents note{.first = first_unstored_};
    for (const ClusterEvent& event : unstored_ | std::views::take(kEventsInCommandMax))
      note.records.push_back(encode_event(event));
    const uint64_t end = note.first + note.records.size();
    const Result<ReplyBody> logged = co_await core_.propose(std::move(note), /*may_use_reserve=*/true);
    if (!logged) co_return;
    for (; first_unstored_ < end; ++first_unstored_)
      unstored_.pop_front();
  }
}

Task<Result<EventsReply>> EventList::read() {
  // Take these first: they may be stored while the records are read.
  EventsByKey added;
  for (size_t i = 0; i < unstored_.size(); ++i)
    added[keys::event(core_.term(), first_unstored_ + i)] = unstored_[i];
  const Result<void> current = co_await core_.log().read_barrier();
  if (!current) co_return current.error();
  auto ask = [](Machine& machine) { return machine.read(ReadMode::kMayBlock, stored_events); };
  Result<EventsByKey> all = co_await core_.read_blocking(ask);
  if (!all) co_return all.error();
  all->merge(added);
  while (all->size() > kEventsMax)
    all->erase(all->begin());
  EventsReply reply{.stored = true};
  for (auto& [key, event] : *all)
    reply.events.push_back(std::move(event));
  co_return reply;
}

}  // namespace cairn
