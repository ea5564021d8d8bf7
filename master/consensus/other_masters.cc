#include "master/consensus/other_masters.h"

#include <algorithm>
#include <utility>

#include "common/base/log.h"

namespace cairn {

namespace {
constexpr Duration kReportInterval = std::chrono::seconds(10);
}

std::optional<RaftMessage> OtherMasters::take(std::string_view bytes) {
  Result<RaftMessage> message = decode_raft_message(bytes);
  if (!message) {
    report(message.error().message());
    return std::nullopt;
  }
  if (is_from_replaced_group(*message)) {
    tell_removed(*message);
    return std::nullopt;
  }
  const std::string fault = find_fault(*message);
  if (!fault.empty()) {
    report(fault);
    return std::nullopt;
  }
  heard_[message->from] = {.at = clock_.now(), .apply_level = message->apply_level};
  const int type = message->core.type;
  if (type == kRemoved) {
    on_removed(*message);
    return std::nullopt;
  }
  if (removal_) {
    // The sender's group was replaced, too. Together, its masters could still elect a leader, and some clients would
    // follow it.
    if (message->core.term < removal_->term) return std::nullopt;
    if (type == CAIRN_RAFT_MESSAGE_APPEND_ENTRIES || type == CAIRN_RAFT_MESSAGE_INSTALL_SNAPSHOT) removal_.reset();
  }
  if (type == CAIRN_RAFT_MESSAGE_REQUEST_VOTE && steps_.leading() && !steps_.is_member(message->from)) {
    tell_removed(*message);
    return std::nullopt;
  }
  return std::move(*message);
}

// Whether this master's group has replaced the sender's in a recovery.
bool OtherMasters::is_from_replaced_group(const RaftMessage& message) const {
  return message.cluster == self_.cluster && message.from != self_.master && message.to != self_.master &&
         message.core.term < steps_.term() && steps_.is_member(self_.master);
}

// Why the message is not meant for this master; empty if it is.
std::string OtherMasters::find_fault(const RaftMessage& message) const {
  if (message.cluster != self_.cluster) {
    return "master " + to_string(message.from) + " at " + message.from_address + " belongs to cluster " +
           to_string(message.cluster);
  }
  if (message.from == self_.master) {
    return "the master at " + message.from_address + " has the same id as this one, " + to_string(self_.master) +
           ": its directory was probably copied. Stop it, empty its directory and add it again";
  }
  if (message.to != self_.master) {
    return "the master at " + message.from_address + " sent a message for master " + to_string(message.to) +
           ", which had this address before; remove that master from the group";
  }
  return {};
}

void OtherMasters::report(const std::string& fault) {
  if (reported_ && clock_.now() - *reported_ < kReportInterval) return;
  reported_ = clock_.now();
  log_error("master.strange_message", "error={}", quoted(fault));
}

void OtherMasters::tell_removed(const RaftMessage& message) {
  send_(message.from, message.from_address, {.core = {.type = kRemoved, .term = steps_.term()}});
}

void OtherMasters::on_removed(const RaftMessage& message) {
  if (removal_ && removal_->term > message.core.term) return;
  if (!removal_) log_error("master.removed", "by={}", message.from_address);
  removal_ = {.term = message.core.term, .by = message.from, .address = message.from_address};
}

std::vector<GroupMember> OtherMasters::members() const {
  std::vector<GroupMember> members = steps_.members();
  for (GroupMember& member : members) {
    if (member.master == self_.master) {
      member.apply_level = kApplyLevel;
    } else if (const auto heard = heard_.find(member.master); heard != heard_.end()) {
      member.silent_ms = static_cast<uint64_t>((clock_.now() - heard->second.at) / 1ms);
      member.apply_level = heard->second.apply_level;
    } else {
      member.silent_ms = UINT64_MAX;
    }
  }
  return members;
}

}  // namespace cairn
