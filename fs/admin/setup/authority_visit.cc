#include "fs/admin/setup/authority_visit.h"

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "common/rpc/masters_file.h"
#include "common/runtime/boot_clock.h"
#include "common/tls/tls_transport.h"
#include "fs/admin/cluster/ask_masters.h"
#include "fs/admin/cluster/master_group.h"
#include "fs/admin/cluster/revocations.h"
#include "fs/admin/run_on_loop.h"
#include "fs/admin/setup/cluster_files.h"

namespace cairn {

namespace {

constexpr Duration kRevokedListLimit = std::chrono::seconds(1);
constexpr uint32_t kVisitorDays = 60;  // no warning of its expiry; the key exists only in this process

struct Visit {
  SeenGroup group;
  std::vector<RevokedName> revoked;
};

// The administrator may have no certificate yet, or an expired one.
Result<std::shared_ptr<Credentials>> credentials_for_visit(const KeyPair& authority) {
  Result<KeyPair> own =
      issue_certificate(authority, PeerRole::kAdmin, "certificate-authority", wall_time_now(), kVisitorDays);
  if (!own) return own.error();
  TlsPems pems{.files = {}, .ca = authority.certificate, .certificate = own->certificate, .key = own->key};
  return Credentials::resume(std::move(pems), PeerRole::kAdmin, wall_time_now());
}

// The authority's list, and those of this user and machine for the same cluster.
std::vector<Address> masters_to_visit(const std::string& authority, ClusterId cluster) {
  std::vector<Address> masters = recall_masters(authority);
  if (masters.empty()) return masters;
  for (const std::string& folder : tls_folders_of(cluster))
    std::ranges::copy(recall_masters(folder), std::back_inserter(masters));
  return masters;
}

Task<Visit> ask_as_authority(RealWorld& world, std::shared_ptr<Credentials> credentials, std::vector<Address> masters) {
  world.use_transport(make_tls_transport(world, world.plain_transport(), std::move(credentials), {}));
  Visit visit;
  visit.group = co_await look_at_masters(world, std::move(masters));
  const Result<Address> leader =
      visit.group.leader ? parse_master(visit.group.masters[*visit.group.leader].address) : ErrorCode::kNotLeader;
  if (!leader) co_return visit;
  Result<RevokeReply> reply = co_await ask_masters(world, std::vector{*leader}, RevokeRequest{}, kRevokedListLimit);
  if (reply) visit.revoked = std::move(reply->revoked);
  co_return visit;
}

}  // namespace

Result<std::optional<WallTime>> visit_masters(const std::string& authority, const std::string& name) {
  const Result<KeyPair> issuer = read_authority(authority);
  const Result<std::shared_ptr<Credentials>> credentials = issuer ? credentials_for_visit(*issuer) : issuer.error();
  if (!credentials) return credentials.error();
  const std::vector<Address> masters = masters_to_visit(authority, (*credentials)->identity().cluster);
  if (masters.empty()) return std::optional<WallTime>();
  const Visit visit = run_on_loop(ask_as_authority, *credentials, masters);
  const auto has_data = [](const SeenMaster& master) { return master.says && !master.says->members.empty(); };
  // A read-only authority can issue certificates elsewhere, but no tokens.
  if (std::ranges::any_of(visit.group.masters, has_data)) (void)note_cluster_exists(authority);
  remember_masters(authority, visit.group.member_addresses());
  const auto revoked = std::ranges::find(visit.revoked, name, &RevokedName::name);
  return revoked == visit.revoked.end() ? std::nullopt : std::optional(revoked_before(*revoked));
}

}  // namespace cairn
