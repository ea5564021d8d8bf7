// Escrow: the parts of quotas that this mount may use without asking (docs/decisions/021-quotas.md), and what it knows
// about the terms of directories and files. It asks the masters only for features that the cluster uses (TreeRules).
//
// A directory's limited trees stay the same until the rules change, because no directory moves between them. Those of
// a file are valid while this mount keeps its exclusive lease.
//
// Event-loop thread only.
#pragma once

#include <map>
#include <optional>
#include <unordered_map>
#include <vector>

#include "fs/client/master/lease_keeper.h"
#include "fs/client/master/master_link.h"
#include "fs/client/trees/change_gate.h"

namespace cairn {

class Escrow {
 public:
  Escrow(World& world, MasterLink& master, const LeaseKeeper& leases, ChangeGate& gate)
      : world_(world), master_(master), leases_(leases), gate_(gate), never_(world.executor()) {}

  const TreeRules& rules() const { return rules_; }
  bool any_limits() const { return rules_.tree_limits || rules_.owner_limits; }
  // Drops all terms and escrow if the rules are newer.
  void hear(const TreeRules& rules);
  void start_session(const TreeRules& rules);

  // ---- terms
  // The limited trees that contain the inode. Null: call ask_terms() first. `fresh`: it was just called for this file,
  // so the answer counts even if the lease has changed hands since.
  const std::vector<InodeId>* trees_of(const Attributes& inode, bool fresh = false) const;
  // TermsReply::reserved_to. No value: call ask_terms() first. `file`: without uncommitted changes.
  std::optional<uint64_t> reserved_to(const Attributes& file, bool fresh = false) const;
  Task<Result<void>> ask_terms(InodeId inode, Deadline deadline);
  // For an inode that this mount has just created without asking.
  void inherit(InodeId directory, InodeId made);
  void forget_terms(InodeId inode) { terms_.erase(inode); }
  // kProbablyNot: an earlier answer was no, but the directory may have been moved since. kYes also if it is unknown.
  enum class HasTrash : uint8_t { kNo, kProbablyNot, kYes };
  Task<HasTrash> has_trash(InodeId directory, Deadline deadline);

  // ---- escrow
  struct Charge {
    std::vector<AccountId> accounts;
    Amount amount;
  };
  // `trees`, and the user and the group if owners have limits.
  std::vector<AccountId> accounts(const std::vector<InodeId>& trees, std::optional<uint32_t> uid,
                                  std::optional<uint32_t> gid) const;
  bool covers(const Charge& charge) const;
  void take(const Charge& charge);  // it must be covered
  // Gets more escrow where it is too little. It is not returned to the masters while the result exists, but other calls
  // may take it first. kQuota if a limit is reached. The caller must not be inside the gate.
  Task<Result<ChangeGate::Inside>> provide(Charge charge, Deadline deadline);
  // Returns all of it. The gate must be closed, and the masters must know everything that has used escrow.
  Task<void> give_back(Deadline deadline);

 private:
  struct Terms {
    TermsReply reply;
    uint64_t tenure = 0;  // of the inode's exclusive lease
    TimePoint asked{};
  };
  const TermsReply* terms_of(const Attributes& inode, bool fresh) const;
  Amount lacking(AccountId account, Amount amount) const;
  Task<Result<ChangeGate::Inside>> ask_for_all(Charge charge, Deadline deadline);
  Task<Result<void>> ask_for(AccountId account, Amount amount, Deadline deadline);
  void remember(InodeId inode, Terms terms);

  World& world_;
  MasterLink& master_;
  const LeaseKeeper& leases_;
  ChangeGate& gate_;
  TreeRules rules_;
  uint64_t drops_ = 0;  // how often everything was dropped; answers from before are void
  std::unordered_map<InodeId, Terms> terms_;
  std::map<AccountId, Amount> left_;
  Condition never_;  // its waits end at their deadlines
};

}  // namespace cairn
