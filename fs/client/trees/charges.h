// Charges computes the cost of this mount's own changes in quotas, and gets these changes through the ChangeGate.
//
// Event-loop thread only. Must outlive all calls.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "fs/client/inodes.h"
#include "fs/client/local_files.h"
#include "fs/client/master/lease_keeper.h"
#include "fs/client/master/master_link.h"
#include "fs/client/names.h"
#include "fs/client/trees/change_gate.h"
#include "fs/client/trees/escrow.h"
#include "fs/client/view.h"

namespace cairn {

class Charges {
 public:
  Charges(MasterLink& master, LeaseKeeper& leases, ChangeGate& gate, Escrow& escrow, Inodes& inodes, Names& names,
          View& view, LocalFiles& files)
      : master_(master),
        leases_(leases),
        gate_(gate),
        escrow_(escrow),
        inodes_(inodes),
        names_(names),
        view_(view),
        files_(files) {}

  // Waits until the gate is open and the escrow covers the operation. Returns what to take if it is then made without
  // asking. No value: the masters must decide, because the operation moves a file to other trees, or cannot wait.
  Task<Result<std::optional<Escrow::Charge>>> prepare_local_change(const MetaOp& op, Deadline deadline);

  // Makes a change of a file's content inside the gate. `change` calls its argument when it has the exclusive lease and
  // the Sender's lock, and returns kInterrupted without an effect if that returns false; it is then called again with
  // more escrow. `end`: where the file or its reservations will at least end, given its size.
  using ContentChange = std::function<Task<Result<uint64_t>>(const FileSystem::StillWanted&)>;
  Task<Result<uint64_t>> change_content(Inode& inode, std::function<uint64_t(uint64_t)> end,
                                        const FileSystem::StillWanted& wanted, ContentChange change);

  // Call this before the masters give a file another owner or directory. They must know its size to check the limits.
  // Fails if data is left that a later commit would add.
  Task<Result<void>> report_size(InodeId inode);
  // Call this after fallocate has reserved or freed space past the end of a file. The price of later writes depends on
  // it.
  Task<void> report_reservation(Inode& inode);
  // Call this before a name is removed or replaced. If the file goes to the trash, its data must be complete there.
  // Returns false if the file certainly does not go there.
  Task<bool> complete_for_trash(InodeId directory, const std::string& name);

 private:
  class Pricer;
  struct Growth;

  MasterLink& master_;
  LeaseKeeper& leases_;
  ChangeGate& gate_;
  Escrow& escrow_;
  Inodes& inodes_;
  Names& names_;
  View& view_;
  LocalFiles& files_;
};

}  // namespace cairn
