#include "master/leases/directory_turns.h"

#include <algorithm>

namespace cairn {

namespace {
constexpr uint32_t kCollisionsMin = 32;  // a short burst is not worth the names that all mounts must drop for a turn
// Late followers delay the holder's first replies as much as the handover.
constexpr uint64_t kTurnPerHandover = 4, kTurnMinMs = 10, kUndelayedMaxMs = 100;
constexpr size_t kNamesMin = 8;  // per turn; with fewer, asking for each name is faster
// A few poor turns do not end them all, because each mount would have to list the directory for the next ones.
constexpr size_t kSurplusMax = 8 * kNamesMin;
constexpr size_t kListedPerChange = 200;  // names, in the time of one change that the masters must log
constexpr uint64_t kDelayMs = 50;
constexpr uint64_t kTurnMaxMs = 500;  // with all delays; enough to list 100,000 names
constexpr uint64_t kIdleMs = 1'000;
constexpr size_t kSessionsMax = 32;  // with more, each would wait too long
}  // namespace

DirectoryTurns::Known* DirectoryTurns::find(InodeId directory) {
  auto found = known_.find(directory);
  return found == known_.end() ? nullptr : &found->second;
}

void DirectoryTurns::works(SessionId session, InodeId directory, bool collides, uint64_t now_ms) {
  Known* known = collides && known_.size() < directories_max_ ? &known_[directory] : find(directory);
  if (!known) return;
  if (known->sessions.size() < kSessionsMax) known->sessions.insert(session);
  if (collides && known->collisions < kCollisionsMin) ++known->collisions;
  known->changed_ms = now_ms;
}

bool DirectoryTurns::due(SessionId session, InodeId directory) const {
  auto found = known_.find(directory);
  if (found == known_.end()) return false;
  return found->second.collisions == kCollisionsMin && found->second.sessions.contains(session);
}

void DirectoryTurns::began(InodeId directory, uint64_t now_ms, uint64_t handover_ms) {
  Known* known = find(directory);
  if (!known) return;
  if (known->began_ms != 0 && known->names < kNamesMin) {
    known_.erase(directory);
    return;
  }
  known->names = known->began_ms == 0 ? 0 : std::min(known->names - kNamesMin, kSurplusMax);
  known->began_ms = now_ms;
  known->ends_ms = now_ms + std::clamp(kTurnPerHandover * handover_ms, kTurnMinMs, kUndelayedMaxMs);
}

void DirectoryTurns::used(InodeId directory, size_t names, uint64_t now_ms) {
  Known* known = find(directory);
  if (!known) return;
  known->changed_ms = now_ms;
  known->names += names;
}

void DirectoryTurns::delay(InodeId directory, uint64_t now_ms) {
  Known* known = find(directory);
  if (known) known->ends_ms = std::max(known->ends_ms, std::min(now_ms + kDelayMs, known->began_ms + kTurnMaxMs));
}

void DirectoryTurns::listed(InodeId directory, size_t names, uint64_t now_ms) {
  if (Known* known = find(directory)) known->names += names / kListedPerChange;
  delay(directory, now_ms);
}

uint64_t DirectoryTurns::ends_ms(InodeId directory) const {
  auto found = known_.find(directory);
  return found == known_.end() ? 0 : found->second.ends_ms;
}

void DirectoryTurns::expire(uint64_t now_ms) {
  std::erase_if(known_, [now_ms](const auto& entry) { return now_ms > entry.second.changed_ms + kIdleMs; });
}

}  // namespace cairn
