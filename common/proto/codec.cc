// The conversions that do more than copy a field. The build generates the other ones (generator/write_codecs.cc).
#include "common/proto/codec.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "common/base/bytes.h"
#include "common/proto/admin.capnp.h"
#include "common/proto/chunk.capnp.h"
#include "common/proto/codec_wire.h"
#include "common/proto/control.capnp.h"
#include "common/proto/events.capnp.h"
#include "common/proto/meta.capnp.h"
#include "common/proto/sessions.capnp.h"
#include "common/proto/trees.capnp.h"
#include "common/proto/types.capnp.h"

namespace cairn {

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

static void write(wire::MetaOp::Builder out, const MetaOp& in);
static void read(wire::MetaOp::Reader in, MetaOp& out);
static void write(wire::Origin::Builder out, const Origin& in);
static void read(wire::Origin::Reader in, Origin& out);

static void write(wire::JournalEntry::Builder out, const JournalEntry& in) {
  out.setAt(in.at);
  write(out.initOp(), in.op);
  if (in.origin != Origin()) write(out.initOrigin(), in.origin);
}

static void read(wire::JournalEntry::Reader in, JournalEntry& out) {
  read(in.getAt(), out.at);
  if (in.getOp().isJournal()) refuse("a metadata batch contains another one");
  read(in.getOp(), out.op);
  if (in.hasOrigin()) read(in.getOrigin(), out.origin);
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

#include "common/proto/changes.capnp.h"
#include "common/proto/codec_structs.h"  // uses the functions above

namespace cairn {
CAIRN_MESSAGES(CAIRN_DEFINE_CODEC)
}  // namespace cairn
