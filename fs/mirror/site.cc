#include "fs/mirror/site.h"

#include <algorithm>
#include <fmt/core.h>
#include <sstream>
#include <utility>

#include "common/base/quantity.h"
#include "common/base/shell_word.h"
#include "common/namespace/mirror_fields.h"
#include "common/namespace/snapshot_inodes.h"
#include "common/proto/codec.h"
#include "common/proto/methods.h"

namespace cairn::mirror {
namespace {

constexpr Duration kCloseWait = std::chrono::seconds(3);
constexpr Duration kAskAgain = 50ms;
constexpr size_t kRememberedMastersMax = 10;
constexpr uint64_t kCachedEntries = 50'000;
constexpr uint64_t kBufferBytes = 64 * kMiB;

// With it, the client opens files under their leases, as a mount does, and frees what it has only prefetched.
class NoKernel final : public KernelCaches {
 public:
  Task<void> forget_pages(InodeId /*inode*/) override { co_return; }
  Task<void> forget_attributes(InodeId /*inode*/) override { co_return; }
  Task<void> forget_name(InodeId /*directory*/, std::string /*name*/) override { co_return; }
  Task<void> forget_everything() override { co_return; }
  bool knows(InodeId /*inode*/) const override { return false; }
};

}  // namespace

const MirrorState* SiteInfo::with_epoch(uint64_t epoch) const {
  const auto found = std::ranges::find(states, epoch, &MirrorState::epoch);
  return found == states.end() ? nullptr : &*found;
}

const MirrorState* SiteInfo::with_id(const StateId& id) const {
  const auto found =
      std::find_if(states.rbegin(), states.rend(), [&id](const MirrorState& one) { return one.id == id; });
  return found == states.rend() ? nullptr : &*found;
}

const MirrorPin* SiteInfo::pin_of(const std::string& peer) const {
  const auto found = std::ranges::find(pins, peer, &MirrorPin::mirror);
  return found == pins.end() ? nullptr : &*found;
}

Result<MirrorState> SiteInfo::with_name(const std::string& snapshot) const {
  const auto found = std::ranges::find(states, snapshot, &MirrorState::name);
  if (found != states.end()) return *found;
  return Error(ErrorCode::kNotFound,
               fmt::format("it has no snapshot '{}'; 'cairn snapshot list' shows the names", snapshot));
}

uint64_t SiteInfo::age_ms(const MirrorState& state) const {
  return static_cast<uint64_t>(std::max<int64_t>(now - state.current_at, 0) / 1'000'000);
}

InodeId SiteInfo::live(InodeId in_snapshot) const {
  const uint64_t file = snapshot_file(in_snapshot);
  const uint64_t block = file >> kLiveInodeBits;
  if (block == 0) return InodeId{file};
  if (block > blocks.size()) return {};
  return InodeId{blocks[block - 1] << kLiveInodeBits | file % (uint64_t{1} << kLiveInodeBits)};
}

// The mountpoint gives the session leases. A receiver's is unique, because a claim belongs to a mountpoint.
Task<Result<std::unique_ptr<Site>>> Site::open(World& world, SiteOptions options, Role role, TaskGroup& stopper) {
  ClientOptions client = options.client;
  client.mountpoint =
      role == Role::kReader ? "send" : fmt::format("{}{:012x}", kReceiverPrefix, world.random().next_u64() >> 16);
  client.names_local = role == Role::kReceiver;
  if (role == Role::kReceiver) client.reports_snapshot_reads = false;  // the masters keep the states that it needs
  client.cache_entries = kCachedEntries;
  client.write_buffer_bytes = client.read_ahead_bytes = kBufferBytes;
  client.clone_min_bytes = 1;
  Result<std::unique_ptr<FileSystem>> fs = co_await FileSystem::connect(world, std::move(client));
  if (!fs) co_return fs.error();
  auto site = std::make_unique<Site>(world, std::move(options), stopper, std::move(*fs));
  const Result<void> found = co_await site->find_directory();
  if (found) co_return site;
  co_await site->close();
  co_return found.error();
}

Site::Site(World& world, SiteOptions options, TaskGroup& stopper, std::unique_ptr<FileSystem> fs)
    : world_(world),
      options_(std::move(options)),
      stopper_(stopper),
      no_kernel_(std::make_unique<NoKernel>()),
      fs_(std::move(fs)) {
  fs_->set_kernel_caches(no_kernel_.get());
}

// Earlier addresses stay, because one of them may be a name that follows the masters.
Task<void> Site::close() {
  std::vector<Address>& masters = options_.client.masters;
  for (const Address& earlier : std::exchange(masters, fs_->masters())) {
    if (masters.size() < kRememberedMastersMax && std::ranges::count(masters, earlier) == 0) masters.push_back(earlier);
  }
  (void)co_await fs_->close(world_.clock().now() + kCloseWait);  // only checkpoints promise anything
}

Task<Result<void>> Site::find_directory() {
  if (options_.cluster && options_.cluster != fs_->cluster())
    co_return Error(ErrorCode::kWrongCluster, "the masters belong to another cluster than the directory");
  options_.cluster = fs_->cluster();
  if (!options_.directory) {
    std::istringstream names(std::exchange(options_.path, {}));
    options_.directory = kRootInode;
    for (std::string name; std::getline(names, name, '/');) {
      if (name.empty()) continue;
      const Result<Entry> entry = co_await fs_->lookup(options_.directory, name);
      if (!entry) co_return entry.error();
      if (!entry->attributes.inode) co_return Error(ErrorCode::kNotFound, "the cluster has no such directory");
      options_.directory = entry->attributes.inode;
    }
  }
  if (in_snapshot(options_.directory))
    co_return Error(ErrorCode::kInvalid, "it is in a snapshot: name the directory itself");
  const Result<SiteInfo> first = co_await info();
  if (!first) co_return first.error();
  options_.path = first->path;
  co_return Result<void>();
}

std::string Site::as_argument() const {
  return options_.as_argument.empty() ? shell_word(options_.path) : options_.as_argument;
}

std::string Site::command(const std::string& verb, const std::string& rest) const {
  return fmt::format("'cairn mirror {} {}{}{}'", verb, as_argument(), rest.empty() ? "" : " ", rest);
}

std::string Site::revert_command(const MirrorState* state) const {
  if (state == nullptr) return command("revert", "--empty");
  return command("revert", (state->name.starts_with('-') ? "-- " : "") + shell_word(state->name));
}

Result<void> Site::check_not_stopped() const {
  if (!stopper_.stop_requested()) return {};
  return Error(ErrorCode::kCancelled, "it was interrupted");
}

template <class Reply>
Task<Result<Reply>> Site::ask(uint16_t method, std::string message, InodeId directory) {
  if (!directory) directory = options_.directory;
  const TimePoint deadline = world_.clock().now() + options_.client.request_timeout;
  for (;;) {
    User user{.uid = options_.uid, .admin = true};
    const Result<std::string> answer = co_await fs_->command(directory, std::move(user), method, message, 0);
    if (answer) co_return decode<Reply>(*answer);
    if (!answer.failed_with(ErrorCode::kAgain) || world_.clock().now() >= deadline) co_return answer.error();
    const Result<void> slept = co_await sleep_for(kAskAgain);
    if (!slept) co_return answer.error();
  }
}

Task<Result<SiteInfo>> Site::info() {
  std::vector<MirrorState> states;
  for (;;) {
    const MirrorInfoRequest request{.after = states.empty() ? 0 : states.back().epoch};
    Result<MirrorInfoReply> page =
        co_await ask<MirrorInfoReply>(Method<MirrorInfoRequest>::kId, cairn::encode(request));
    if (page.failed_with(ErrorCode::kStale)) co_return Error(ErrorCode::kStale, "the directory was removed");
    if (!page) co_return page.error();
    if (!options_.path.empty() && page->path != options_.path)
      co_return Error(ErrorCode::kStale, fmt::format("the directory {} was moved to {}", options_.path, page->path));
    states.insert(states.end(), page->states.begin(), page->states.end());
    if (page->more) continue;
    page->states = std::move(states);
    co_return SiteInfo{std::move(*page)};
  }
}

Task<Result<SettingsByPath>> Site::settings(uint64_t epoch) {
  SettingsByPath all;
  for (MirrorInfoRequest request{.settings_of = epoch};;) {
    const Result<MirrorInfoReply> page =
        co_await ask<MirrorInfoReply>(Method<MirrorInfoRequest>::kId, cairn::encode(request));
    if (!page) co_return page.error();
    for (const DirectorySettings& settings : page->settings)
      all.emplace(settings.path, settings);
    if (page->next_settings == 0) co_return all;
    request.after = page->next_settings;
  }
}

Task<Result<void>> Site::report_replaced(uint64_t epoch) {
  if (!options_.replaced) co_return Result<void>();
  for (MirrorInfoRequest request{.replaced_since = epoch};;) {
    const Result<MirrorInfoReply> page =
        co_await ask<MirrorInfoReply>(Method<MirrorInfoRequest>::kId, cairn::encode(request));
    if (!page) co_return page.error();
    for (const ReplacedDirectory& directory : page->replaced)
      options_.replaced(directory);
    if (page->next_settings == 0) co_return Result<void>();
    request.after = page->next_settings;
  }
}

Task<Result<TreeInfoReply>> Site::tree_info(InodeId directory, TreeInfoRequest request) {
  return ask<TreeInfoReply>(Method<TreeInfoRequest>::kId, cairn::encode(request), directory);
}

Task<Result<std::vector<SnapshotInfo>>> Site::snapshots(InodeId directory) {
  std::vector<SnapshotInfo> all;
  for (TreeInfoRequest request;; request.after = all.back().epoch) {
    const Result<TreeInfoReply> page = co_await tree_info(directory, request);
    if (!page) co_return page.error();
    all.insert(all.end(), page->snapshots.begin(), page->snapshots.end());
    if (!page->more || page->snapshots.empty()) co_return all;
  }
}

Task<Result<void>> Site::apply(MirrorOp op) {
  std::string message = cairn::encode(MetaOp(std::move(op)));
  const Result<MutationReply> reply = co_await ask<MutationReply>(Method<MutateRequest>::kId, std::move(message));
  co_return reply ? Result<void>() : reply.error();
}

Task<Result<void>> Site::delete_snapshot(std::string name) {
  std::string message = cairn::encode(MetaOp(SnapshotOp{.name = std::move(name), .remove = true}));
  const Result<MutationReply> reply = co_await ask<MutationReply>(Method<MutateRequest>::kId, std::move(message));
  co_return reply ? Result<void>() : reply.error();
}

Task<Result<SnapshotChangesReply>> Site::changes(SnapshotChangesRequest request) {
  return ask<SnapshotChangesReply>(Method<SnapshotChangesRequest>::kId, cairn::encode(request));
}

bool is_directory_gone(const Error& error) {
  return error.code == ErrorCode::kStale || error.code == ErrorCode::kNotFound ||
         error.code == ErrorCode::kNotDirectory || error.code == ErrorCode::kInvalid;
}

std::string timed_name(const std::string& stem, int64_t now) {
  std::string time = utc_text(now);
  std::ranges::replace(time, ':', '-');  // rsync and Windows clients cannot use colons
  return stem + '-' + time;
}

std::string shortened(std::string text) {
  constexpr std::string_view kDots = "...";
  if (text.size() > kMirrorTextBytesMax) text.replace(0, text.size() - kMirrorTextBytesMax + kDots.size(), kDots);
  return text;
}

}  // namespace cairn::mirror
