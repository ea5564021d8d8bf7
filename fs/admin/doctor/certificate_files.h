// Finds the certificates in this machine's files. Their programs need not run. Blocking.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "common/runtime/transport.h"

namespace cairn {

struct StoredCertificate {
  std::string path;
  CertificateTerm term;
};
// Those that commands would use for these masters, those in /etc/cairn/tls, and those of the mounts that run or are
// configured. Omits files that cannot be read.
std::vector<StoredCertificate> find_stored_certificates(const std::vector<Address>& masters);

// The values of the mount option tls_dir in the text of fstab or mount.conf.
std::vector<std::string> tls_folders_in(std::string_view configuration);

}  // namespace cairn
