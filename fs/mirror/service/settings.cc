#include "fs/mirror/service/settings.h"

#include <sstream>
#include <string>
#include <utility>

#include "common/base/error_words.h"
#include "common/base/sha256.h"
#include "fs/mirror/receive/base_cursor.h"
#include "fs/mirror/stream/stream_reader.h"
#include "fs/mirror/stream/stream_writer.h"

namespace cairn::mirror {
namespace {

constexpr size_t kSettingsBytesMax = 64 * kMiB;  // of one answer, in memory

std::string hash_settings(const SettingsByPath& all) {
  std::string bytes;
  for (const auto& [path, settings] : all)
    append_record(bytes, Settings{settings});
  const Sha256 hash = sha256({bytes});
  return {hash.begin(), hash.end()};
}

Task<Result<SettingsByPath>> read_settings(Pipe& pipe, bool* link_failed) {
  StreamReader reader(pipe);
  const Result<bool> opened = co_await reader.open();
  *link_failed = !opened || !*opened;
  if (!opened) co_return opened.error();
  if (!*opened) co_return Error(ErrorCode::kUnavailable, "the source has not answered");
  SettingsByPath all;
  for (size_t bytes = 0; bytes <= kSettingsBytesMax;) {
    const Result<Record> record = co_await reader.next();
    *link_failed = !record;
    if (!record) co_return record.error();
    if (std::holds_alternative<Idle>(*record)) co_return all;
    if (const auto* refusal = std::get_if<Refusal>(&*record))
      co_return Error(ErrorCode::kIo, "at the source: " + refusal->message);
    const auto* settings = std::get_if<Settings>(&*record);
    if (settings == nullptr) co_return Error(ErrorCode::kCorrupt, "the source has not answered with its settings");
    bytes += sizeof(Settings) + settings->own.path.size();
    all.emplace(settings->own.path, settings->own);
  }
  co_return Error(ErrorCode::kNoSpace, "the source has too many settings: leave out --with-settings");
}

// 0: the mirror's newest state has no directory there. The source may have created it since.
Task<Result<InodeId>> find_live_directory(Site& site, const SiteInfo* info, std::string path) {
  Path record;
  std::istringstream names(path);
  for (std::string name; std::getline(names, name, '/');)
    record.names.push_back(name);
  BaseCursor cursor(site.fs(), info->base()->top);
  const Result<void> found = co_await cursor.move(std::move(record));
  if (!found && !found.failed_with(ErrorCode::kNotFound)) co_return found.error();
  if (!found || cursor.last().type != FileType::kDirectory) co_return InodeId();
  co_return info->live(cursor.last().inode);
}

// A source that has no settings, or lacks most, has probably never had them, so the mirror has the only copy. Adds them
// to `wanted`, and returns their number.
size_t spare_mass_removal(const SettingsByPath& have, SettingsByPath& wanted) {
  constexpr size_t kMassRemovalMin = 5;
  const bool has_none = wanted.size() == 1 && wanted.begin()->second == DirectorySettings();
  size_t lacking = 0;
  for (const auto& [path, settings] : have)
    lacking += settings != DirectorySettings() && (has_none || !wanted.contains(path)) ? 1 : 0;
  if (!has_none && (lacking < kMassRemovalMin || 2 * lacking < have.size())) return 0;
  if (wanted[""] == DirectorySettings()) wanted.erase("");  // the top is listed even without settings
  wanted.insert(have.begin(), have.end());
  return lacking;
}

void report_removals(const SettingsByPath& have, const SettingsByPath& wanted,
                     const std::function<void(const DirectorySettings&)>& removing) {
  for (auto [path, lost] : have) {
    if (const auto next = wanted.find(path); next != wanted.end()) {
      if (next->second.limits.any()) lost.limits = {};
      if (next->second.trash_ms) lost.trash_ms.reset();
      if (next->second.schedule.every_ms != 0) lost.schedule = {};
    }
    if (lost.limits.any() || lost.trash_ms || lost.schedule.every_ms != 0) removing(lost);
  }
}

Task<Result<void>> store_differences(Site& site, const SiteInfo* info, SettingsByPath have, SettingsByPath wanted) {
  for (const auto& [path, settings] : have) {
    if (wanted[path] == settings) wanted.erase(path);  // a new, empty entry removes the settings
  }
  while (!wanted.empty()) {
    MirrorOp op{.change = MirrorChange::kSettings};
    while (!wanted.empty() && op.settings.size() < kCarriedAtOnceMax) {
      auto one = wanted.extract(wanted.begin());
      const Result<InodeId> directory = co_await find_live_directory(site, info, one.key());
      if (!directory) co_return directory.error();
      one.mapped().path.clear();
      one.mapped().directory = *directory;
      if (*directory) op.settings.push_back(std::move(one.mapped()));
    }
    Result<void> done = site.check_not_stopped();
    if (done && !op.settings.empty()) done = co_await site.apply(std::move(op));
    if (!done) co_return done;
  }
  co_return Result<void>();
}

// If the source lacks the state, the next Request gets the Refusal.
Task<Result<void>> send_settings(Site& site, RecordSink& sink, SettingsRequest request) {
  const Result<SiteInfo> info = co_await site.info();
  if (!info) co_return info.error();
  Result<SettingsByPath> all = SettingsByPath();
  if (const MirrorState* state = info->with_id(request.state)) all = co_await site.settings(state->epoch);
  if (!all) co_return all.error();
  if (hash_settings(*all) == request.hash) all->clear();
  Result<void> done;
  for (auto one = all->begin(); done && one != all->end(); ++one)
    done = co_await sink.put(Settings{one->second});
  if (done) done = co_await sink.put(Idle{});
  co_return done;
}

struct SettingsChange {
  SettingsByPath have, wanted;  // both empty: nothing changes
  size_t spared = 0;
};

Task<Result<SettingsChange>> compare_settings(Site& site, Pipe& pipe, MirrorState state, bool* link_failed) {
  Result<SettingsByPath> have = co_await site.settings(state.epoch);
  if (!have) co_return have.error();
  StreamWriter writer(site.world(), pipe);
  SettingsRequest request{.state = state.id, .hash = hash_settings(*have)};
  (void)co_await writer.put(std::move(request));  // a source that has ended may have left its reason
  co_await writer.stop();
  Result<SettingsByPath> wanted = co_await read_settings(pipe, link_failed);
  if (!wanted) co_return wanted.error();
  if (wanted->empty()) co_return SettingsChange();
  const size_t spared = spare_mass_removal(*have, *wanted);
  co_return SettingsChange{.have = std::move(*have), .wanted = std::move(*wanted), .spared = spared};
}

}  // namespace

Task<Result<size_t>> pull_settings(Site& site, Pipe& pipe, const SiteInfo* info, bool* link_failed,
                                   std::function<void(const DirectorySettings&)> removing) {
  if (info->base() == nullptr) co_return size_t{0};
  Result<SettingsChange> change = co_await compare_settings(site, pipe, *info->base(), link_failed);
  if (!change) co_return change.error();
  if (removing) report_removals(change->have, change->wanted, removing);
  const Result<void> stored =
      co_await store_differences(site, info, std::move(change->have), std::move(change->wanted));
  if (!stored) co_return stored.error();
  co_return change->spared;
}

Task<Result<std::vector<DirectorySettings>>> settings_to_lose(Site& site, Pipe& pipe, MirrorState common) {
  bool link_failed = false;
  const Result<SettingsChange> change = co_await compare_settings(site, pipe, std::move(common), &link_failed);
  if (!change) co_return change.error();
  std::vector<DirectorySettings> lost;
  report_removals(change->have, change->wanted, [&lost](const DirectorySettings& one) { lost.push_back(one); });
  co_return lost;
}

Task<Result<void>> answer_settings(Site& site, Pipe& pipe, SettingsRequest request) {
  StreamWriter writer(site.world(), pipe);
  writer.keep_alive();
  const Result<void> sent = co_await send_settings(site, writer, std::move(request));
  if (!sent) (void)co_await writer.put(Refusal{.message = reason_of(sent.error())});
  co_await writer.stop();
  co_return sent;
}

}  // namespace cairn::mirror
