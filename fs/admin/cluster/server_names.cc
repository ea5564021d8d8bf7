#include "fs/admin/cluster/server_names.h"

#include <fmt/core.h>
#include <ranges>
#include <strings.h>

#include "common/runtime/transport.h"

namespace cairn {

namespace {

constexpr size_t kCandidatesListedMax = 10;  // `cairn status` lists all

std::string list_candidates(const std::vector<ServerName>& servers) {
  std::string list;
  for (const ServerName& server : servers | std::views::take(kCandidatesListedMax))
    list += fmt::format("{}{} ({})", list.empty() ? "" : ", ", server.id, short_address(server.address));
  if (servers.size() > kCandidatesListedMax)
    list += fmt::format(" and {} more (cairn status)", servers.size() - kCandidatesListedMax);
  return list;
}

}  // namespace

Result<size_t> find_by_name(const std::vector<ServerName>& servers, const std::string& typed, std::string_view kind) {
  const Result<Address> address = parse_address(typed);  // with or without "tcp:"
  std::vector<ServerName> matches;
  size_t found = 0;
  for (size_t i = 0; i < servers.size() && !typed.empty(); ++i) {
    const Result<Address> at = parse_address(servers[i].address);
    const bool has_address = address && at && *address == *at;
    if (!has_address && ::strncasecmp(servers[i].id.c_str(), typed.c_str(), typed.size()) != 0) continue;
    matches.push_back(servers[i]);
    found = i;
  }
  if (matches.size() == 1) return found;
  if (!matches.empty()) {
    return Error(ErrorCode::kInvalid, fmt::format("'{}' matches several {}s: {}; use {}", typed, kind,
                                                  list_candidates(matches), address ? "an id" : "more digits"));
  }
  const std::string known = servers.empty() ? "" : fmt::format("; the {}s are {}", kind, list_candidates(servers));
  return Error(ErrorCode::kInvalid, fmt::format("no {} has the id or address '{}'{}", kind, typed, known));
}

}  // namespace cairn
