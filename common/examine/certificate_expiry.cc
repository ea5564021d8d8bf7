#include "common/examine/certificate_expiry.h"

#include <algorithm>
#include <fmt/core.h>
#include <fmt/ranges.h>
#include <ranges>
#include <utility>

#include "common/proto/warnings.h"
#include "common/tls/certificate.h"

namespace cairn {

namespace {

constexpr size_t kCertificatesNamedMax = 20;
constexpr size_t kHoldersNamedMax = 5;

// The users of one certificate, or of one CA.
struct Sharers {
  const CertificateUse* first = nullptr;
  std::vector<std::string_view> holders;
};

template <class Same>
void add_sharer(std::vector<Sharers>& all, const CertificateUse& use, Same same) {
  auto found = std::ranges::find_if(all, [&](const Sharers& sharers) { return same(*sharers.first, use); });
  if (found == all.end()) found = all.insert(found, {.first = &use, .holders = {}});
  found->holders.push_back(use.holder);
}

bool has_same_authority(const CertificateUse& a, const CertificateUse& b) {
  return a.authority_expires == b.authority_expires;
}

bool has_same_certificate(const CertificateUse& a, const CertificateUse& b) {
  return a.role == b.role && a.name == b.name && a.expires == b.expires;
}

// In milliseconds, so that no date from the network can overflow.
bool is_within(int64_t from_ns, int64_t until_ns, uint64_t ms) {
  return std::cmp_less((until_ns / 1'000'000) - (from_ns / 1'000'000), ms);
}

std::string end_and_holders(int64_t end_ns, const Sharers& sharers, WallTime now) {
  std::string text = fmt::format("{} on {} ({}", end_ns < now.ns ? "expired" : "expires", date_of(WallTime{end_ns}),
                                 fmt::join(sharers.holders | std::views::take(kHoldersNamedMax), ", "));
  if (sharers.holders.size() > kHoldersNamedMax)
    text += fmt::format(", and {} more", sharers.holders.size() - kHoldersNamedMax);
  return text + ")";
}

Warning renewal_warning(const Sharers& sharers, uint64_t warn_before_ms, WallTime now) {
  const CertificateUse& use = *sharers.first;
  // Commands read an administrator's certificate on the machine with the authority. The others go to other machines.
  const bool for_commands = use.role == to_string(PeerRole::kAdmin);
  Warning warning = make_warning(
      WarningCode::kCertificateExpiring,
      fmt::format("the {} certificate {}{}", use.role, use.name.empty() ? "" : "'" + use.name + "' ",
                  end_and_holders(use.expires, sharers, now)),
      fmt::format("run 'cairn cluster issue CA_DIRECTORY --role {} --name {} --force{}", use.role,
                  use.name.empty() ? "NAME" : use.name,
                  for_commands ? " --out ~/.config/cairn/tls', or name the directory that has the old files"
                               : "' and replace the files; no restart is needed"));
  if (use.issued != 0 && use.expires >= now.ns && is_within(use.issued, use.expires, warn_before_ms + 1))
    warning.remedy += ". If its short life is intended, lower master.certificate_warning";
  return warning;
}

}  // namespace

CertificateUse use_of(std::string holder, const CertificateTerm& term) {
  return {.holder = std::move(holder),
          .role = std::string(to_string(term.identity.role)),
          .name = term.identity.name,
          .issued = term.issued.ns,
          .expires = term.expires.ns,
          .authority_expires = term.authority_expires.ns};
}

WallTime end_of(const CertificateUse& use) {
  return {use.authority_expires == 0 ? use.expires : std::min(use.expires, use.authority_expires)};
}

void add_if_expiring(ExpiringCertificates& expiring, CertificateUse use, WallTime now) {
  if (is_within(now.ns, end_of(use).ns, expiring.warn_before_ms)) expiring.uses.push_back(std::move(use));
}

std::vector<Warning> certificate_warnings(const ExpiringCertificates& expiring, WallTime now) {
  std::vector<Sharers> authorities;
  std::vector<Sharers> certificates;
  for (const CertificateUse& use : expiring.uses) {
    // A new certificate from the same CA would not last longer.
    const bool limited = end_of(use).ns == use.authority_expires;
    if (limited || (use.authority_expires != 0 && is_within(now.ns, use.authority_expires, expiring.warn_before_ms)))
      add_sharer(authorities, use, has_same_authority);
    if (!limited) add_sharer(certificates, use, has_same_certificate);
  }
  std::vector<Warning> warnings;
  for (const Sharers& sharers : authorities | std::views::take(kCertificatesNamedMax)) {
    warnings.push_back(make_warning(
        WarningCode::kCertificateExpiring,
        "the cluster's certificate authority " + end_and_holders(sharers.first->authority_expires, sharers, now),
        "replace it and all certificates, as in \"Replace the certificate authority\" in security.md"));
  }
  uint64_t unnamed = expiring.omitted;
  for (const Sharers& sharers : certificates) {
    if (warnings.size() < kCertificatesNamedMax) {
      warnings.push_back(renewal_warning(sharers, expiring.warn_before_ms, now));
    } else {
      unnamed += sharers.holders.size();
    }
  }
  if (unnamed > 0) {
    warnings.push_back(
        make_warning(WarningCode::kCertificateExpiring,
                     fmt::format("{} more servers or mounts use certificates that expire soon", unnamed)));
  }
  return warnings;
}

}  // namespace cairn
