#include "common/proto/warnings.h"

#include <algorithm>
#include <array>
#include <map>
#include <utility>

namespace cairn {

namespace {

constexpr size_t kWarningsPerCodeMax = 50;
constexpr std::string_view kAttention = "warning";
constexpr std::string_view kCritical = "critical";

// A remedy begins with the harmless steps. If a step destroys data, the remedy or the text says what it gains.
constexpr auto kWarningKinds = std::to_array<WarningKind>({
    {WarningCode::kNoAccess, "no_access", kAttention,
     "run the command as a user who can read a valid certificate of this cluster"},
    {WarningCode::kNoLeader, "no_leader", kCritical,
     "start the masters that do not answer, and check the network between them"},
    {WarningCode::kNoSpareMaster, "no_spare_master", kAttention, "start or repair the other masters, or add one"},
    {WarningCode::kMasterDown, "master_down", kAttention, "check its machine and log, and start it"},
    {WarningCode::kMasterNotCounting, "master_not_counting", kAttention,
     "if that lasts, check its disk, network and log, or replace it"},
    {WarningCode::kMasterNotAdded, "master_not_added", kAttention, "run 'cairn master add'"},
    {WarningCode::kMasterRemoved, "master_removed", kAttention,
     "stop it, and empty its directory before you add it again"},
    {WarningCode::kMasterDiskNearlyFull, "master_disk_nearly_full", kAttention,
     "free space on that disk, or enlarge it"},
    {WarningCode::kMasterDiskFull, "master_disk_full", kCritical, "free space on that disk, or enlarge it"},
    {WarningCode::kMetadataDamaged, "metadata_damaged", kCritical, "see recovery.md"},
    {WarningCode::kMetadataRestored, "metadata_restored", kAttention,
     "'cairn metadata differences' lists them; when you no longer need them, 'cairn metadata accept' deletes them for "
     "good, which frees their space and ends this warning"},
    {WarningCode::kRestoreWaiting, "restore_waiting", kCritical, "start all chunkservers"},
    {WarningCode::kBackupFailing, "backup_failing", kAttention,
     "check the leader's log, and meanwhile use 'cairn metadata dump'"},
    {WarningCode::kChunkserverDown, "chunkserver_down", kAttention, "check its machine and log, and start it"},
    {WarningCode::kChunkserversDownTogether, "chunkservers_down_together", kAttention,
     "start them; if they are lost for good: cairn server drain ID..."},
    {WarningCode::kChunkserverUnreachable, "chunkserver_unreachable", kAttention,
     "check its firewall and chunkserver.advertise"},
    {WarningCode::kLeaderCutOff, "leader_cut_off", kCritical,
     "check the firewalls, routes and name servers between the masters and the chunkservers"},
    {WarningCode::kChunkserverRefused, "chunkserver_refused", kCritical,
     "stop the masters, and restore the metadata (recovery.md, \"When masters are lost\")"},
    {WarningCode::kChunkserverWithoutDomain, "chunkserver_without_domain", kAttention,
     "set chunkserver.domain and restart"},
    {WarningCode::kTooFewChunkservers, "too_few_chunkservers", kAttention, "start or add chunkservers"},
    {WarningCode::kNoSpareChunkserver, "no_spare_chunkserver", kAttention, "start or add chunkservers"},
    {WarningCode::kCannotWrite, "cannot_write", kCritical, "start or add chunkservers"},
    {WarningCode::kInodesExhausted, "inodes_exhausted", kCritical,
     "raise limits.inodes, or delete files; those in the trash still count"},
    {WarningCode::kDiskFailed, "disk_failed", kAttention,
     "remove the cause and restart the chunkserver, or replace the disk if it is broken"},
    {WarningCode::kDiskFailing, "disk_failing", kAttention,
     "run 'cairn server drain ID --disk DIRECTORY', and replace the disk"},
    {WarningCode::kDiskShared, "disk_shared", kAttention,
     "check that all its disks are mounted, or drain and remove all but one of these directories"},
    {WarningCode::kChunkserverNearlyFull, "chunkserver_nearly_full", kAttention,
     "add chunkservers or disks, or delete files"},
    {WarningCode::kChunkserverFull, "chunkserver_full", kAttention, "add chunkservers or disks, or delete files"},
    {WarningCode::kNoSpaceForGoal, "no_space_for_goal", kAttention, "add chunkservers or disks, or delete files"},
    {WarningCode::kFullSoon, "full_soon", kAttention, "add chunkservers or disks, or delete files"},
    {WarningCode::kTrashKeepsSpace, "trash_keeps_space", kAttention,
     "add chunkservers or disks, or check 'cairn trash list MOUNTPOINT', and delete these files for good with 'cairn "
     "trash empty MOUNTPOINT'. That frees their space, except for data that snapshots or clones share"},
    {WarningCode::kTrashPurgedEarly, "trash_purged_early", kAttention,
     "add chunkservers or disks, and restore the files that you need from the trash soon"},
    {WarningCode::kSnapshotsKeepSpace, "snapshots_keep_space", kAttention,
     "add chunkservers or disks, or delete the oldest snapshots"},
    {WarningCode::kChunksLost, "chunks_lost", kCritical,
     "first try to bring back the failed disks (recovery.md); 'cairn fsck' names the files"},
    {WarningCode::kChunksUnreadable, "chunks_unreadable", kCritical, "start the chunkservers that are down"},
    {WarningCode::kChunksSingleCopy, "chunks_single_copy", kCritical,
     "start the chunkservers that are down, and stop no other one until repair has finished"},
    {WarningCode::kChunksUnderGoal, "chunks_under_goal", kAttention,
     "wait for repair, which needs enough chunkservers with free space"},
    {WarningCode::kDataMisplaced, "data_misplaced", kAttention, "see health.md"},
    {WarningCode::kCodingBlocked, "coding_blocked", kAttention, "see cold-data.md"},
    {WarningCode::kSnapshotOverdue, "snapshot_overdue", kAttention,
     "check the leader's log, and look for silent mounts with 'cairn doctor'"},
    {WarningCode::kLockingWeakened, "locking_weakened", kAttention,
     "'cairn events' names the certificate that has changed it; if that was an intruder, see locked-snapshots.md"},
    {WarningCode::kLocksKeepSpace, "locks_keep_space", kAttention,
     "add chunkservers or disks, or empty the trash. Deleting newer snapshots frees only data that the locked ones "
     "lack, which may be none. Last, end locks with 'cairn snapshot unlock' as root on a master's machine"},
    {WarningCode::kQuotaSoftLimit, "quota_soft_limit", kAttention, "see 'cairn quota list'"},
    {WarningCode::kMirrorTrouble, "mirror_trouble", kAttention, "see 'cairn mirror status'"},
    {WarningCode::kMirrorsUnknown, "mirrors_unknown", kAttention, "check the leader's disk and log"},
    {WarningCode::kExportDisplaced, "export_displaced", kAttention, "see 'cairn export list'"},
    {WarningCode::kChangeListShort, "change_list_short", kAttention,
     "raise --max or lower --keep with 'cairn changes on'"},
    {WarningCode::kCertificateExpiring, "certificate_expiring", kAttention,
     "see 'certificates' and 'sessions' in 'cairn status --json'"},
});

constexpr bool has_each_code_once() {
  for (uint8_t code = 0; code <= std::to_underlying(WarningCode::kCertificateExpiring); ++code) {
    if (std::ranges::count(kWarningKinds, WarningCode{code}, &WarningKind::code) != 1) return false;
  }
  return true;
}
static_assert(has_each_code_once());

const WarningKind& kind_of_warning(WarningCode code) {
  return *std::ranges::find(kWarningKinds, code, &WarningKind::code);
}

}  // namespace

std::span<const WarningKind> warning_kinds() {
  return kWarningKinds;
}

Warning make_warning(WarningCode code, std::string text, std::string remedy) {
  const WarningKind& kind = kind_of_warning(code);
  return {.code = std::string(kind.name),
          .level = std::string(kind.level),
          .text = std::move(text),
          .remedy = remedy.empty() ? std::string(kind.remedy) : std::move(remedy)};
}

bool has_code(const Warning& warning, WarningCode code) {
  return warning.code == kind_of_warning(code).name;
}

bool is_critical(const Warning& warning) {
  return warning.level == kCritical;
}

std::string sentence_of(const Warning& warning) {
  const bool has_colon = warning.text.contains(": ") || warning.remedy.contains(": ");
  return warning.text + (has_colon ? "; " : ": ") + warning.remedy;
}

std::vector<std::string> sentences_of(const std::vector<Warning>& warnings) {
  std::vector<std::string> sentences(warnings.size());
  std::ranges::transform(warnings, sentences.begin(), sentence_of);
  return sentences;
}

void set_warnings(StatusReply& reply, std::vector<Warning> warnings) {
  std::map<std::string, size_t> totals, seen;
  for (const Warning& warning : warnings)
    ++totals[warning.code];
  reply.coded_warnings.clear();
  for (Warning& warning : warnings) {
    const size_t number = ++seen[warning.code];
    const size_t left = totals[warning.code] - number;
    if (number == kWarningsPerCodeMax && left > 0) warning.text += " (and " + std::to_string(left) + " more like this)";
    if (number <= kWarningsPerCodeMax) reply.coded_warnings.push_back(std::move(warning));
  }
}

}  // namespace cairn
