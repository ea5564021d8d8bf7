#include "fs/admin/doctor/certificate_files.h"

#include <algorithm>
#include <filesystem>
#include <iterator>
#include <ranges>
#include <set>

#include "common/base/units.h"
#include "common/runtime/posix_disk.h"
#include "common/tls/tls_settings.h"
#include "fs/admin/doctor/tool_output.h"
#include "fs/admin/setup/cluster_files.h"
#include "fs/mount/mount_registry.h"

namespace cairn {

std::vector<std::string> tls_folders_in(std::string_view configuration) {
  constexpr std::string_view kOption = "tls_dir=";
  std::vector<std::string> folders;
  for (const auto range : configuration | std::views::split('\n')) {
    std::string_view line(range);
    const size_t at = line.find(kOption);
    if (at == std::string_view::npos || line.find_first_not_of(" \t") == line.find('#')) continue;
    line.remove_prefix(at + kOption.size());
    folders.emplace_back(line.substr(0, line.find_first_of(", \t\"'")));
  }
  return folders;
}

std::vector<StoredCertificate> find_stored_certificates(const std::vector<Address>& masters) {
  std::vector<std::string> folders = client_tls_folders(masters);
  folders.emplace_back(kSystemTlsFolder);
  for (const char* path : {"/etc/fstab", "/etc/cairn/mount.conf"})
    std::ranges::move(tls_folders_in(file_end(path, kMiB)), std::back_inserter(folders));
  for (const MountRecord& mount : list_mounts(*make_posix_disk()).value_or(std::vector<MountRecord>()))
    folders.push_back(mount.tls_folder);
  std::vector<StoredCertificate> found;
  std::set<std::filesystem::path> seen;
  for (const std::string& folder : folders) {
    std::error_code failed;
    const std::filesystem::path real = std::filesystem::canonical(folder, failed);
    if (failed || !seen.insert(real).second) continue;
    const std::string authority = read_pem_file(real / "ca.crt").value_or(std::string());
    for (const PeerRole role : {PeerRole::kMaster, PeerRole::kChunkserver, PeerRole::kClient, PeerRole::kAdmin}) {
      const std::string path = real / (std::string(to_string(role)) + ".crt");
      const Result<CertificateTerm> term = read_term(read_pem_file(path).value_or(std::string()), authority);
      if (term) found.push_back({.path = path, .term = *term});
    }
  }
  return found;
}

}  // namespace cairn
