// Fuzzes the decoders for data that masters read from their disks and from one another: records, log entries, commands,
// stored replies, messages within the group. The first byte selects the decoder. Accepted data can be encoded and
// decoded again without changes.
#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "common/base/check.h"
#include "common/locks/inode_locks.h"
#include "common/namespace/posix_acl.h"
#include "master/consensus/log_record.h"
#include "master/consensus/raft_message.h"
#include "master/core/command_codec.h"
#include "master/events/event_list.h"
#include "master/namespace/changes/change_record.h"
#include "master/namespace/records.h"
#include "master/namespace/reply_codec.h"
#include "master/proto/log_entry.h"
#include "tests/fuzz/readers.h"

namespace cairn {
namespace {

template <class Record>
void record(std::string_view bytes) {
  Record once;
  if (!decode(bytes, once)) return;
  const std::string said = encode(once);
  Record twice;
  CHECK(decode(said, twice));
  CHECK(encode(twice) == said);
}

// These share a reader with the counters, so that the first bytes in the corpus keep their meaning.
void counters_and_trees(std::string_view bytes) {
  record<CounterRecord>(bytes);
  record<InodeLocks>(bytes);
  record<ChangeRecord>(bytes);
  (void)times_of_record(bytes);
  if (ClusterEvent once, twice; decode_event(bytes, once))
    CHECK(decode_event(encode_event(once), twice) && twice == once);
#define CAIRN_READ(type) record<type>(bytes);
  CAIRN_TREE_RECORDS(CAIRN_READ)
#undef CAIRN_READ
}

void command(std::string_view bytes) {
  Result<Command> once = decode_command(bytes);
  if (!once) return;
  const std::string said = encode_command(*once);
  Result<Command> twice = decode_command(said);
  CHECK(twice && encode_command(*twice) == said);
}

void log(std::string_view bytes) {
  (void)decode_segment_header(bytes);
  for (uint64_t generation : {0, 1})
    (void)read_record(bytes, generation);
  (void)decode_log_entry(bytes);
  (void)decode_log_entry_fields(bytes);
}

void group(std::string_view bytes) {
  (void)decode_raft_message(bytes);
  (void)decode_checkpoint_question(bytes);
}

void acl(std::string_view bytes) {
  Result<PosixAcl> once = PosixAcl::decode(bytes);
  if (!once) return;
  once->set_mode(0750);
  (void)once->restrict_to(0640);
  Result<PosixAcl> twice = PosixAcl::decode(once->encode());
  CHECK(twice && twice->entries() == once->entries());
}

void answer(std::string_view bytes) {
  (void)decode_reply(bytes);
}

constexpr std::array kReaders{Reader(record<InodeRecord>),
                              Reader(record<DentryRecord>),
                              Reader(record<CookieRecord>),
                              Reader(record<ChunkRef>),
                              Reader(record<ChunkRecord>),
                              Reader(record<SessionRecord>),
                              Reader(record<ServerRecord>),
                              Reader(record<GarbageRecord>),
                              Reader(record<OrphanRecord>),
                              Reader(record<WorkRecord>),
                              Reader(record<ClusterRecord>),
                              Reader(counters_and_trees),
                              Reader(command),
                              Reader(log),
                              Reader(group),
                              Reader(acl),
                              Reader(answer)};

}  // namespace
}  // namespace cairn

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  return cairn::run_reader(cairn::kReaders, data, size);
}
