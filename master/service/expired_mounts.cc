#include "master/service/expired_mounts.h"

#include <utility>

namespace cairn {

void ExpiredMounts::look(const std::vector<CertificateUse>& connected, WallTime now) {
  std::erase_if(by_holder_,
                [now](const auto& entry) { return end_of(entry.second).ns < now.ns - kExpiredMountListed.count(); });
  for (const CertificateUse& use : connected) {
    by_holder_.erase(use.holder);
    if (end_of(use).ns <= now.ns + kJustBeforeExpiry.count()) by_holder_.emplace(use.holder, use);
  }
}

std::vector<CertificateUse> ExpiredMounts::add_to(std::vector<CertificateUse> connected) const {
  std::map<std::string, CertificateUse> gone = by_holder_;
  for (const CertificateUse& use : connected)
    gone.erase(use.holder);
  for (auto& [holder, use] : gone)
    connected.push_back(std::move(use));
  return connected;
}

}  // namespace cairn
