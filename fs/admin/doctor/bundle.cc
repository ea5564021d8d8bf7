#include "fs/admin/doctor/bundle.h"

#include <array>
#include <cstdlib>
#include <fcntl.h>
#include <filesystem>
#include <fmt/core.h>
#include <set>
#include <spawn.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/base/version.h"
#include "common/http/http_client.h"
#include "common/runtime/posix_disk.h"
#include "common/runtime/written_output.h"
#include "fs/admin/cluster/masters.h"
#include "fs/admin/doctor/secrets.h"
#include "fs/admin/doctor/tool_output.h"
#include "fs/admin/local/local_cluster.h"
#include "fs/admin/run_on_loop.h"
#include "fs/mount/mount_registry.h"

namespace cairn {

namespace {

constexpr size_t kBundledBytesMax = 2 * kMiB;  // of each file

constexpr int64_t kBundledLogSeconds = int64_t{7} * 24 * 3600;  // mounts leave their logs behind

using Documents = std::map<std::string, std::string>;

void add_files(Documents& documents, const std::filesystem::path& folder, const std::string& as) {
  std::error_code failed;
  for (std::filesystem::directory_iterator it(folder, failed), end; !failed && it != end; it.increment(failed)) {
    const std::string ending = it->path().extension();
    const bool wanted = ending == ".toml" || ending == ".log" || ending == ".err" || ending == ".mount";
    struct stat found{};
    if (!wanted || ::stat(it->path().c_str(), &found) != 0 || !S_ISREG(found.st_mode)) continue;
    const bool old_log = ending == ".log" && (wall_time_now().ns / 1'000'000'000) - found.st_mtime > kBundledLogSeconds;
    if (!old_log) documents[as + "/" + it->path().filename().string()] = file_end(it->path(), kBundledBytesMax);
  }
}

// The default one, and those that are mounted.
std::set<std::filesystem::path> local_cluster_folders(const std::vector<MountRecord>& mounts) {
  std::set<std::filesystem::path> folders{default_local_folder()};
  for (const MountRecord& mount : mounts) {
    for (const Address& master : parse_masters(mount.masters).value_or(std::vector<Address>())) {
      if (master.kind != Address::Kind::kUnix) continue;
      std::error_code failed;
      const auto sockets = std::filesystem::canonical(std::filesystem::path(master.host_or_path).parent_path(), failed);
      if (!failed && LocalCluster::load(sockets.parent_path())) folders.insert(sockets.parent_path());
    }
  }
  return folders;
}

Task<std::string> metrics_of(RealWorld& world, MountRecord mount) {
  const Result<HttpAnswer> answer =
      co_await ask_http(world, control_address(mount), "/metrics", world.clock().now() + 3s);
  co_return answer ? answer->body : answer.error().message();
}

void add_machine(Documents& documents) {
  documents["machine.txt"] =
      fmt::format("cairn {}\n{}", version(),
                  tool_output("(uname -a; cat /etc/os-release; nproc; free -m; grep cairn /proc/mounts)"));
  documents["journal.log"] =
      tool_output("journalctl --no-pager --quiet --output short-iso --lines 20000 --unit 'cairn*'");
  add_files(documents, "/etc/cairn", "etc");
  add_files(documents, "/var/log/cairn", "log");
  add_files(documents, mount_run_folder(), "mounts");
  const std::vector<MountRecord> mounts = list_mounts(*make_posix_disk()).value_or(std::vector<MountRecord>());
  for (const MountRecord& mount : mounts)
    documents["mounts/" + std::filesystem::path(mount.path).stem().string() + ".metrics"] =
        run_on_loop(metrics_of, mount);
  int number = 0;
  for (const std::filesystem::path& folder : local_cluster_folders(mounts)) {
    const std::string as = fmt::format("local-{}", ++number);
    add_files(documents, folder / "config", as);
    add_files(documents, folder / "log", as);
  }
}

Result<void> pack(const std::string& folder, int archive) {
  std::array<std::string, 5> words{"tar", "-cz", "-C", folder, "cairn-bundle"};
  std::array<char*, words.size() + 1> arguments{};
  std::ranges::transform(words, arguments.begin(), [](std::string& word) { return word.data(); });
  posix_spawn_file_actions_t actions{};
  ::posix_spawn_file_actions_init(&actions);
  ::posix_spawn_file_actions_adddup2(&actions, archive, STDOUT_FILENO);
  pid_t child = 0;
  const int error = ::posix_spawnp(&child, "tar", &actions, nullptr, arguments.data(), environ);
  ::posix_spawn_file_actions_destroy(&actions);
  errno = error;
  int status = 0;
  if (error != 0 || ::waitpid(child, &status, 0) != child) return errno_error("tar");
  return status == 0 ? Result<void>() : Error(ErrorCode::kIo, "tar has failed: check whether the disk is full");
}

Result<void> write_documents(const Documents& documents, int archive) {
  std::error_code failed;
  std::string folder = std::filesystem::temp_directory_path(failed) / "cairn-bundle-XXXXXX";
  if (!::mkdtemp(folder.data())) return errno_error(folder);
  const std::unique_ptr<Disk> disk = make_posix_disk();
  Result<void> done;
  for (const auto& [name, text] : documents) {
    const std::string path = fmt::format("{}/cairn-bundle/{}", folder, name);
    if (done) done = disk->make_folder(parent_folder(path));
    if (done) done = write_file(*disk, path, without_secrets(text));
  }
  if (done) done = pack(folder, archive);
  (void)disk->remove_tree(folder);
  return done;
}

}  // namespace

Result<std::vector<std::string>> write_bundle(const std::string& path, Documents documents) {
  const OwnedFile archive(::open(path.c_str(), O_CREAT | O_EXCL | O_WRONLY | O_CLOEXEC, 0600));
  if (!archive) return errno_error(path);
  add_machine(documents);
  std::erase_if(documents, [](const auto& document) { return document.second.empty(); });
  Result<void> written = write_documents(documents, archive.fd());
  if (written) written = sync_output(archive.fd(), path);
  if (!written) {
    ::unlink(path.c_str());
    return written.error();
  }
  std::vector<std::string> names;
  for (const auto& [name, text] : documents)
    names.push_back(name);
  return names;
}

}  // namespace cairn
