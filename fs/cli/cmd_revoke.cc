// cairn cluster revoke|revoked: shuts out mounts, commands and servers by the name in their certificates.
#include <cstdio>
#include <fmt/format.h>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <boost/json.hpp>

#include "common/tls/certificate.h"
#include "fs/admin/cluster/revocations.h"
#include "fs/cli/commands.h"
#include "fs/cli/exit_status.h"
#include "fs/cli/output.h"
#include "fs/cli/run_with_masters.h"

namespace cairn {

namespace {

constexpr Duration kClockAheadMax = std::chrono::seconds(5);

struct RevokeArguments {
  std::string masters, name;
  bool json = false;
};

std::string check_certificate_name(const std::string& name) {
  if (name.empty()) return not_empty(name);
  if (parse_identity(to_string(PeerIdentity{.cluster = ClusterId(1), .role = PeerRole::kClient, .name = name})))
    return "";
  return "'" + name + "' matches no certificate: use one name that 'cairn cluster show' prints";
}

void print_revoked(const std::vector<RevokedName>& revoked, bool json) {
  boost::json::array list;
  TextTable table({"NAME", "CERTIFICATES FROM BEFORE"});
  for (const RevokedName& one : revoked) {
    list.push_back({{"name", one.name}, {"before", date_of(revoked_before(one))}});
    table.add({one.name, date_and_second_of(revoked_before(one))});
  }
  if (json) return print_json(std::move(list));
  table.print();
}

Task<int> revoke_name(RealWorld& world, std::vector<Address> masters, std::string name, bool json) {
  const std::string command = name.empty() ? "cluster revoked" : "cluster revoke " + name;
  Result<Cluster> cluster = co_await identify_cluster(world, std::move(masters));
  if (!cluster) co_return complain(command, cluster.error());
  if (name.empty()) {
    Result<std::vector<RevokedName>> all = co_await list_revoked(world, *cluster);
    if (!all) co_return complain(command, all.error());
    print_revoked(*all, json);
    co_return kExitOk;
  }
  const WallTime asked = world.clock().wall();
  Result<Revocation> revoked = co_await revoke_certificates(world, *cluster, name);
  if (!revoked) co_return complain(command, revoked.error());
  print_line("cluster {}: revoked all certificates of {} issued before {}; disconnected {} mounts", cluster->id, name,
             date_and_second_of(revoked->before), revoked->sessions);
  // There is no list of issued certificates, so a mistyped name looks like that of a machine that is switched off.
  if (revoked->sessions == 0)
    print_line(
        "{} no mount was connected as '{}'. If you expected one, check the spelling: it is the --name of its "
        "certificate or token",
        in_colour("note:", Colour::kWarning), name);
  std::fflush(stdout);
  if (const Duration ahead(asked.ns - revoked->before.ns); ahead > kClockAheadMax) {
    complain(fmt::format(
        "warning: the clock of this machine is ahead of the masters. Certificates that it has issued in the last {} s "
        "are not revoked: run this command again when the masters' time is past {}",
        ahead / std::chrono::seconds(1), date_and_second_of(asked)));
  }
  const std::optional<ClockBehind> behind = co_await wait_for_next_second(world, revoked->before);
  if (behind) {
    complain(fmt::format(
        "warning: the clock of this machine is {} s behind the masters, or the certificate's issuer. Certificates "
        "that it issues before {} are also revoked",
        behind->by / std::chrono::seconds(1), date_and_second_of(behind->good_from)));
  }
  co_return kExitOk;
}

}  // namespace

void add_revoke_commands(CLI::App& parent, Action& action) {
  auto arguments = std::make_shared<RevokeArguments>();
  CLI::App* revoke = parent.add_subcommand("revoke", "Shut out a machine: revoke all certificates with its name");
  revoke->add_option("name", arguments->name, "The name given to 'cairn cluster issue' or 'cairn cluster token'")
      ->required()
      ->check(check_certificate_name);
  CLI::App* revoked = parent.add_subcommand("revoked", "List revoked names");
  revoked->add_flag("--json", arguments->json, "Print JSON");
  for (CLI::App* command : {revoke, revoked}) {
    add_masters_option(*command, arguments->masters);
    set_action(*command, action, [arguments] {
      return run_with_masters("cluster revoke", arguments->masters, revoke_name, arguments->name, arguments->json);
    });
  }
}

}  // namespace cairn
