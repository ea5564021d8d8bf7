// LossLayout: the disks, machines and domains that can be lost, and which chunkservers count now. It turns a Spread
// into the losses that users see. A plain value, only read.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "common/proto/messages.h"
#include "master/redundancy/spread.h"

namespace cairn {

struct JudgedServer {
  enum class Presence : uint8_t {
    kPresent,
    kDownAndRead,  // its chunks were judged one by one without it
    kDown,
    kUnchecked,  // it is up, but may have lost chunks: they are still being compared with the records
    kRemoved,    // some records still name it
  };
  std::string address;
  ServerPlace place;
  Presence presence = Presence::kPresent;
  bool draining = false;
  std::set<uint64_t> disks;    // DiskReport::device of those that take data; empty: not known
  bool parts_apart = false;    // SpaceReport::parts_apart
  std::set<uint64_t> members;  // all physical disks, also in arrays and while they are drained
  bool labels_known = true;    // false until it has registered with this leader
};

class LossLayout {
 public:
  explicit LossLayout(std::map<ServerId, JudgedServer> servers);

  const std::map<ServerId, JudgedServer>& servers() const { return servers_; }
  // The kinds of domains (indexes into Spread::fatal) that tell more than machines do, the widest first.
  const std::vector<size_t>& domain_kinds() const { return domain_kinds_; }
  // What `count` losses of this kind are called, such as "2 machines".
  std::string name_of(size_t kind, size_t count) const;

  // What is certainly left of a spread without the servers that are absent, and whose chunks were not read. Any of them
  // may have a piece. All zero if the chunk may be unreadable.
  Spread without_absent(Spread spread) const;
  bool has_unread_absent() const { return absent_[Spread::kServer] > 0; }

  // `parts_apart`: no two parts of the chunk share a disk of their chunkserver.
  Losses losses_of(const Spread& spread, bool parts_apart) const;
  // Whether that is so for the stored parts, and would be for new ones.
  bool are_parts_apart() const;
  bool would_parts_be_apart() const;

 private:
  std::string_view example_of(size_t kind) const;
  void find_domain_kinds();
  void count_absent();
  bool may_servers_share_disks() const;

  std::map<ServerId, JudgedServer> servers_;
  std::vector<size_t> domain_kinds_;
  std::array<size_t, Spread::kKinds> absent_{};            // groups of each kind with an absent, unread server
  std::array<bool, Spread::kKinds> has_whole_machines_{};  // no machine is in two domains of this kind
  bool shared_disks_ = false;
};

// The fewer fatal losses of each kind, with the goal of `a`.
Spread weaker_of(Spread a, const Spread& b);

}  // namespace cairn
