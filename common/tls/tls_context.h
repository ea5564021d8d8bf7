// TlsContext: the OpenSSL context for one version of the credentials. Internal to common/tls.
#pragma once

#include <memory>
#include <vector>

#include "common/base/revoked_name.h"
#include "common/tls/credentials.h"
#include "common/tls/openssl.h"

namespace cairn {

struct TlsContext {
  std::shared_ptr<SSL_CTX> ssl;  // shared with the copies that have newer lists of revoked names
  PeerIdentity identity;
  WallTime not_before;
  WallTime not_after;
  std::shared_ptr<const std::vector<CertificatePtr>> authorities;  // shared like `ssl`
  std::shared_ptr<const std::vector<RevokedName>> revoked;  // null: no names are revoked
  TlsPems pems = {};
};

}  // namespace cairn
