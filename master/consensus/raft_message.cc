#include "master/consensus/raft_message.h"

#include <algorithm>

#include "common/base/bytes.h"

namespace cairn {

namespace {
constexpr uint8_t kMessageVersion = 1;
enum Flags : uint8_t { kVoteGranted = 1, kPreVote = 2, kDisruptLeader = 4 };
// The upper half of the flags holds the apply level up to 15. The rest of a higher level is in the upper byte of the
// features.
constexpr int kApplyLevelShift = 4;
constexpr uint8_t kLevelInFlagsMax = 15;
constexpr int kLevelRestShift = 8;
constexpr uint64_t kMaxEntries = 4096;  // in one message; a limit for the reader

Error bad(const char* what) {
  return Error(ErrorCode::kBadMessage, std::string("invalid message from another master: ") + what);
}

bool is_known(int type) {
  return (type >= CAIRN_RAFT_MESSAGE_APPEND_ENTRIES && type <= CAIRN_RAFT_MESSAGE_TIMEOUT_NOW) ||
         (type >= kReadProbe && type <= kRemoved);
}
}  // namespace

std::string encode_raft_message(const RaftMessage& message) {
  size_t size = 128 + message.from_address.size();
  for (const RaftMessage::Entry& entry : message.entries)
    size += entry.payload.size() + 16;
  ByteWriter out(size);
  out.u8(kMessageVersion);
  out.u8(static_cast<uint8_t>(message.core.type));
  out.u64(message.cluster.value);
  out.u64(message.from.value);
  out.string(message.from_address);
  out.u64(message.to.value);
  out.u64(message.core.term);
  out.u64(message.core.index);
  out.u64(message.core.log_term);
  out.u64(message.core.commit);
  out.u64(message.core.rejected);
  uint8_t flags = 0;
  if (message.core.vote_granted) flags |= kVoteGranted;
  if (message.core.pre_vote) flags |= kPreVote;
  if (message.core.disrupt_leader) flags |= kDisruptLeader;
  const uint8_t level_in_flags = std::min(message.apply_level, kLevelInFlagsMax);
  out.u8(static_cast<uint8_t>(flags | level_in_flags << kApplyLevelShift));
  out.u16(static_cast<uint16_t>(message.core.features | (message.apply_level - level_in_flags) << kLevelRestShift));
  out.u16(message.core.capacity_kib);
  out.varint(message.entries.size());
  for (const RaftMessage::Entry& entry : message.entries) {
    out.u64(entry.term);
    out.u8(entry.type);
    out.string(entry.payload);
  }
  return out.take();
}

Result<RaftMessage> decode_raft_message(std::string_view bytes) {
  ByteReader in(bytes);
  uint8_t version = in.u8();
  if (!in.ok()) return bad("empty");
  if (version != kMessageVersion) {
    return Error(ErrorCode::kNotSupported,
                 "a message from another master has version " + std::to_string(version) + "; this one supports only 1");
  }
  RaftMessage message;
  message.core.type = in.u8();
  message.cluster = ClusterId(in.u64());
  message.from = MasterId(in.u64());
  message.from_address = std::string(in.string());
  message.to = MasterId(in.u64());
  message.core.term = in.u64();
  message.core.index = in.u64();
  message.core.log_term = in.u64();
  message.core.commit = in.u64();
  message.core.rejected = in.u64();
  uint8_t flags = in.u8();
  message.core.vote_granted = (flags & kVoteGranted) != 0;
  message.core.pre_vote = (flags & kPreVote) != 0;
  message.core.disrupt_leader = (flags & kDisruptLeader) != 0;
  const uint16_t features = in.u16();
  message.apply_level = static_cast<uint8_t>((flags >> kApplyLevelShift) + (features >> kLevelRestShift));
  message.core.features = static_cast<uint8_t>(features);
  message.core.capacity_kib = in.u16();
  uint64_t count = in.varint();
  if (!in.ok() || count > kMaxEntries) return bad("truncated, or too many entries");
  for (uint64_t i = 0; i < count && in.ok(); ++i) {
    RaftMessage::Entry entry;
    entry.term = in.u64();
    entry.type = in.u8();
    entry.payload = in.string();
    if (entry.term == 0 || entry.type < CAIRN_RAFT_COMMAND || entry.type > CAIRN_RAFT_CHANGE)
      return bad("an entry has an unknown type or no term");
    message.entries.push_back(entry);
  }
  if (!in.ok() || !in.at_end()) return bad("wrong length");
  if (!message.from || !message.to || message.core.term == 0) return bad("sender, receiver or term is missing");
  // libraft would refuse it, and the master would end.
  if (!is_known(message.core.type)) return bad("unknown type");
  message.core.n_entries = static_cast<uint32_t>(message.entries.size());
  return message;
}

std::string encode_checkpoint_question(const CheckpointQuestion& question) {
  ByteWriter out;
  out.u8(kMessageVersion);
  out.u8(question.part ? 1 : 0);
  out.u64(question.cluster.value);
  out.u64(question.to.value);
  out.u64(question.index);
  out.u64(question.term);
  out.string(question.file);
  out.u64(question.offset);
  out.u32(question.length);
  return out.take();
}

Result<CheckpointQuestion> decode_checkpoint_question(std::string_view bytes) {
  ByteReader in(bytes);
  uint8_t version = in.u8();
  if (in.ok() && version != kMessageVersion)
    return Error(ErrorCode::kNotSupported,
                 "unsupported version of another master's checkpoint request: " + std::to_string(version));
  CheckpointQuestion question;
  question.part = in.u8() != 0;
  question.cluster = ClusterId(in.u64());
  question.to = MasterId(in.u64());
  question.index = in.u64();
  question.term = in.u64();
  question.file = std::string(in.string());
  question.offset = in.u64();
  question.length = in.u32();
  if (!in.ok() || !in.at_end()) return bad("the checkpoint request has the wrong length");
  return question;
}

}  // namespace cairn
