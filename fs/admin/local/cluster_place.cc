#include "fs/admin/local/cluster_place.h"

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <fcntl.h>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <map>
#include <string_view>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>
#include <vector>

#include "common/base/config.h"
#include "common/runtime/owned_file.h"
#include "common/tls/certificate.h"
#include "fs/admin/setup/cluster_files.h"

namespace cairn {

namespace {

namespace stdfs = std::filesystem;

std::string text_of(const stdfs::path& path) {
  std::ifstream in(path);
  return {std::istreambuf_iterator<char>(in), {}};
}

std::vector<stdfs::path> configurations(const std::string& directory) {
  std::vector<stdfs::path> out;
  std::error_code failed;
  for (const auto& entry : stdfs::directory_iterator(directory + "/config", failed)) {
    if (entry.path().extension() == ".toml") out.push_back(entry.path());
  }
  return out;
}

// Whether `other` is another directory with the same cluster.
bool is_twin(const std::string& other, const std::string& directory) {
  std::error_code failed;
  if (!stdfs::exists(other + "/local.conf", failed) || stdfs::equivalent(other, directory, failed)) return false;
  const ClusterId id = local_cluster_id(directory);
  return id && local_cluster_id(other) == id;
}

}  // namespace

ClusterId local_cluster_id(const std::string& directory) {
  Result<std::vector<CertificateInfo>> authority = read_certificates(text_of(directory + "/tls/ca.crt"));
  return authority ? authority->front().cluster : ClusterId{};
}

std::string link_for(ClusterId cluster) {
  const char* given = std::getenv("CAIRN_RUN_DIR");
  const char* home = std::getenv("HOME");
  std::string parent = std::string(home != nullptr ? home : "") + "/.local/state/cairn";
  if (::geteuid() == 0) parent = "/run/cairn/local";
  if (given != nullptr && given[0] != '\0') parent = stdfs::absolute(given).string() + "/local";
  return parent + "/" + to_string(cluster);
}

std::string find_home(const std::string& directory) {
  std::map<std::string, int> named;
  for (const stdfs::path& path : configurations(directory)) {
    const std::string name = path.stem();
    const std::string text = text_of(path);
    const std::string chunks = "/chunks-" + name.substr(name.rfind('-') + 1);
    for (const std::string& ending : {"/log/" + name + ".log", "/run/" + name + ".sock", "/" + name, chunks}) {
      const size_t end = text.find(ending + "\"");
      const size_t quote = end == text.npos ? text.npos : text.rfind('"', end);
      if (quote == text.npos) continue;
      std::string before = text.substr(quote + 1, end - quote - 1);
      if (before.starts_with("unix:")) before.erase(0, 5);
      ++named[before];
    }
  }
  auto often = std::ranges::max_element(named, {}, [](const auto& one) { return one.second; });
  const bool elsewhere = !named.contains(directory) && often != named.end() && often->second > 1;
  return elsewhere ? often->first : directory;
}

Result<void> refuse_copy(const ClusterPlace& place) {
  std::error_code failed;
  const std::string started = stdfs::read_symlink(place.link, failed).parent_path();
  for (const std::string& other : {place.home, started}) {
    if (other.empty() || !is_twin(other, place.directory)) continue;
    return Error(ErrorCode::kExists,
                 place.directory + " and " + other +
                     " are copies of one local cluster and cannot both be used: run 'cairn local down --directory " +
                     other + "', and then rename that directory, or delete one of them");
  }
  return {};
}

Result<void> claim_place(const ClusterPlace& place) {
  const std::string parent = stdfs::path(place.link).parent_path();
  std::error_code failed;
  stdfs::create_directories(parent, failed);
  // A lock, because two copies may be started at the same time.
  const OwnedFile lock(::open(parent.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (!lock || ::flock(lock.fd(), LOCK_EX) != 0) return errno_error("creating " + place.link);
  if (Result<void> alone = refuse_copy(place); !alone) return alone;
  const std::string fresh = place.link + ".new";
  ::unlink(fresh.c_str());
  const bool made = ::symlink((place.directory + "/run").c_str(), fresh.c_str()) == 0 &&
                    std::rename(fresh.c_str(), place.link.c_str()) == 0;
  return made ? Result<void>() : errno_error("creating " + place.link);
}

Result<void> move_paths(const std::string& directory, const std::string& from_path, const std::string& to_path) {
  const auto escaped = [](const std::string& path) {
    const std::string text = toml_text(path);
    return text.substr(1, text.size() - 2);
  };
  const std::string from = escaped(from_path), to = escaped(to_path);
  for (const stdfs::path& path : configurations(directory)) {
    std::string text = text_of(path);
    bool changed = false;
    for (size_t at = text.find(from + "/"); at != text.npos; at = text.find(from + "/", at + 1)) {
      const bool begins = at > 0 && std::string_view("\"':").contains(text[at - 1]);
      if (!begins) continue;
      text.replace(at, from.size(), to);
      changed = true;
    }
    struct stat before{};
    if (!changed) continue;
    if (::stat(path.c_str(), &before) != 0) return errno_error(path.string());
    Result<void> written = write_file(path, text, before.st_mode & 0777, true);
    if (!written) return written;
  }
  return {};
}

}  // namespace cairn
