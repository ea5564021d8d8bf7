// What this mount's own changes cost in quotas, and how they get through the ChangeGate.
#pragma once

#include <functional>
#include <optional>

#include "fs/client/client.h"

namespace cairn {

// Waits until the gate is open and the escrow covers the operation. Returns what to take if it is then made without
// asking. No value: the masters must decide, because the operation moves a file to other trees.
Task<Result<std::optional<Escrow::Charge>>> prepare_local_change(Client& client, const MetaOp& op, TimePoint deadline);

// Makes a change of a file's content inside the gate. `change` calls its argument when it has the exclusive lease and
// the Sender's lock, and returns kInterrupted without an effect if that returns false; it is then called again with
// more escrow. `end`: where the file or its reservations will at least end, given its size.
using ContentChange = std::function<Task<Result<uint64_t>>(const FileSystem::StillWanted&)>;
Task<Result<uint64_t>> change_content(Client& client, Inode& inode, std::function<uint64_t(uint64_t)> end,
                                      const FileSystem::StillWanted& wanted, ContentChange change);

// Call this before the masters give a file another owner or directory. They must know its size to check the limits.
Task<void> report_size(Client& client, InodeId inode);
// Call this after fallocate has reserved or freed space past the end of a file. The price of later writes depends on
// it.
Task<void> report_reservation(Client& client, Inode& inode);
// Call this before a name is removed or replaced. If the file goes to the trash, its data must be complete there.
// Returns false if the file certainly does not go there.
Task<bool> complete_for_trash(Client& client, InodeId directory, const std::string& name);

}  // namespace cairn
