// Credentials: the certificate and key of this program, and the cluster's certificate authority (CA), from three files.
// They are loaded again when the files change, so a new certificate needs no restart. Open connections are then checked
// again (open_peers.h).
//
// Loop thread only, or before the event loop runs.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/base/result.h"
#include "common/base/revoked_name.h"
#include "common/runtime/blocking_pool.h"
#include "common/runtime/clock.h"
#include "common/runtime/peer_identity.h"

namespace cairn {

struct TlsFiles {
  std::string ca;  // certificates of the CA; several while it is being replaced
  std::string certificate;
  std::string key;
};

// The contents of the three files.
struct TlsPems {
  TlsFiles files;
  std::string ca, certificate, key;
};

// The contents of a PEM file. An empty file is an error.
Result<std::string> read_pem_file(const std::string& path);

// The OpenSSL context and other data from one version of the files. Shared by the connections that were made with it.
struct TlsContext;

class Credentials {
 public:
  // Errors contain the path of the file. kUnauthorized: the files do not match each other or the role, the certificate
  // has expired, other users can read the key, or (clients only) the certificate is not valid yet.
  static Result<std::shared_ptr<Credentials>> load(TlsFiles files, PeerRole role, WallTime now);
  // Begins with contents that an earlier process has read. look() then tries their files.
  static Result<std::shared_ptr<Credentials>> resume(TlsPems pems, PeerRole role, WallTime now);

  const PeerIdentity& identity() const;
  WallTime expires() const;
  // kUnauthorized if the certificate has expired or is not valid yet. The context contains the path and the date.
  Result<void> still_valid(WallTime now) const;
  CertificateTerm term() const;
  const TlsFiles& files() const { return files_; }
  const TlsPems& pems() const;  // of the current version
  // `callback` is called when a new version was loaded.
  void on_loaded(std::function<void(const TlsPems&)> callback) { on_loaded_ = std::move(callback); }

  // The newest version that could be loaded.
  const std::shared_ptr<const TlsContext>& current() const { return context_; }
  // Loads the files if they have changed, and logs a warning if the certificate expires soon. If they cannot be loaded,
  // it logs the error and keeps the current version. Call it every kLookEvery. The files are read on the pool, because
  // they may be on a filesystem that does not respond, or even on the mount that this process serves.
  Task<void> look(BlockingPool* pool, WallTime now);
  // Sets the list of revoked names, from the masters.
  void set_revoked(std::vector<RevokedName> revoked);
  // `callback` is called after set_revoked(), to check open connections immediately.
  void on_revoked(std::function<void()> callback) { revoked_changed_ = std::move(callback); }
  // Loads the files immediately, on the calling thread (SIGHUP).
  void reload(WallTime now);

  static constexpr Duration kLookEvery = std::chrono::seconds(2);
  static constexpr Duration kWarnBefore = std::chrono::hours(24 * 30);
  static constexpr Duration kWarnEvery = std::chrono::hours(24);

 private:
  // Modification time and inode number of each file.
  using Stamp = std::array<std::array<int64_t, 3>, 3>;
  // The new version, if the files have changed.
  struct Found {
    Stamp stamp;
    std::optional<Result<std::shared_ptr<const TlsContext>>> context;
  };
  Credentials(TlsFiles files, PeerRole role) : files_(std::move(files)), role_(role) {}
  // Any thread.
  static Found find(const TlsFiles& files, PeerRole role, const std::optional<Stamp>& known, WallTime now);
  static Result<std::shared_ptr<const TlsContext>> read(const TlsFiles& files, PeerRole role, WallTime now);
  static Result<std::shared_ptr<const TlsContext>> parse(TlsPems pems, PeerRole role, WallTime now);
  static Stamp stamp(const TlsFiles& files);
  void take(Found found);
  void use(const TlsContext& context);
  void warn_if_soon(WallTime now);

  TlsFiles files_;
  PeerRole role_;
  std::shared_ptr<const TlsContext> context_;
  Stamp loaded_{};
  std::pair<Stamp, std::string> refusal_;  // the last one in the log
  std::shared_ptr<const std::vector<RevokedName>> revoked_;
  std::function<void()> revoked_changed_;
  std::function<void(const TlsPems&)> on_loaded_;
  WallTime warned_;
  bool warned_expired_ = false;
};

}  // namespace cairn
