#include "master/survival/loss_layout.h"

#include <algorithm>
#include <fmt/format.h>
#include <ranges>
#include <utility>

#include "common/coding/code.h"

namespace cairn {

namespace {

bool is_present(const JudgedServer& server) {
  return server.presence == JudgedServer::Presence::kPresent;
}

std::string_view domain_of_kind(const JudgedServer& server, size_t kind) {
  return domain_at(server.place.domain, kind - Spread::kDomain + 1);
}

uint8_t survived(uint8_t fatal) {
  return static_cast<uint8_t>(std::max(fatal - 1, 0));
}

void raise_to(uint8_t& fatal, uint8_t least) {
  fatal = std::max(fatal, least);
}

}  // namespace

Spread weaker_of(Spread a, const Spread& b) {
  for (size_t kind = 0; kind < Spread::kKinds; ++kind)
    a.fatal.at(kind) = std::min(a.fatal.at(kind), b.fatal.at(kind));
  return a;
}

LossLayout::LossLayout(std::map<ServerId, JudgedServer> servers) : servers_(std::move(servers)) {
  find_domain_kinds();
  count_absent();
  shared_disks_ = may_servers_share_disks();
}

void LossLayout::find_domain_kinds() {
  std::set<uint64_t> machines;
  for (const auto& [id, server] : servers_)
    machines.insert(server.place.machine);
  size_t wider_domains = 1;
  for (size_t kind = Spread::kDomain; kind < Spread::kKinds; ++kind) {
    std::map<std::string_view, uint64_t> first_member;
    std::map<uint64_t, std::string_view> first_domain;
    bool groups = false;
    has_whole_machines_.at(kind) = true;
    for (const auto& [id, server] : servers_) {
      if (server.place.domain.empty()) continue;
      const std::string_view domain = domain_of_kind(server, kind);
      if (first_domain.try_emplace(server.place.machine, domain).first->second != domain)
        has_whole_machines_.at(kind) = false;
      if (server.presence == JudgedServer::Presence::kRemoved) continue;
      const uint64_t member = machines.size() == 1 ? id.value : server.place.machine;
      groups = first_member.try_emplace(domain, member).first->second != member || groups;
    }
    if (groups && first_member.size() > wider_domains) domain_kinds_.push_back(kind);
    wider_domains = std::max(wider_domains, first_member.size());
  }
}

void LossLayout::count_absent() {
  std::set<uint64_t> machines;
  std::set<std::pair<size_t, std::string_view>> domains;
  for (const auto& [id, server] : servers_) {
    if (is_present(server) || server.presence == JudgedServer::Presence::kDownAndRead) continue;
    ++absent_[Spread::kServer];
    absent_[Spread::kMachine] += machines.insert(server.place.machine).second;
    for (size_t kind = Spread::kDomain; kind < Spread::kKinds; ++kind)
      absent_.at(kind) += domains.emplace(kind, domain_of_kind(server, kind)).second;
  }
}

bool LossLayout::may_servers_share_disks() const {
  std::map<uint64_t, std::set<uint64_t>> machines;  // with the disks so far; empty: one of them is not known
  for (const JudgedServer& server : servers_ | std::views::values | std::views::filter(is_present)) {
    std::set<uint64_t> disks = server.disks;
    if (!disks.empty()) disks.insert(server.members.begin(), server.members.end());
    const auto [machine, first] = machines.try_emplace(server.place.machine, disks);
    if (first) continue;
    if (machine->second.empty() || disks.empty()) return true;
    for (const uint64_t disk : disks) {
      if (!machine->second.insert(disk).second) return true;
    }
  }
  return false;
}

// The longest name is one that has this level.
std::string_view LossLayout::example_of(size_t kind) const {
  const auto rank = [](std::string_view domain) { return std::pair(-std::ranges::count(domain, '/'), domain); };
  std::string_view example;
  for (const auto& [id, server] : servers_) {
    const std::string_view domain = domain_of_kind(server, kind);
    if (!domain.empty() && (example.empty() || rank(domain) < rank(example))) example = domain;
  }
  return example;
}

std::string LossLayout::name_of(size_t kind, size_t count) const {
  const char* plural = count == 1 ? "" : "s";
  if (kind >= Spread::kDomain) return fmt::format("{} domain{} like \"{}\"", count, plural, example_of(kind));
  const char* name = kind == Spread::kMachine ? "machine" : kind == Spread::kServer ? "chunkserver" : "disk";
  return fmt::format("{} {}{}", count, name, plural);
}

// Each kind first loses the groups with an absent server. Then narrower kinds gain from wider ones: ten servers that
// are down in one rack cost one rack, and so at most one machine.
Spread LossLayout::without_absent(Spread spread) const {
  if (!has_unread_absent()) return spread;
  auto& fatal = spread.fatal;
  const bool doubled = fatal[Spread::kPiece] > fatal[Spread::kServer];
  const size_t on_one_server = !doubled ? 1 : fatal[Spread::kServer] > 1 ? fatal[Spread::kPiece] - 1 : kPartsMax;
  for (size_t kind = 0; kind < Spread::kKinds; ++kind) {
    const size_t lost = kind == Spread::kPiece ? absent_[Spread::kServer] * on_one_server : absent_.at(kind);
    fatal.at(kind) = static_cast<uint8_t>(fatal.at(kind) - std::min<size_t>(fatal.at(kind), lost));
  }
  if (std::ranges::max(fatal) == 0) return spread;
  for (size_t kind = Spread::kDomain; kind < Spread::kKinds; ++kind) {
    raise_to(fatal.at(kind), kind == Spread::kDomain ? 1 : fatal.at(kind - 1));
    raise_to(fatal[Spread::kMachine], has_whole_machines_.at(kind) ? fatal.at(kind) : 1);
  }
  raise_to(fatal[Spread::kServer], std::max(fatal[Spread::kMachine], fatal.back()));
  raise_to(fatal[Spread::kPiece], fatal[Spread::kServer]);
  return spread;
}

Losses LossLayout::losses_of(const Spread& spread, bool parts_apart) const {
  const size_t like_a_disk = shared_disks_ ? Spread::kMachine : parts_apart ? Spread::kPiece : Spread::kServer;
  Losses losses{.readable = spread.fatal[Spread::kPiece] > 0,
                .disks = survived(spread.fatal.at(like_a_disk)),
                .chunkservers = survived(spread.fatal[Spread::kServer]),
                .machines = survived(spread.fatal[Spread::kMachine])};
  for (const size_t kind : domain_kinds_) {
    losses.domains.push_back({.level = static_cast<uint8_t>(kind - Spread::kDomain + 1),
                              .count = survived(spread.fatal.at(kind)),
                              .example = std::string(example_of(kind))});
  }
  return losses;
}

bool LossLayout::are_parts_apart() const {
  const auto keeps_apart = [](const JudgedServer& server) { return !is_present(server) || server.parts_apart; };
  return std::ranges::all_of(servers_ | std::views::values, keeps_apart);
}

bool LossLayout::would_parts_be_apart() const {
  const auto has_disks = [](const JudgedServer& server) {
    return !is_present(server) || server.draining || server.disks.size() > 1;
  };
  return !shared_disks_ && std::ranges::all_of(servers_ | std::views::values, has_disks);
}

}  // namespace cairn
