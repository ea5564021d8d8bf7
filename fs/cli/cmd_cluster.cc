// cairn cluster: the certificate authority (CA) of a cluster, and its certificates.
#include <cstdio>
#include <fmt/core.h>
#include <memory>
#include <string>

#include <boost/json.hpp>

#include "common/base/random.h"
#include "common/runtime/boot_clock.h"
#include "fs/admin/cluster/masters.h"
#include "fs/admin/setup/authority_visit.h"
#include "fs/admin/setup/cluster_files.h"
#include "fs/cli/commands.h"
#include "fs/cli/exit_status.h"
#include "fs/cli/output.h"
#include "fs/cli/typed_values.h"

namespace cairn {

namespace {

struct ClusterArguments {
  std::string folder;
  std::string cluster;
  std::string masters;
  std::string role;
  std::string name;
  std::string out;
  uint32_t days = kCertificateDays;
  bool force = false;
  bool json = false;
};

int init(const ClusterArguments& arguments) {
  ClusterId cluster;
  if (!arguments.cluster.empty()) {
    // parse_identity() is the only parser of cluster ids.
    Result<PeerIdentity> read = parse_identity("cairn://" + arguments.cluster + "/admin/x");
    if (!read) {
      return complain("cluster init: '" + arguments.cluster +
                          "' is not a valid cluster id: use the 16 hexadecimal digits that 'cairn status' shows",
                      kExitUsage);
    }
    cluster = read->cluster;
  }
  Result<std::vector<Address>> masters = std::vector<Address>();
  if (!arguments.masters.empty()) masters = parse_masters(arguments.masters);
  if (!masters) return complain("cluster init", masters.error(), kExitUsage);
  Result<ClusterId> made = make_authority_folder(arguments.folder, cluster, to_text(*masters), arguments.force);
  if (!made) return complain("cluster init", made.error());
  fmt::print(
      "cluster {0}: created its certificate authority in {1}. Keep {1}/ca.key secret\n"
      "Next, add each machine with a token for its roles:\n"
      "  cairn cluster token {1} --role master,chunkserver,client --name NAME |\n"
      "    ssh root@HOST cairn join --disk DISK --mount /mnt/cairn\n",
      to_string(*made), arguments.folder);
  return kExitOk;
}

// A revocation covers only the certificates that were issued before it.
void warn_if_revoked(const std::string& name, std::optional<WallTime> revoked) {
  if (!revoked) return;
  complain(
      fmt::format("warning: '{0}' was revoked on {1}, and this certificate admits it again. If that is wrong, run "
                  "'cairn cluster revoke {0}'",
                  name, date_of(*revoked)));
}

int issue(const ClusterArguments& arguments) {
  Result<PeerRole> role = parse_role(arguments.role);
  if (!role) return complain("cluster issue", role.error(), kExitUsage);
  const Result<std::optional<WallTime>> revoked = visit_masters(arguments.folder, arguments.name);
  if (!revoked) return complain("cluster issue", revoked.error());
  Result<IssuedCertificate> out =
      issue_into_folder(arguments.folder, *role, arguments.name, arguments.days, arguments.out, arguments.force);
  if (!out) return complain("cluster issue", out.error());
  warn_if_revoked(arguments.name, *revoked);
  if (*role == PeerRole::kAdmin) {
    fmt::print("created {}: commands look for these files in ~/.config/cairn/tls and /etc/cairn/tls\n", out->folder);
  } else {
    fmt::print("created {}: copy its files to /etc/cairn/tls on {}\n", out->folder, arguments.name);
  }
  return kExitOk;
}

int token(const ClusterArguments& arguments) {
  const Result<std::vector<PeerRole>> roles = parse_roles(arguments.role);
  if (!roles) return complain("cluster token", roles.error(), kExitUsage);
  const std::string name = arguments.name.empty()
                               ? fmt::format("{}-{:08x}", roles->size() > 1 ? "machine" : to_string(roles->front()),
                                             make_system_random()->next_id() & UINT32_MAX)
                               : arguments.name;
  const Result<std::optional<WallTime>> revoked = visit_masters(arguments.folder, name);
  if (!revoked) return complain("cluster token", revoked.error());
  const Result<std::vector<JoinToken>> made =
      tokens_for(arguments.folder, *roles, name, arguments.days, arguments.force);
  if (!made) return complain("cluster token", made.error());
  warn_if_revoked(name, *revoked);
  std::printf("%s\n", encode_tokens(*made).c_str());
  fmt::print(stderr,
             "{0}: this token adds one machine to the cluster as {1}. Keep it secret. Run 'cairn join' as root on that "
             "machine "
             "and paste the token, or use a pipe: cairn cluster token ... | ssh root@HOST cairn join\n",
             name, arguments.role);
  return kExitOk;
}

Text state_of(const CertificateInfo& info, WallTime now) {
  if (info.not_after < now) return in_colour("expired", Colour::kBad);
  if (info.not_before > now) return in_colour("not valid yet", Colour::kBad);
  int64_t days = (info.not_after.ns - now.ns) / (86'400ll * 1'000'000'000ll);
  std::string text = std::to_string(days) + " days left";
  return in_colour(text, days < 30 ? Colour::kWarning : Colour::kPlain);
}

int show(const ClusterArguments& arguments) {
  Result<std::vector<CertificateFile>> found = find_certificates(arguments.folder);
  if (!found) return complain("cluster show", found.error());
  WallTime now = wall_time_now();
  if (arguments.json) {
    boost::json::array list;
    for (const CertificateFile& file : *found) {
      const CertificateInfo& info = file.info;
      list.push_back({{"file", file.path},
                      {"cluster", to_string(info.cluster)},
                      {"role", info.identity ? std::string(to_string(info.identity->role)) : "authority"},
                      {"name", info.identity ? info.identity->name : ""},
                      {"expires", date_of(info.not_after)},
                      {"valid", info.not_before <= now && now <= info.not_after},
                      {"serial", info.serial}});
    }
    print_json(std::move(list));
    return kExitOk;
  }
  TextTable table({"CLUSTER", "ROLE", "NAME", "EXPIRES", "STATE", "FILE"});
  for (const CertificateFile& file : *found) {
    const CertificateInfo& info = file.info;
    table.add({to_string(info.cluster), info.identity ? std::string(to_string(info.identity->role)) : "authority",
               info.identity ? info.identity->name : "-", date_of(info.not_after), state_of(info, now), file.path});
  }
  table.print();
  return kExitOk;
}

// The options that `issue` and `token` share.
void add_certificate_options(CLI::App& command, ClusterArguments& arguments, const std::string& role_help,
                             const std::string& name_help) {
  command.add_option("directory", arguments.folder, "Directory of the certificate authority")->required();
  command.add_option("--role", arguments.role, role_help)->required();
  command.add_option("--name", arguments.name, name_help);
  const auto parse_days = [](std::string_view text) {
    return parse_duration_in(std::chrono::days(1), kAuthorityDays, text);
  };
  add_typed_option(
      command, "--valid-for", arguments.days, parse_days, "DURATION",
      fmt::format("Time until the certificate expires (1d to {}d; default: {}d)", kAuthorityDays, kCertificateDays));
}

}  // namespace

void add_cluster_commands(CLI::App& app, Action& action) {
  auto arguments = std::make_shared<ClusterArguments>();
  CLI::App* cluster = app.add_subcommand("cluster", "Manage the certificates of a cluster, and finalize an upgrade");
  cluster->require_subcommand(1);
  CLI::App* init_command = cluster->add_subcommand("init", "Create the certificate authority of a cluster");
  init_command
      ->add_option("directory", arguments->folder, "A new directory for its files; keep it safe, not on a server")
      ->required();
  init_command->add_option("--cluster", arguments->cluster, "Id of an existing cluster (default: a new one)");
  init_command->add_option("--master", arguments->masters,
                           "Current or future addresses of the masters: HOST:PORT[,HOST:PORT]. Certificates come with "
                           "them, so that commands find the cluster");
  init_command->add_flag("--force", arguments->force, "Replace an existing authority");
  init_command->footer("Examples:\n  cairn cluster init ~/cairn-ca --master host1:9400,host2:9400,host3:9400");
  set_action(*init_command, action, [arguments] { return init(*arguments); });
  CLI::App* issue_command = cluster->add_subcommand("issue", "Issue a certificate");
  add_certificate_options(*issue_command, *arguments, "Role of the machine",
                          "Name of the machine, for logs and revocation");
  issue_command->get_option("--role")->check(CLI::IsMember({"master", "chunkserver", "client", "admin"}));
  issue_command->get_option("--name")->required();
  issue_command->add_option("--out", arguments->out,
                            "Directory for the files (default: issued/ROLE-NAME next to the authority)");
  issue_command->add_flag("--force", arguments->force, "Replace an existing certificate");
  set_action(*issue_command, action, [arguments] { return issue(*arguments); });
  CLI::App* token_command =
      cluster->add_subcommand("token", "Print a token that adds a machine to the cluster (cairn join)");
  add_certificate_options(*token_command, *arguments,
                          "Roles of the machine, separated by commas: master, chunkserver, client, admin",
                          "Name of the machine, for logs and revocation (default: a random name)");
  token_command->add_flag("--force", arguments->force, "Replace an existing certificate");
  token_command->footer(
      "Examples:\n"
      "  cairn cluster token ~/cairn-ca --role chunkserver,client --name host4 |\n"
      "    ssh root@host4 cairn join --disk /disk1 --mount /mnt/cairn");
  set_action(*token_command, action, [arguments] { return token(*arguments); });
  CLI::App* show_command = cluster->add_subcommand("show", "Show certificates and their expiry dates");
  show_command->add_option("path", arguments->folder, "A certificate file, or a directory with certificates")
      ->required();
  show_command->add_flag("--json", arguments->json, "Print JSON");
  set_action(*show_command, action, [arguments] { return show(*arguments); });
  add_revoke_commands(*cluster, action);
  add_finalize_command(*cluster, action);
}

}  // namespace cairn
