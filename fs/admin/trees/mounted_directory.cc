#include "fs/admin/trees/mounted_directory.h"

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <dirent.h>
#include <fcntl.h>
#include <fmt/format.h>
#include <memory>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <thread>
#include <unistd.h>

#include "common/base/random.h"
#include "common/proto/codec.h"
#include "common/proto/methods.h"
#include "common/runtime/backoff.h"
#include "fs/admin/mounts/mount_tools.h"
#include "fs/fuse/kernel_mount.h"

namespace cairn {

namespace {

constexpr Backoff kRepeatPauses(10ms, 500ms);

Result<std::string> call_mount(int directory, uint16_t method, const std::string& message, ProofTicket ticket) {
  TreeIoctl exchange{.method = method, .length = static_cast<uint32_t>(message.size())};
  if (message.size() + sizeof ticket > exchange.bytes.size())
    return Error(ErrorCode::kNameTooLong, "the name is too long");
  std::ranges::copy(message, exchange.bytes.begin());
  std::memcpy(exchange.bytes.data() + message.size(), &ticket, sizeof ticket);
  if (::ioctl(directory, kTreeIoctl, &exchange) != 0) {
    if (errno == kProofsLost) return Error(ErrorCode::kAgain, "the mount is restarting or busy");
    return errno_error("the mount");
  }
  std::string answer(exchange.bytes.data(), std::min<size_t>(exchange.length, exchange.bytes.size()));
  if (exchange.error == 0) return answer;
  const ErrorCode code = error_code_from_wire(exchange.error);
  return Error(code, answer.empty() ? std::strerror(to_errno(code)) : answer);
}

}  // namespace

Result<MountedDirectory> MountedDirectory::open(const std::string& path, ShowProgress progress) {
  OwnedFile descriptor(::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (!descriptor) return errno_error(path.empty() ? "''" : path);
  struct statx found{};
  if (::statx(descriptor.fd(), "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, 0, &found) != 0) return errno_error(path);
  if (Result<KernelMount> mount = mount_with_device(found, path); !mount) return mount.error();
  return MountedDirectory(std::move(descriptor), std::move(progress));
}

MountedDirectory::MountedDirectory(OwnedFile descriptor, ShowProgress progress)
    : descriptor_(std::move(descriptor)), progress_(std::move(progress)) {
  if (::fgetxattr(descriptor_.fd(), kUnknownCallerXattr, nullptr, 0) == 0) {
    proves_user_ = true;
  } else {
    const std::optional<KernelMount> mount = mount_of_descriptor(descriptor_.fd());
    proves_user_ = mount && mount->idmapped;
  }
}

Result<ProofTicket> MountedDirectory::give_proofs(uint16_t method, int target) const {
  ProofTicket ticket{.number = make_system_random()->next_id()};
  const auto name = [&ticket](std::string_view proof) { return fmt::format("{}{}", proof, ticket.number); };
  const auto accepted = [](ssize_t result) { return result < 0 && errno == kProofAccepted ? 1U : 0U; };
  const bool changes = method == Method<MutateRequest>::kId;
  for (int directory : {descriptor(), target}) {
    if (!changes || directory < 0) continue;
    const std::string path = fmt::format("/proc/self/fd/{}", directory);  // fsetxattr(2) refuses O_PATH
    const int result = ::setxattr(path.c_str(), name(kWritableProof).c_str(), "", 0, 0);
    if (result < 0 && errno == EROFS) return Error(ErrorCode::kReadOnly, "the mount is read-only");
    ticket.proofs += accepted(result);
  }
  const uint64_t before = ticket.proofs;
  if (proves_user_ || ::geteuid() == 0)
    ticket.proofs += accepted(::fgetxattr(descriptor(), name(kAdminProof).c_str(), nullptr, 0));
  if (!proves_user_) return ticket;
  std::string socket = name(kUserProof);
  socket.resize(kUserProofBytes, '.');
  ticket.proofs += accepted(::mknodat(descriptor(), socket.c_str(), S_IFSOCK, 0));
  const bool needs_user = changes || method == Method<ListTrashRequest>::kId ||
                          method == Method<ActivityRequest>::kId || method == Method<TraceRequest>::kId ||
                          method == Method<ReadChangesRequest>::kId;
  if (!needs_user || ticket.proofs > before) return ticket;
  return Error(ErrorCode::kPermission,
               "the mount is idmapped or runs in another container, so it cannot tell which user you are: use a "
               "directory that you may write to");
}

Result<MountedDirectory> MountedDirectory::below(const std::filesystem::path& path) const {
  OwnedFile found;
  for (const std::filesystem::path& name : "." / path) {
    OwnedFile next(
        ::openat(found ? found.fd() : descriptor(), name.c_str(), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC));
    if (!next) return errno_error(path.string());
    found = std::move(next);
  }
  return MountedDirectory(std::move(found), progress_);
}

Result<std::string> MountedDirectory::call(uint16_t method, const std::string& message, int target) const {
  ProgressLine progress(progress_);
  for (Backoff pauses = kRepeatPauses;;) {
    Result<ProofTicket> ticket = give_proofs(method, target);
    if (!ticket) return ticket.error();
    Result<std::string> answer = call_mount(descriptor(), method, message, *ticket);
    if (!answer.failed_with(ErrorCode::kAgain)) return answer;
    progress.show("waiting: " + answer.error().context);
    std::this_thread::sleep_for(pauses.next());
  }
}

template <class Request>
auto MountedDirectory::ask(const Request& request) const {
  using Body = Method<Request>::Reply;
  Result<std::string> answer = call(Method<Request>::kId, encode(request));
  return answer ? decode<Body>(*answer) : Result<Body>(answer.error());
}

Result<void> MountedDirectory::apply(const MetaOp& op, int target) const {
  Result<std::string> answer = call(Method<MutateRequest>::kId, encode(op), target);
  if (!answer) return answer.error();
  return {};
}

Result<void> MountedDirectory::sync() const {
  if (::ioctl(descriptor(), kSyncTreeIoctl) == 0) return {};
  return errno_error("the mount");
}

Result<TreeInfoReply> MountedDirectory::settings() const {
  return ask(TreeInfoRequest{});
}

Error MountedDirectory::refusal(const std::string& text) const {
  const std::string restriction = settings().value_or(TreeInfoReply()).restriction;
  return Error(ErrorCode::kPermission, restriction.empty() ? text : text + "; " + restriction);
}

Result<TreeInfoReply> MountedDirectory::settings_and_snapshots() const {
  Result<TreeInfoReply> all = settings();
  while (all && all->more && !all->snapshots.empty()) {
    Result<TreeInfoReply> page = ask(TreeInfoRequest{.after = all->snapshots.back().epoch});
    if (!page) return page;
    std::ranges::move(page->snapshots, std::back_inserter(all->snapshots));
    all->more = page->more;
  }
  return all;
}

Result<TreeInfoReply> MountedDirectory::subtrees() const {
  Result<TreeInfoReply> all = ask(TreeInfoRequest{.subtrees = true});
  while (all && all->next != 0) {
    Result<TreeInfoReply> page = ask(TreeInfoRequest{.after = all->next, .subtrees = true});
    if (!page) return page;
    std::ranges::move(page->subtrees, std::back_inserter(all->subtrees));
    all->next = page->next;
  }
  return all;
}

Result<std::vector<ClaimInfo>> MountedDirectory::claims(bool own_only) const {
  std::vector<ClaimInfo> all;
  TreeInfoRequest request{.claims = true, .own_only = own_only};
  do {
    Result<TreeInfoReply> page = ask(request);
    if (!page) return page.error();
    std::ranges::move(page->claims, std::back_inserter(all));
    request.after = page->next;
  } while (request.after != 0);
  return all;
}

Result<ListTrashReply> MountedDirectory::trash(size_t entries_max) const {
  ListTrashReply all;
  ListTrashRequest request;
  ProgressLine progress(progress_);
  do {
    progress.update({.what = "listing entries", .done = all.entries.size()});
    Result<ListTrashReply> page = ask(request);
    if (!page) return page;
    std::ranges::move(page->entries, std::back_inserter(all.entries));
    std::ranges::move(page->parents, std::back_inserter(all.parents));
    all.all_users = page->all_users;
    if (all.entries.size() > entries_max)
      return Error(ErrorCode::kInvalid,
                   "the trash has more than " + std::to_string(entries_max) + " entries: use 'cairn trash list'");
    request.from = std::move(page->next);
  } while (!request.from.empty());
  return all;
}

Result<std::vector<AccountInfo>> MountedDirectory::accounts(AccountChoice choice, AccountId account) const {
  std::vector<AccountInfo> accounts;
  AccountsRequest request{.choice = choice, .account = account};
  while (true) {
    Result<AccountsReply> page = ask(request);
    if (page.failed_with(ErrorCode::kNotFound) && choice == AccountChoice::kOne) return accounts;
    if (!page) return page.error();
    std::ranges::move(page->accounts, std::back_inserter(accounts));
    if (!page->more || page->accounts.empty() || choice != AccountChoice::kAll) return accounts;
    request.account = accounts.back().account;
  }
}

Result<RatesReply> MountedDirectory::rates() const {
  return ask(RatesRequest{});
}

Result<SnapshotChangesReply> MountedDirectory::snapshot_changes(const SnapshotChangesRequest& request) const {
  return ask(request);
}

Result<ChangeListsReply> MountedDirectory::change_lists(const ChangeListsRequest& request) const {
  return ask(request);
}

Result<ReadChangesReply> MountedDirectory::read_changes(const ReadChangesRequest& request) const {
  constexpr uint16_t kMethod = Method<ReadChangesRequest>::kId;
  const Result<ProofTicket> ticket = give_proofs(kMethod, -1);
  const Result<std::string> answer =
      ticket ? call_mount(descriptor(), kMethod, encode(request), *ticket) : ticket.error();
  return answer ? decode<ReadChangesReply>(*answer) : answer.error();
}

Result<ActivityReply> MountedDirectory::activity() const {
  return ask(ActivityRequest{.details = true});
}

Result<TraceReply> MountedDirectory::trace(const TraceRequest& request) const {
  return ask(request);
}

std::filesystem::path without_trailing_slashes(std::string path) {
  while (path.size() > 1 && path.ends_with('/'))
    path.pop_back();
  return path;
}

Result<std::vector<std::string>> names_in(int directory, const std::string& path) {
  const int own = ::openat(directory, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (own < 0) return errno_error(path);
  const std::unique_ptr<DIR, int (*)(DIR*)> listing(::fdopendir(own), ::closedir);
  if (!listing) {
    const OwnedFile unused(own);
    return errno_error(path);
  }
  std::vector<std::string> names;
  while (true) {
    errno = 0;
    const dirent* entry = ::readdir(listing.get());
    if (!entry && errno != 0) return errno_error(path);
    if (!entry) return names;
    const std::string_view name = entry->d_name;
    if (name != "." && name != "..") names.emplace_back(name);
  }
}

}  // namespace cairn
