// The messages between a mount and its two helpers for inotify: the replayer, and the scanner of watches. Both run this
// program under the name kHelperName, with a socket (SOCK_SEQPACKET) as their standard input. They end with it.
//
// An order is a letter, and fields that each end with a zero byte. An answer is any number of messages with kPart, and
// one with kEnd, whose rest is the reason of a failure.
#pragma once

#include <cstddef>

namespace cairn::helper_protocol {

inline constexpr const char* kHelperName = "cairn-inotify";
// The replayer locks one byte of this file for its life: the offset is its id, as the kernel reports it to the mount.
// The mount's next process has the file, too.
inline constexpr int kLockDescriptor = 3;
inline constexpr size_t kMessageBytesMax = 65'536;

// Follows the ticket until the replayer has its lock.
inline constexpr char kAsksForId = '?';

// Ticket, mountpoint, its device number, ReplayCall::Kind as a digit, the directory and name of both paths,
// ReplayCall::aside, and ReplayCall::opens.
inline constexpr char kCall = 'c';
// The mount's device number. The parts have numbers (u64): WatchScan::refused_process, and then the inodes.
inline constexpr char kScan = 's';
inline constexpr char kPart = 'p';
inline constexpr char kEnd = 'e';

}  // namespace cairn::helper_protocol
