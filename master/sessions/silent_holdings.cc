#include "master/sessions/silent_holdings.h"

#include <algorithm>
#include <set>
#include <vector>

#include "master/namespace/keys.h"
#include "master/namespace/record_reader.h"

namespace cairn {

namespace {
constexpr uint32_t kOpenChunksPerPage = 1024;

Result<bool> has_uncommitted_chunk(const Machine& machine, SessionId session, const std::set<ServerId>& servers) {
  const auto is_there = [&](const ReplicaRecord& replica) { return servers.contains(replica.server); };
  for (ChunkId after;;) {
    const Result<std::vector<ChunkEntry>> page = machine.open_chunks(session, after, kOpenChunksPerPage);
    if (!page) return page.error();
    if (page->empty()) return false;
    for (const ChunkEntry& entry : *page) {
      if (entry.chunk.refs == 0 && std::ranges::any_of(entry.chunk.replicas, is_there)) return true;
    }
    after = page->back().id;
  }
}
}  // namespace

Task<bool> need_removed_files(MasterCore* core, Lapses* lapses) {
  bool found = false;
  for (const SessionId session : std::set(lapses->silent())) {
    const auto ask = [session](Machine& machine) {
      return machine.read(ReadMode::kMayBlock, [session](const RecordReader& records) -> Result<bool> {
        return records.has_prefix(keys::prefix(keys::Kind::kSessionOrphan, session.value));
      });
    };
    const Result<bool> keeps = co_await core->read_blocking(ask);
    if (!keeps.value_or(false)) continue;
    found = true;
    lapses->need(session, "it kept removed files, and writers found no space");
  }
  co_return found;
}

Task<void> need_uncommitted_chunks(MasterCore* core, Lapses* lapses) {
  std::set<ServerId> draining;
  for (const ServerEntry& entry : core->machine().servers()) {
    if (entry.server.draining) draining.insert(entry.id);
  }
  if (draining.empty()) co_return;
  for (const SessionId session : std::set(lapses->silent())) {
    const auto ask = [=](Machine& machine) { return has_uncommitted_chunk(machine, session, draining); };
    const Result<bool> has = co_await core->read_blocking(ask);
    if (has.value_or(false)) lapses->need(session, "it had chunks on a draining chunkserver", Urgency::kCanWait);
  }
}

}  // namespace cairn
