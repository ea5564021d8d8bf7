#include "common/tls/tls_settings.h"

#include <filesystem>
#include <pwd.h>
#include <unistd.h>
#include <utility>

#include "common/base/log.h"
#include "common/base/quantity.h"
#include "common/tls/certificate.h"
#include "common/tls/tls_transport.h"

namespace cairn {

namespace {

Result<uint32_t> user_of(const std::string& text) {
  if (std::optional<uint32_t> number = parse_decimal<uint32_t>(text)) return *number;
  const passwd* entry = ::getpwnam(text.c_str());
  if (entry == nullptr) return Error(ErrorCode::kInvalid, "tls.unix_users: unknown user '" + text + "'");
  return static_cast<uint32_t>(entry->pw_uid);
}

std::optional<TlsFiles> find_files_of(const std::string& folder, PeerRole role) {
  std::string base = folder + "/" + std::string(to_string(role));
  std::error_code ignored;
  if (folder.empty() || !std::filesystem::exists(base + ".crt", ignored)) return std::nullopt;
  return TlsFiles{.ca = folder + "/ca.crt", .certificate = base + ".crt", .key = base + ".key"};
}

Result<std::optional<TlsFiles>> choose_files(const TlsSettings& settings, PeerRole role,
                                             const std::vector<std::string>& folders) {
  std::optional<TlsFiles> chosen;
  if (settings.mode == "off") return chosen;
  bool some = !settings.ca.empty() || !settings.certificate.empty() || !settings.key.empty();
  bool all = !settings.ca.empty() && !settings.certificate.empty() && !settings.key.empty();
  if (some && !all)
    return Error(ErrorCode::kInvalid, "tls.ca, tls.certificate and tls.key belong together: set all three");
  if (all) return TlsFiles{.ca = settings.ca, .certificate = settings.certificate, .key = settings.key};
  std::string looked_in;
  for (const std::string& folder : folders) {
    if (!chosen) chosen = find_tls_files(folder, role);
    looked_in += folder + ", ";
  }
  if (!chosen) chosen = find_tls_files(kSystemTlsFolder, role);
  if (chosen || settings.mode != "on") return chosen;
  PeerRole wanted = role == PeerRole::kAdmin ? PeerRole::kClient : role;
  return Error(ErrorCode::kNotFound, "tls.mode is \"on\", but there is no " + std::string(to_string(wanted)) +
                                         ".crt in " + looked_in + kSystemTlsFolder +
                                         ": create one with `cairn cluster issue`");
}

// Null without TLS.
Result<std::shared_ptr<Credentials>> load_credentials(const TlsSettings& settings, PeerRole role,
                                                      const std::vector<std::string>& folders, WallTime now) {
  Result<std::optional<TlsFiles>> files = choose_files(settings, role, folders);
  if (!files) return files.error();
  if (!*files) return std::shared_ptr<Credentials>();
  return Credentials::load(std::move(**files), role, now);
}

}  // namespace

void add_tls_keys(ConfigScheme& scheme, TlsSettings* settings) {
  scheme.section("tls", "TLS between the programs of the cluster. `cairn cluster init` creates certificates.");
  scheme.text("tls.mode", &settings->mode, {.one_of = {"auto", "on", "off"}},
              "auto: use TLS if there are certificates, else use only addresses of this machine. off: unencrypted.");
  scheme.text("tls.ca", &settings->ca, {},
              "CA certificate of the cluster; empty: ca.crt in tls/ next to the data directory, or in /etc/cairn/tls.");
  scheme.text("tls.certificate", &settings->certificate, {}, "Certificate of this server; empty: found like tls.ca.");
  scheme.text("tls.key", &settings->key, {}, "Private key of this server; empty: found like tls.ca.");
  scheme.text("tls.data", &settings->data, {.one_of = {"encrypted", "authenticated"}},
              "Has no effect: TLS encrypts file data with both values.");
  scheme.list("tls.unix_users", &settings->unix_users, {},
              "Users (names or ids) that may use Unix sockets, in addition to root and this server's own user.");
}

std::optional<TlsFiles> find_tls_files(const std::string& folder, PeerRole role) {
  if (role == PeerRole::kAdmin) {
    // Users who cannot read the administrator's key connect as clients.
    std::optional<TlsFiles> admin = find_files_of(folder, PeerRole::kAdmin);
    return admin && ::access(admin->key.c_str(), R_OK) == 0 ? admin : find_files_of(folder, PeerRole::kClient);
  }
  return find_files_of(folder, role);
}

std::string tls_folder_beside(const std::string& data_folder) {
  std::filesystem::path path = std::filesystem::path(data_folder).lexically_normal();
  if (!path.has_filename()) path = path.parent_path();
  return (path.parent_path() / "tls").string();
}

Result<std::shared_ptr<Credentials>> use_tls(RealWorld& world, const TlsSettings& settings, PeerRole role,
                                             const std::vector<std::string>& folders, std::optional<TlsPems> earlier) {
  std::vector<uint32_t> users;
  for (const std::string& text : settings.unix_users) {
    Result<uint32_t> user = user_of(text);
    if (!user) return user.error();
    users.push_back(*user);
  }
  world.allow_unix_users(std::move(users));
  const WallTime now = world.clock().wall();
  Result<std::shared_ptr<Credentials>> loaded = load_credentials(settings, role, folders, now);
  // If its files are missing, the search may have found those of another identity.
  if (earlier && (!loaded || !*loaded || (*loaded)->files().certificate != earlier->files.certificate)) {
    const std::string reason = loaded ? earlier->files.certificate + " is missing" : loaded.error().message();
    log_error("tls.not_reloaded", "error={}", cairn::quoted(reason));
    loaded = Credentials::resume(std::move(*earlier), role, now);
  }
  if (!loaded) return loaded.error();
  std::shared_ptr<Credentials> credentials = std::move(*loaded);
  if (credentials) {
    log_info("tls.on", "identity={} certificate={} expires={}", to_string(credentials->identity()),
             cairn::quoted(credentials->files().certificate), cairn::quoted(date_of(credentials->expires())));
    Gauge& expires = world.metrics().gauge("cairn_tls_certificate_expires_timestamp_seconds",
                                           "Expiry time of this program's certificate, in seconds since 1970");
    world.metrics().on_collect(
        [&expires, credentials] { expires.set(static_cast<double>(credentials->expires().ns) / 1e9); });
  }
  TlsOptions options{.clear_anywhere = settings.mode == "off"};
  world.use_transport(make_tls_transport(world, world.plain_transport(), credentials, options));
  return credentials;
}

}  // namespace cairn
