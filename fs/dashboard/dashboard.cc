#include "fs/dashboard/dashboard.h"

#include <csignal>
#include <cstdlib>
#include <fmt/core.h>
#include <sys/stat.h>
#include <unistd.h>
#include <utility>

#include "common/base/log.h"
#include "common/runtime/notify_ready.h"
#include "common/tls/tls_transport.h"
#include "common/tls/web_transport.h"
#include "fs/admin/cluster/masters.h"
#include "fs/dashboard/cluster_pages.h"
#include "fs/dashboard/doctor_runs.h"
#include "fs/dashboard/history_sampler.h"
#include "fs/dashboard/site.h"
#include "fs/dashboard/tree_pages.h"

namespace cairn {

namespace {

constexpr size_t kTreeThreads = 4;

std::string default_dashboard_folder() {
  if (::geteuid() == 0) return "/var/lib/cairn-dashboard";
  const char* home = std::getenv("HOME");
  return std::string(home ? home : ".") + "/.local/state/cairn/dashboard";
}

Result<void> make_private_folder(Disk& disk, const std::string& folder) {
  Result<void> made = disk.make_folder(folder);
  struct stat found{};
  if (made && ::stat(folder.c_str(), &found) != 0) made = errno_error(folder);
  if (!made || (found.st_uid == ::geteuid() && (found.st_mode & (S_IWGRP | S_IWOTH)) == 0)) return made;
  return Error(ErrorCode::kPermission, "other users can change " + folder + ": give --state a directory of your own");
}

// The token follows the '#', so browsers do not send it with the request for the page.
std::string link_to(World& world, Address address, bool secure, const std::string& token) {
  if (token.empty()) return {};
  if (address.host_or_path == "0.0.0.0" || address.host_or_path == "::") address.host_or_path = world.host_name();
  return fmt::format("{}://{}/#token={}", secure ? "https" : "http", short_address(to_string(address)), token);
}

Task<PageAnswer> history_page(const HistorySampler& history, std::string query) {
  co_return history.json(query_value(query, "range"));
}

Task<PageAnswer> doctor_page(DoctorRuns& doctor, bool again) {
  if (again) doctor.start();
  co_return boost::json::value(doctor.json());
}

// Either may be null.
void reload_certificates(World& world, Credentials* for_cluster, WebTransport* for_browsers) {
  if (for_cluster) for_cluster->reload(world.clock().wall());
  if (!for_browsers) return;
  if (const Result<void> loaded = for_browsers->reload(); loaded) {
    log_info("dashboard.reloaded", "");
  } else {
    log_error("tls.not_reloaded", "error={}", quoted(loaded.error().message()));
  }
}

}  // namespace

Task<Error> serve_dashboard(RealWorld& world, DashboardOptions options,
                            std::function<void(const DashboardLinks&)> ready) {
  const bool secure = !options.certificate.empty();
  if (!secure && !stays_on_this_machine(options.listen)) {
    co_return Error(ErrorCode::kInvalid,
                    "on " + short_address(to_string(options.listen)) +
                        ", others could read the token: add --tls-cert and --tls-key, or use 'ssh -L'");
  }
  Result<std::unique_ptr<WebTransport>> web = std::unique_ptr<WebTransport>();
  if (secure) web = make_web_transport(world.plain_transport(), options.certificate, options.key);
  if (!web) co_return web.error();
  const Result<std::shared_ptr<Credentials>> credentials = use_client_tls(world, options.masters);
  if (!credentials) co_return credentials.error();
  const std::string folder = options.folder.empty() ? default_dashboard_folder() : options.folder;
  const mode_t mask = ::umask(S_IRWXG | S_IRWXO);
  if (const Result<void> made = make_private_folder(world.disk(), folder); !made) co_return made.error();
  // Without TLS, an open page gives its token to the next program on this port.
  const Result<PageAccess> access = PageAccess::load(world, secure ? folder + "/tokens" : "", options.read_only);
  if (!access) co_return access.error();

  HttpServer server(world.executor(), world.clock(), secure ? **web : world.plain_transport());
  if (Result<void> listening = server.listen(options.listen); !listening) {
    if (listening.code() == ErrorCode::kBusy) listening.error().context += "; choose another port with --listen";
    co_return listening.error();
  }
  const DashboardLinks links{.change = link_to(world, server.address(), secure, access->change_token()),
                             .view = link_to(world, server.address(), secure, access->view_token())};
  const std::string lines = (links.change.empty() ? "" : links.change + "\n") + links.view + "\n";
  if (const Result<void> written = write_file(world.disk(), folder + "/links", lines); !written) {
    co_await server.stop();
    co_return written.error();
  }
  ::umask(mask);

  HistorySampler history(world, options.masters, folder);
  const std::unique_ptr<BlockingPool> pool = world.make_pool("trees", kTreeThreads);
  ApiPages pages;
  add_cluster_pages(pages, world, history.masters());
  add_tree_pages(pages, *pool, history.masters(), options.mountpoint);
  pages["history"] = {.kind = ApiPage::Kind::kQuery,
                      .answer = [&history](std::string query) { return history_page(history, std::move(query)); }};
  DoctorRuns doctor(world, history.masters());
  pages["doctor"] = {.kind = ApiPage::Kind::kQuery,
                     .answer = [&doctor](const std::string&) { return doctor_page(doctor, false); }};
  pages["run-doctor"] = {.kind = ApiPage::Kind::kAction,
                         .answer = [&doctor](const std::string&) { return doctor_page(doctor, true); }};
  Site site(world, *access, std::move(pages));
  server.handle_rest([&site](HttpRequest request) { return site.answer(std::move(request)); });
  ready(links);
  notify_ready();
  for (;;) {
    const int signal = co_await world.next_signal();
    if (signal != SIGHUP) std::_Exit(0);
    reload_certificates(world, credentials->get(), web->get());
  }
}

}  // namespace cairn
