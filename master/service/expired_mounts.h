// ExpiredMounts remembers the mounts that were connected until their certificates expired. They cannot connect again,
// so otherwise the warning would end just when the mount fails. Pure. Not thread-safe.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "common/examine/certificate_expiry.h"

namespace cairn {

// A mount that was connected within this time before the end did not leave for another reason. Look more often.
inline constexpr Duration kJustBeforeExpiry = std::chrono::seconds(30);
// The machine may never return, so the warning must end.
inline constexpr Duration kExpiredMountListed = std::chrono::hours(24);

class ExpiredMounts {
 public:
  // `connected`: the certificates of all connected mounts.
  void look(const std::vector<CertificateUse>& connected, WallTime now);
  // Returns `connected`, and the remembered mounts that are not among them.
  std::vector<CertificateUse> add_to(std::vector<CertificateUse> connected) const;

 private:
  std::map<std::string, CertificateUse> by_holder_;
};

}  // namespace cairn
