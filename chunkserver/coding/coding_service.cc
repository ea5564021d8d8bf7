#include "chunkserver/coding/coding_service.h"

#include <algorithm>

#include "chunkserver/coding/new_piece.h"

namespace cairn {

namespace {

constexpr uint32_t kSampleBytes = 256 * kKiB;  // of each data part

// Whole blocks of the data part, which must not be empty.
PartLayout::Piece sample_of(const PartLayout& layout, uint8_t number, uint64_t seed) {
  const uint32_t size = padded(layout.part_bytes(number));
  const uint32_t length = std::min(size, kSampleBytes);
  const uint64_t places = (size - length) / kBlockSizeBytes + 1;
  return {number, static_cast<uint32_t>((seed >> 8 * number) % places * kBlockSizeBytes), length};
}

// The data parts after this one, as many as the code can lose besides it. So all parity parts are used.
uint16_t also_lost(const Code& code, uint8_t number) {
  uint16_t bits = 0;
  for (uint8_t i = 1; i < code.parity; ++i)
    bits |= static_cast<uint16_t>(1 << (number + i) % code.data);
  return bits;
}

}  // namespace

CodingService::CodingService(World& world, ChunkStore& store, ChunkAccess& access, ChunkPeers& peers,
                             ChunkCopier& copier, ReplicaIdentity self)
    : store_(store),
      access_(access),
      copier_(copier),
      self_(self),
      stored_(world, store, peers, self.server),
      coded_(world, stored_) {}

void CodingService::add_to(RpcServer& server) {
  add_handler(server, this, &CodingService::read);
  add_handler(server, this, &CodingService::map);
  add_handler(server, this, &CodingService::build);
  add_handler(server, this, &CodingService::check);
  add_handler(server, this, &CodingService::measure);
}

// ---- requests with a capability

Task<Result<SourcePtr>> CodingService::admit_reader(ChunkSource where, TimePoint deadline) {
  const Result<void> ready = co_await access_.wait_ready(deadline);
  if (!ready) co_return ready.error();
  const Result<Capability> allowed = access_.verify_reader(where.capability, where.chunk, where.version);
  if (!allowed) co_return allowed.error();
  co_return check_source(std::move(where));
}

Task<Result<Answer<ChunkReadReply>>> CodingService::read(CodedReadRequest request, RpcRequest raw) {
  const Result<SourcePtr> source = co_await admit_reader(std::move(request.source), raw.deadline);
  if (!source) co_return source.error();
  const uint64_t end = uint64_t{request.offset} + request.length;
  const auto begin = static_cast<uint32_t>(request.offset - request.offset % kBlockSizeBytes);
  if (request.length == 0 || end > kChunkSizeBytes || end - begin > kMaxPayloadBytes) {
    co_return Error(ErrorCode::kInvalid, "invalid read of " + std::to_string(request.length) + " bytes at offset " +
                                             std::to_string(request.offset));
  }
  Result<Blocks> blocks = co_await coded_.read(*source, begin, padded(static_cast<uint32_t>(end) - begin));
  if (!blocks) co_return blocks.error();
  ReadResult read = trim_blocks(std::move(*blocks), begin, (*source)->layout.chunk_bytes());
  co_return Answer<ChunkReadReply>{.reply = {read.offset, read.length, std::move(read.checksums)},
                                   .payload = std::move(read.data)};
}

Task<Result<ChunkMapReply>> CodingService::map(CodedMapRequest request, RpcRequest raw) {
  const Result<SourcePtr> source = co_await admit_reader(std::move(request.source), raw.deadline);
  if (!source) co_return source.error();
  const Result<BlockBits> bits = co_await coded_.map(*source);
  if (!bits) co_return bits.error();
  const ChunkSource& where = (*source)->where;
  co_return ChunkMapReply{.status = {.chunk = where.chunk,
                                     .version = where.version,
                                     .state = ChunkState::kSealed,
                                     .length = where.parts.length},
                          .data = ranges_of_bits(*bits, where.parts.length)};
}

// ---- orders from masters

Task<Result<RaiseVersionReply>> CodingService::build(BuildChunkRequest request, RpcRequest raw) {
  const Result<void> admitted = co_await access_.admit_order(request.header, raw.deadline);
  if (!admitted) co_return admitted.error();
  const Result<SourcePtr> source = check_source(std::move(request.source));
  if (!source) co_return source.error();
  const ChunkId target = request.target;
  if (is_part(target) &&
      (whole_of(target) != (*source)->where.chunk || part_number(target) >= (*source)->layout.code().parts())) {
    co_return Error(ErrorCode::kInvalid,
                    to_string(target) + " is not a part of chunk " + to_string((*source)->where.chunk));
  }
  const CopyChunkRequest order{
      .chunk = target, .version = request.version, .seal = request.seal, .bytes_per_second = request.bytes_per_second};
  auto piece = std::make_unique<NewPiece>(coded_, *source, target, OwnerHint{request.inode, request.index});
  const Result<ReplicaStatus> status =
      co_await copier_.copy(order, raw.deadline, raw.trace_id, std::move(piece), request.bytes_per_second_with_clients);
  if (!status) co_return status.error();
  co_return RaiseVersionReply{.status = *status, .incarnation = self_.incarnation};
}

Task<Result<EmptyReply>> CodingService::check(CheckPartsRequest request, RpcRequest raw) {
  const Result<void> admitted = co_await access_.admit_order(request.header, raw.deadline);
  if (!admitted) co_return admitted.error();
  const Result<SourcePtr> copy = check_source(std::move(request.copy));
  const Result<SourcePtr> parts = check_source(std::move(request.parts));
  if (!copy || !parts) co_return copy ? parts.error() : copy.error();
  const PartLayout& layout = (*parts)->layout;
  for (uint8_t number = 0; number < layout.code().data && layout.part_bytes(number) > 0; ++number) {
    const PartLayout::Piece sample = sample_of(layout, number, request.seed);
    const Result<Blocks> decoded = co_await coded_.decode(*parts, sample, also_lost(layout.code(), number));
    if (!decoded) co_return decoded.error();
    const Result<Blocks> copied = co_await coded_.read(*copy, number * layout.stride() + sample.offset, sample.length);
    if (!copied) co_return copied.error();
    if (copied->checksums != decoded->checksums)
      co_return Error(ErrorCode::kCorrupt,
                      "the parts of chunk " + to_string((*parts)->where.chunk) + " differ from its copy");
  }
  co_return EmptyReply{};
}

Task<Result<MeasureChunkReply>> CodingService::measure(MeasureChunkRequest request, RpcRequest raw) {
  const Result<void> admitted = co_await access_.admit_order(request.header, raw.deadline);
  if (!admitted) co_return admitted.error();
  const Result<uint32_t> shared = co_await store_.shared_bytes(request.chunk, request.version);
  if (!shared) co_return shared.error();
  const Result<ReplicaStatus> status = co_await store_.status(request.chunk);
  if (!status) co_return status.error();
  co_return MeasureChunkReply{.status = *status, .shared_bytes = *shared};
}

}  // namespace cairn
