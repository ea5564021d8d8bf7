// Converts the structs with $byHand in the schemas. codec_structs.h contains the other ones (codec_generator.cc).
#include "common/proto/codec.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "common/base/bytes.h"
#include "common/proto/admin.capnp.h"
#include "common/proto/chunk.capnp.h"
#include "common/proto/codec_wire.h"
#include "common/proto/control.capnp.h"
#include "common/proto/meta.capnp.h"
#include "common/proto/sessions.capnp.h"
#include "common/proto/trees.capnp.h"
#include "common/proto/types.capnp.h"

namespace cairn {

// ---------------------------------------------------------------- operations with a list of holders

// A list of all possible sessions fits into a log command only in the compact form.
template <class Builder>
static void write_holders(Builder out, const std::vector<SessionId>& holders) {
  if (holders.size() <= kHoldersListedMax) {
    write(out.initHolders(count(holders)), holders);
    return;
  }
  std::vector<SessionId> ascending = holders;
  std::ranges::sort(ascending);
  ByteWriter bytes;
  uint64_t before = 0;
  for (SessionId holder : ascending)
    bytes.varint(holder.value - std::exchange(before, holder.value));
  out.setManyHolders(wire_of(bytes.str()));
}

template <class Reader>
static void read_holders(Reader in, std::vector<SessionId>& out) {
  read(in.getHolders(), out);
  if (!in.hasManyHolders()) return;
  const capnp::Data::Reader many = in.getManyHolders();
  ByteReader bytes({many.asChars().begin(), many.size()});
  for (uint64_t before = 0; !bytes.at_end();) {
    before += bytes.varint();
    if (!bytes.ok() || out.size() == kMaxListItems) refuse("a list of holders is damaged or too long");
    out.push_back(SessionId{before});
  }
}

static void write(wire::UnlinkOp::Builder out, const UnlinkOp& in) {
  out.setParent(wire_of(in.parent));
  out.setName(wire_of(in.name));
  write_holders(out, in.holders);
  out.setHasBy(in.by.has_value());
  out.setBy(in.by.value_or(0));
}

static void read(wire::UnlinkOp::Reader in, UnlinkOp& out) {
  read(in.getParent(), out.parent);
  read(in.getName(), out.name);
  read_holders(in, out.holders);
  if (in.getHasBy()) out.by = in.getBy();
}

static void write(wire::RenameOp::Builder out, const RenameOp& in) {
  out.setParent(wire_of(in.parent));
  out.setName(wire_of(in.name));
  out.setNewParent(wire_of(in.new_parent));
  out.setNewName(wire_of(in.new_name));
  out.setNoReplace(in.no_replace);
  out.setExchange(in.exchange);
  out.setWhiteout(in.whiteout);
  out.setKeepsPlace(in.keeps_place);
  write_holders(out, in.holders);
  out.setHasBy(in.by.has_value());
  out.setBy(in.by.value_or(0));
}

static void read(wire::RenameOp::Reader in, RenameOp& out) {
  read(in.getParent(), out.parent);
  read(in.getName(), out.name);
  read(in.getNewParent(), out.new_parent);
  read(in.getNewName(), out.new_name);
  read(in.getNoReplace(), out.no_replace);
  read(in.getExchange(), out.exchange);
  read(in.getWhiteout(), out.whiteout);
  read(in.getKeepsPlace(), out.keeps_place);
  read_holders(in, out.holders);
  if (in.getHasBy()) out.by = in.getBy();
}

// ---------------------------------------------------------------- metadata batches

static void write(wire::MetaOp::Builder out, const MetaOp& in);
static void read(wire::MetaOp::Reader in, MetaOp& out);

static void write(wire::JournalOp::Entry::Builder out, const JournalEntry& in) {
  out.setAt(in.at);
  write(out.initOp(), in.op);
}

static void read(wire::JournalOp::Entry::Reader in, JournalEntry& out) {
  read(in.getAt(), out.at);
  if (in.getOp().isJournal()) refuse("a metadata batch contains another one");
  read(in.getOp(), out.op);
}

// ---------------------------------------------------------------- others

static void write(wire::DeleteChunksRequest::Item::Builder out, const std::pair<ChunkId, uint64_t>& in) {
  out.setChunk(wire_of(in.first));
  out.setVersion(in.second);
}

static void read(wire::DeleteChunksRequest::Item::Reader in, std::pair<ChunkId, uint64_t>& out) {
  read(in.getChunk(), out.first);
  read(in.getVersion(), out.second);
}

// The schema has a number for it.
static uint8_t wire_of(ExportRule::Squash squash) {
  return static_cast<uint8_t>(squash);
}

static void read(uint8_t in, ExportRule::Squash& out) {
  if (in > static_cast<uint8_t>(ExportRule::Squash::kAll)) refuse("unknown user mapping of an export");
  out = static_cast<ExportRule::Squash>(in);
}

}  // namespace cairn

#include "common/proto/codec_structs.h"  // uses the functions above

namespace cairn {
CAIRN_MESSAGES(CAIRN_DEFINE_CODEC)
}  // namespace cairn
