// Which mount may change an inode, according to the claims of the directories above it
// (docs/decisions/036-claims.md). Pure.
#pragma once

#include <optional>

#include "master/namespace/record_reader.h"

namespace cairn {

bool belongs_to(const Claim& claim, const SessionRecord& session);
// Whether the session is one that writes a mirror.
bool is_receiver(const SessionRecord& session);

// kReadOnly, with the directory and its mount, if one of the inode's names is in a tree that another mount has claimed.
// A receiver ignores other claims, but may change only what it has claimed itself.
Result<void> check_claims(const RecordReader& records, const SessionRecord& session, InodeId inode);

// Whether the inode is this directory, or has a name below it.
bool lies_within(const RecordReader& records, InodeId inode, InodeId top);

// The claim of the nearest directory that has one, from this one up.
std::optional<ClaimInfo> nearest_claim(const RecordReader& records, const SessionRecord& asker, InodeId directory);

}  // namespace cairn
