// The warnings about a cluster, which `cairn status`, `cairn doctor`, the dashboard and the metrics share. Pure.
//
// A new warning needs an enumerator here, a row in warnings.cc, and a row in docs/warnings.md.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "common/proto/messages.h"

namespace cairn {

enum class WarningCode : uint8_t {
  kNoAccess,
  kNoLeader,
  kNoSpareMaster,
  kMasterDown,
  kMasterNotCounting,
  kMasterNotAdded,
  kMasterRemoved,
  kMasterDiskNearlyFull,
  kMasterDiskFull,
  kMetadataDamaged,
  kMetadataRestored,
  kRestoreWaiting,
  kBackupFailing,
  kChunkserverDown,
  kChunkserversDownTogether,
  kChunkserverUnreachable,
  kLeaderCutOff,
  kChunkserverRefused,
  kChunkserverWithoutDomain,
  kTooFewChunkservers,
  kNoSpareChunkserver,
  kCannotWrite,
  kInodesExhausted,
  kDiskFailed,
  kDiskFailing,
  kDiskShared,
  kChunkserverNearlyFull,
  kChunkserverFull,
  kNoSpaceForGoal,
  kFullSoon,
  kTrashKeepsSpace,
  kTrashPurgedEarly,
  kSnapshotsKeepSpace,
  kChunksLost,
  kChunksUnreadable,
  kChunksSingleCopy,
  kChunksUnderGoal,
  kDataMisplaced,
  kCodingBlocked,
  kSnapshotOverdue,
  kLockingWeakened,
  kLocksKeepSpace,
  kQuotaSoftLimit,
  kMirrorTrouble,
  kMirrorsUnknown,
  kExportDisplaced,
  kChangeListShort,
  kCertificateExpiring,  // keep it last
};

struct WarningKind {
  WarningCode code;
  std::string_view name;  // never changes, because scripts and alert rules use it
  std::string_view level;
  std::string_view remedy;
};
std::span<const WarningKind> warning_kinds();

// `remedy` replaces the usual one of this code, for example to name an id.
Warning make_warning(WarningCode code, std::string text, std::string remedy = {});
bool has_code(const Warning& warning, WarningCode code);
bool is_critical(const Warning& warning);
// The text and the remedy in one line.
std::string sentence_of(const Warning& warning);
std::vector<std::string> sentences_of(const std::vector<Warning>& warnings);

// Sets the list of the reply. It limits the warnings of each code, so that the reply fits into a message.
void set_warnings(StatusReply& reply, std::vector<Warning> warnings);

}  // namespace cairn
