#include "master/redundancy/spread.h"

#include <algorithm>
#include <functional>

#include "common/coding/code.h"

namespace cairn {

namespace {

constexpr size_t kPiecesJudged = 16;  // more than any chunk has
using Pieces = std::span<const ServerPlace* const>;

// The worst losses take the largest groups of pieces first. `group_of` names the group of a piece.
template <class GroupOf>
uint8_t fatal_losses(Pieces pieces, size_t needed, GroupOf group_of) {
  std::array<decltype(group_of(nullptr)), kPiecesJudged> groups{};
  std::array<uint8_t, kPiecesJudged> sizes{};
  size_t count = 0;
  for (const ServerPlace* piece : pieces) {
    const auto group = group_of(piece);
    const auto at = static_cast<size_t>(std::find(groups.begin(), groups.begin() + count, group) - groups.begin());
    if (at == count) groups.at(count++) = group;
    ++sizes.at(at);
  }
  std::sort(sizes.begin(), sizes.begin() + count, std::greater());
  uint8_t losses = 0;
  for (size_t left = pieces.size(); left >= needed; ++losses)
    left -= sizes.at(losses);
  return losses;
}

}  // namespace

std::string_view domain_at(std::string_view domain, size_t levels) {
  size_t end = 0;
  for (; levels > 0 && end < domain.size(); --levels)
    end = std::min(domain.find('/', domain.find_first_not_of('/', end)), domain.size());
  return domain.substr(0, end);
}

uint8_t Spread::fatal_at_goal() const {
  const std::optional<Code> code = code_of(goal);
  return code ? code->parity + 1 : goal.copies();
}

uint64_t Spread::packed() const {
  uint64_t packed = goal.byte();
  for (const uint8_t losses : fatal)
    packed = packed << 8 | losses;
  return packed;
}

Spread Spread::unpack(uint64_t packed) {
  Spread spread;
  for (size_t kind = kKinds; kind > 0; --kind, packed >>= 8)
    spread.fatal.at(kind - 1) = static_cast<uint8_t>(packed);
  spread.goal = Goal::from_byte(static_cast<uint8_t>(packed));
  return spread;
}

Spread spread_of(Goal goal, Pieces pieces) {
  pieces = pieces.first(std::min(pieces.size(), kPiecesJudged));
  const std::optional<Code> code = code_of(goal);
  const size_t needed = code ? code->data : 1;
  Spread spread{.goal = goal};
  if (pieces.size() < needed) return spread;
  spread.fatal[Spread::kPiece] = static_cast<uint8_t>(pieces.size() - needed + 1);
  spread.fatal[Spread::kServer] = fatal_losses(pieces, needed, [](const ServerPlace* piece) { return piece; });
  spread.fatal[Spread::kMachine] =
      fatal_losses(pieces, needed, [](const ServerPlace* piece) { return piece->machine; });

  // The first lost domain may take all pieces without a domain along.
  std::array<const ServerPlace*, kPiecesJudged> named{};
  const auto has_domain = [](const ServerPlace* piece) { return !piece->domain.empty(); };
  const Pieces in_domains(named.begin(), std::ranges::copy_if(pieces, named.begin(), has_domain).out);
  for (size_t level = 0; level < Spread::kDomainLevels; ++level) {
    const auto domain_of = [level](const ServerPlace* piece) { return domain_at(piece->domain, level + 1); };
    spread.fatal.at(Spread::kDomain + level) = std::max<uint8_t>(fatal_losses(in_domains, needed, domain_of), 1);
  }
  return spread;
}

}  // namespace cairn
