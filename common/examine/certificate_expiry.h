// Decides which certificates end soon, and words the warnings. Masters, `cairn status` and `cairn doctor` share it.
// Pure.
#pragma once

#include <string>
#include <vector>

#include "common/proto/messages.h"
#include "common/runtime/peer_identity.h"

namespace cairn {

CertificateUse use_of(std::string holder, const CertificateTerm& term);
// When the certificate stops working: its own end, or that of its certificate authority (CA).
WallTime end_of(const CertificateUse& use);
// Appends `use` if it ends within `expiring.warn_before_ms`.
void add_if_expiring(ExpiringCertificates& expiring, CertificateUse use, WallTime now);

// One warning per CA and per certificate, in the order of their first uses. Their number and lengths are limited.
std::vector<Warning> certificate_warnings(const ExpiringCertificates& expiring, WallTime now);

}  // namespace cairn
