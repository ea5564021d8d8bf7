#include "master/namespace/reply_codec.h"

#include "common/base/error_from_text.h"
#include "common/locks/inode_locks.h"
#include "master/namespace/record_codec.h"

namespace cairn {

using namespace record_codec;

namespace {

constexpr uint8_t kReplyFormat = 1;
constexpr uint8_t kFormatWithConflict = 2;  // format 1, then the conflicting lock
constexpr uint8_t kFormatOfJournal = 3;     // format 1, then inode numbers and the results of a journal
constexpr uint8_t kFormatWithEscrow = 4;    // format 1, then the amount

void visit_grant(auto& io, ChunkGrant& grant) {
  io.fixed(grant.chunk.value);
  io(grant.version);
  io.fixed(grant.min_copies);
  io.list(grant.replicas, [&](ReplicaAddress& replica) {
    io.fixed(replica.server.value);
    io(replica.address);
  });
}

// All fields except the conflicting lock.
void visit_reply(auto& io, MutationReply& reply, uint8_t format) {
  for (Attributes* attributes : {&reply.attributes, &reply.parent, &reply.new_parent, &reply.replaced}) {
    io(attributes->inode);
    if (attributes->inode) visit_attributes(io, *attributes);
  }
  io.list(reply.grants, [&](ChunkGrant& grant) { visit_grant(io, grant); });
  if (format == kFormatWithEscrow) io(reply.escrow.bytes, reply.escrow.files);
  if (format != kFormatOfJournal) return;
  io(reply.first_inode, reply.inode_count);
  io.list(reply.refusals, [&](MutationReply::Refusal& refusal) {
    io(refusal.entry);
    io.fixed(refusal.error);
    io(refusal.context);
  });
  io.list(reply.touched, [&](Attributes& touched) { io(touched.inode); });
}

uint8_t format_of(const Result<MutationReply>& reply) {
  if (!reply) return kReplyFormat;
  if (reply->conflict) return kFormatWithConflict;
  if (reply->escrow != Amount{}) return kFormatWithEscrow;
  return reply->first_inode || !reply->refusals.empty() || !reply->touched.empty() ? kFormatOfJournal : kReplyFormat;
}

}  // namespace

std::string encode_reply(const Result<MutationReply>& reply) {
  FieldEncoder io(256 + (reply ? reply->grants.size() * 128 : 0));
  const uint8_t format = format_of(reply);
  const uint16_t code = reply ? 0 : static_cast<uint16_t>(reply.error().code);
  io.fixed(format, code);
  if (!reply) {
    io(reply.error().context);
    return io.take();
  }
  visit_reply(io, const_cast<MutationReply&>(*reply), format);  // an encoder only reads
  if (format == kFormatWithConflict) {
    InodeLocks locks;
    locks.add(*reply->conflict);
    io.nested(locks);
  }
  return io.take();
}

Result<Result<MutationReply>> decode_reply(std::string_view bytes) {
  FieldDecoder io(bytes, FieldDecoder::Mode::kLenient);
  uint8_t format = 0;
  uint16_t code = 0;
  io.fixed(format, code);
  if (format < kReplyFormat || format > kFormatWithEscrow)
    return Error(ErrorCode::kCorrupt, "stored reply: unknown format");
  if (code != 0) {
    std::string context;
    io(context);
    if (Result<void> done = io.finish("stored reply"); !done) return done.error();
    return Result<Result<MutationReply>>(std::in_place, error_from_text(code, std::move(context)));
  }
  MutationReply reply;
  visit_reply(io, reply, format);
  if (format == kFormatWithConflict) {
    std::string conflict;
    io(conflict);
    InodeLocks locks;
    if (Result<void> read = decode(conflict, locks); !read) return read.error();
    if (locks.empty()) return Error(ErrorCode::kCorrupt, "stored reply: no conflict");
    reply.conflict = locks.all().front();
  }
  if (Result<void> done = io.finish("stored reply"); !done) return done.error();
  return Result<Result<MutationReply>>(std::in_place, std::move(reply));
}

}  // namespace cairn
