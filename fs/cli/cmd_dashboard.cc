// cairn dashboard: a web page with the health, load and settings of a cluster.
#include <cstdio>
#include <memory>
#include <string>

#include "common/base/log.h"
#include "fs/admin/cluster/masters.h"
#include "fs/admin/run_on_loop.h"
#include "fs/cli/commands.h"
#include "fs/cli/output.h"
#include "fs/dashboard/dashboard.h"

namespace cairn {

namespace {

struct DashboardArguments {
  std::string masters;
  std::string listen = "127.0.0.1:9480";
  DashboardOptions options;
};

void print_links(const DashboardLinks& links) {
  if (!links.change.empty()) print_line("dashboard:  {}", links.change);
  print_line("read-only:  {}", links.view);
  print_line("Keep the links secret. Ctrl-C stops the dashboard.");
  std::fflush(stdout);
}

int run_dashboard(DashboardArguments arguments) {
  start_logging("cairn-dashboard", LogLevel::kInfo);
  const bool only_port = parse_decimal<uint16_t>(arguments.listen).has_value();
  const Result<Address> address = parse_address((only_port ? "127.0.0.1:" : "") + arguments.listen);
  if (!address || address->kind != Address::Kind::kTcp)
    return complain("dashboard: '" + arguments.listen + "' is not a valid address: use PORT or HOST:PORT", kExitUsage);
  const Result<std::vector<Address>> masters = find_masters(arguments.masters);
  if (!masters) return complain("dashboard", masters.error());
  arguments.options.listen = *address;
  arguments.options.masters = *masters;
  const Error error = run_on_loop(serve_dashboard, arguments.options, std::function(print_links));
  return complain("dashboard", error, error.code == ErrorCode::kInvalid ? kExitUsage : kExitFailed);
}

}  // namespace

void add_dashboard_command(CLI::App& app, Action& action) {
  auto arguments = std::make_shared<DashboardArguments>();
  DashboardOptions& options = arguments->options;
  CLI::App* command =
      app.add_subcommand("dashboard", "Serve a web page with health, servers, load, quotas and snapshots");
  add_masters_option(*command, arguments->masters);
  command
      ->add_option("--listen", arguments->listen,
                   "Listen on this PORT or HOST:PORT; other hosts than loopback need TLS")
      ->capture_default_str();
  CLI::Option* certificate =
      command->add_option("--tls-cert", options.certificate, "Use TLS with this certificate (PEM)")->type_name("FILE");
  command->add_option("--tls-key", options.key, "Use this key of the certificate (PEM)")
      ->type_name("FILE")
      ->needs(certificate);
  certificate->needs("--tls-key")->check(not_empty);
  command->add_option("--mount", options.mountpoint, "Use this mount for quotas, snapshots and the trash")
      ->type_name("DIRECTORY");
  command->add_option("--state", options.folder, "Keep tokens, links and history here")->type_name("DIRECTORY");
  command->add_flag("--read-only", options.read_only, "Refuse all actions");
  command->footer(
      "Examples:\n"
      "  cairn dashboard\n"
      "  cairn dashboard --listen 0.0.0.0:9480 --tls-cert web.crt --tls-key web.key --read-only");
  set_action(*command, action, [arguments] { return run_dashboard(*arguments); });
}

}  // namespace cairn
