#include "master/access/client_access.h"

#include <algorithm>
#include <arpa/inet.h>
#include <array>
#include <cctype>
#include <optional>
#include <string_view>
#include <utility>

#include "common/base/quantity.h"
#include "common/namespace/actor.h"

namespace cairn {

namespace {

// IPv4 addresses are stored as IPv4-mapped IPv6 addresses.
using Ip = std::array<uint8_t, 16>;

struct Network {
  Ip address{};
  unsigned bits = 128;  // length of the prefix
};

std::optional<Ip> parse_ip(const std::string& text) {
  Ip ip{};
  if (inet_pton(AF_INET6, text.c_str(), ip.data()) == 1) return ip;
  std::array<uint8_t, 4> v4{};
  if (inet_pton(AF_INET, text.c_str(), v4.data()) != 1) return std::nullopt;
  ip = {};
  ip[10] = ip[11] = 0xff;
  std::ranges::copy(v4, ip.begin() + 12);
  return ip;
}

std::optional<Network> parse_network(std::string_view text) {
  const size_t slash = text.find('/');
  const std::string address(text.substr(0, slash));
  std::optional<Ip> ip = parse_ip(address);
  if (!ip) return std::nullopt;
  Network network{.address = *ip};
  if (slash == text.npos) return network;
  const unsigned most = address.contains(':') ? 128 : 32;
  const std::optional<unsigned> given = parse_decimal<unsigned>(text.substr(slash + 1));
  if (!given || *given > most) return std::nullopt;
  network.bits = 128 - most + *given;
  return network;
}

bool contains(const Network& network, const Ip& ip) {
  for (unsigned bit = 0; bit < network.bits; ++bit) {
    const uint8_t mask = 0x80 >> (bit % 8);
    if ((network.address[bit / 8] ^ ip[bit / 8]) & mask) return false;
  }
  return true;
}

// How specifically a rule names the client. Higher is more specific; 0: the rule does not apply.
unsigned closeness(const std::string& named, const ClientName& client) {
  constexpr unsigned kByNetwork = 2;
  constexpr unsigned kByName = 1000;
  if (named == "*") return 1;
  if (std::optional<Network> network = parse_network(named)) {
    std::optional<Ip> ip = parse_ip(client.host);
    return ip && contains(*network, *ip) ? kByNetwork + network->bits : 0;
  }
  return !named.empty() && named == client.certificate ? kByName : 0;
}

// Names the first few of the chosen exports. The text must fit into the reply to a command, beside a full page.
std::string chosen_export_names(const std::map<InodeId, ExportRule>& rules, const auto& is_chosen) {
  constexpr size_t kNamedMax = 3, kNameBytesMax = 150;
  std::string names;
  size_t count = 0;
  for (const auto& [top, rule] : rules) {
    if (!is_chosen(rule) || ++count > kNamedMax) continue;
    names += (count > 1 ? " and " : "") + export_name(rule).substr(0, kNameBytesMax);
  }
  return count > kNamedMax ? names + " and " + std::to_string(count - kNamedMax) + " more" : names;
}

}  // namespace

User mapped_user(const ActsAs& as, User user) {
  const std::optional<Actor> actor = Actor::of(as);
  if (!actor) return user;
  std::erase_if(user.groups, [&](uint32_t group) { return !actor->is_in(group); });
  if (as.squash == ExportRule::Squash::kAll) user.groups = as.groups;
  return {.uid = actor->uid_for(user.uid), .gid = actor->gid_for(user.gid), .groups = std::move(user.groups)};
}

std::string export_name(const ExportRule& rule) {
  return "the export of " + rule.path + " to " + (rule.client == "*" ? "'*'" : rule.client);
}

std::map<InodeId, ExportRule> closest_rules(const ExportRules& rules, const ClientName& client) {
  std::map<InodeId, ExportRule> closest;
  std::map<InodeId, unsigned> best;
  for (const ExportRule& rule : rules) {
    const unsigned close = closeness(rule.client, client);
    if (close <= best[rule.directory]) continue;
    best[rule.directory] = close;
    closest.insert_or_assign(rule.directory, rule);
  }
  return closest;
}

// Of two networks that overlap, one contains the other.
std::optional<ClientName> client_of_both(const std::string& one, const std::string& other) {
  ClientName client;
  unsigned bits = 0;
  for (const std::string& named : {one, other}) {
    const std::optional<Network> network = parse_network(named);
    if (!network && named != "*") client.certificate = named;
    if (!network || network->bits < bits) continue;
    bits = network->bits;
    client.host = named.substr(0, named.find('/'));
  }
  if (closeness(one, client) == 0 || closeness(other, client) == 0) return std::nullopt;
  return client;
}

ClientAccess::ClientAccess(const ExportRules& rules, const ClientName& client) : rules_(closest_rules(rules, client)) {
  // Remove rules that only repeat the one for the root.
  const ExportRule* top = rule_of(kRootInode);
  auto repeats = [top](const auto& one) { return same_rights(top, &one.second); };
  if (top && std::ranges::all_of(rules_, repeats))
    std::erase_if(rules_, [](const auto& one) { return one.first != kRootInode; });
}

bool ClientAccess::everything() const {
  const ExportRule* top = rules_.size() == 1 ? rule_of(kRootInode) : nullptr;
  return top && !top->read_only && top->squash == ExportRule::Squash::kNobody;
}

bool ClientAccess::equals(const ClientAccess& other) const {
  return std::ranges::equal(rules_, other.rules_, [](const auto& a, const auto& b) {
    return a.first == b.first && same_rights(&a.second, &b.second);
  });
}

std::optional<ActsAs> ClientAccess::acts_as() const {
  if (rules_.empty()) return ActsAs{};
  ActsAs first = cairn::acts_as(rules_.begin()->second);
  const bool always = std::ranges::all_of(rules_, [&](const auto& one) { return cairn::acts_as(one.second) == first; });
  return always ? std::optional(std::move(first)) : std::nullopt;
}

User ClientAccess::mapped(User user) const {
  if (const std::optional<ActsAs> as = acts_as()) return mapped_user(*as, std::move(user));
  const auto maps_all = [](const auto& one) { return one.second.squash == ExportRule::Squash::kAll; };
  if (user.uid == 0 || std::ranges::any_of(rules_, maps_all)) return {.uid = kUnknownUser, .gid = kUnknownUser};
  std::erase(user.groups, 0u);
  return {.uid = user.uid, .gid = user.gid == 0 ? kUnknownUser : user.gid, .groups = std::move(user.groups)};
}

std::string ClientAccess::restriction(const User& user) const {
  const User acting = mapped(user);
  if (acting.uid == user.uid && acting.admin == user.admin) return "";
  const std::string names = chosen_export_names(rules_, [&user](const ExportRule& rule) {
    return rule.squash == ExportRule::Squash::kAll ||
           (rule.squash == ExportRule::Squash::kRoot && (user.admin || user.uid == 0));
  });
  if (user.admin) return "this client has no administrator, because users are mapped by " + names;
  return "you are mapped to another user by " + names;
}

std::string ClientAccess::confinement() const {
  if (nothing()) return "nothing is exported to this client";
  const ExportRule open = open_to_all();
  const bool has_open_root = same_rights(rule_of(kRootInode), &open);
  const auto confines = [&](const ExportRule& rule) { return !has_open_root || !same_rights(&rule, &open); };
  return "this client is restricted by " + chosen_export_names(rules_, confines);
}

const ExportRule* ClientAccess::rule_of(InodeId directory) const {
  auto found = rules_.find(directory);
  return found == rules_.end() ? nullptr : &found->second;
}

bool same_rights(const ExportRule* a, const ExportRule* b) {
  if (!a || !b) return a == b;
  return a->read_only == b->read_only && acts_as(*a) == acts_as(*b);
}

bool is_narrower(const ExportRule* before, const ExportRule* after) {
  if (!before) return false;
  if (!after) return true;
  if (after->read_only && !before->read_only) return true;
  if (after->squash == ExportRule::Squash::kNobody) return false;
  return before->squash != after->squash || before->uid != after->uid || before->gid != after->gid ||
         before->groups != after->groups;
}

Result<void> check_client(const std::string& client) {
  const bool looks_like_network = client.contains('/') || client.contains(':');
  if (client.empty()) return Error(ErrorCode::kInvalid, "no client was given");
  if (looks_like_network && !parse_network(client))
    return Error(ErrorCode::kInvalid, client + ": write a network as 10.0.0.0/8 or fd00::/8");
  // A restriction that can match no client would leave the export above it in force.
  const auto in_name = [](unsigned char c) { return std::isalnum(c) || c == '.' || c == '-' || c == '_'; };
  if (!looks_like_network && client != "*" && !std::ranges::all_of(client, in_name)) {
    return Error(
        ErrorCode::kInvalid,
        "'" + client + "' matches no client: use one certificate's name, a network such as 10.0.0.0/8, or '*'");
  }
  return {};
}

}  // namespace cairn
