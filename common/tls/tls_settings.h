// The TLS settings of a program ([tls] in its configuration): finds its certificate and sets up its transport. Reads
// files; only for use at the start of a program.
//
// A certificate directory contains ca.crt, and ROLE.crt and ROLE.key for each role.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/base/config.h"
#include "common/base/result.h"
#include "common/runtime/real_world.h"
#include "common/tls/credentials.h"

namespace cairn {

struct TlsSettings {
  std::string mode = "auto";  // "auto": use TLS if there are certificates; "on"; "off"
  std::string ca, certificate, key;
  std::string data = "encrypted";  // or "authenticated", which means the same
  std::vector<std::string> unix_users;
};

inline constexpr const char* kSystemTlsFolder = "/etc/cairn/tls";

// Declares the tls.* settings of a server.
void add_tls_keys(ConfigScheme& scheme, TlsSettings* settings);

// The files of a role in a certificate directory, if it contains any. For kAdmin, the client's files are used if the
// administrator's key does not exist or cannot be read. The servers then refuse what only administrators may do.
std::optional<TlsFiles> find_tls_files(const std::string& folder, PeerRole role);

// Sets up world.transport() as configured. If the settings name no certificates, it searches `folders`, then
// /etc/cairn/tls. Returns the credentials, or null without TLS. kInvalid: the settings contradict each other.
// kNotFound, kAccess and kUnauthorized (credentials.h) contain the path of the file. `earlier`: the credentials of the
// process that this one replaces. They are used if the files are missing or unusable.
Result<std::shared_ptr<Credentials>> use_tls(RealWorld& world, const TlsSettings& settings, PeerRole role,
                                             const std::vector<std::string>& folders,
                                             std::optional<TlsPems> earlier = {});

// The directory "tls" next to a data directory.
std::string tls_folder_beside(const std::string& data_folder);

}  // namespace cairn
