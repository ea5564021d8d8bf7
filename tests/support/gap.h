// The known gaps of docs/limits.md that an oracle excuses, or a workload avoids. tests/sim/gaps.cc has the line and
// the ceiling of each. Only a fault of Linux that a real run shows may add one (docs/decisions/074-strict-seeds.md).
#pragma once

#include <cstdint>

namespace cairn {

enum class Gap : uint8_t {
  // The kernel's size
  kSigbusAtCachedSize,
  kSigbusAfterFstat,
  kSizeAfterChmod,
  kZerosAfterChmod,
  kShortCopy,
  kEmptyAfterTruncatingOpen,
  kSizeInTruncatingOpen,
  kZerosInTruncation,
  kReadEndsEarly,
  kReadEndsInAppend,
  kZerosInTail,
  kZerosAfterPunch,
  kSeekAfterTruncation,
  kStatInTruncation,
  kDelayedCall,
  // Mappings
  kStoreUndoesWrite,
  kWriteBecomesZeros,
  kStoresAfterMunmap,
  kTruncationRefused,
  kSessionLostInTruncation,
  // Locks and dead mounts
  kLockAfterClose,
  kIgnoredClose,
  kLockAfterSignal,
  kBlockedByDeadMount,
  kTimeAfterDeadWriter,
  // Exports
  kLossInMove,
  kLossBesideExportChange,
  kRootMovesIntoExport,
  kRemovedFileRefused,
  kRemovedFileIgnored,
  // Servers and disks
  kMaintenanceReturns,
  kReservedSpaceTaken,
  kWriteWaitsForSpace,
  // Recovery of the metadata
  kOldDataInHole,
  kSnapshotReturns,
  kWritesPastTruncation,
  kLateParts,
  kNewerDataGivenUp,
};

}  // namespace cairn
