#include "fs/mirror/service/promotion_notes.h"

#include <algorithm>
#include <fmt/format.h>
#include <utility>

#include "common/base/error_words.h"

namespace cairn::mirror {
namespace {

constexpr size_t kNamedSchedulesMax = 5;
constexpr int kSchedulePagesMax = 50;  // a failover must not wait for a list of all homes

struct FoundSchedules {
  bool any = false;
  std::vector<std::string> unlocked;  // their directories, by the paths in the cluster
  bool is_complete = false;
};

Task<Result<FoundSchedules>> find_schedules(Site& site) {
  FoundSchedules found;
  const auto add = [&found](const Schedule& schedule, std::string path) {
    found.any = found.any || schedule.every_ms != 0;
    if (schedule.every_ms != 0 && schedule.lock_ms == 0) found.unlocked.push_back(std::move(path));
  };
  const std::string top = site.options().path;
  TreeInfoRequest request;
  const Result<TreeInfoReply> own = co_await site.tree_info(site.directory(), request);
  if (!own) co_return own.error();
  add(own->schedule, top);
  request.subtrees = true;
  for (int pages = 0; !found.is_complete && pages < kSchedulePagesMax; ++pages) {
    const Result<TreeInfoReply> page = co_await site.tree_info(site.directory(), request);
    if (!page) co_return page.error();
    for (const Subtree& subtree : page->subtrees)
      add(subtree.settings.schedule.value_or(Schedule()), (top == "/" ? top : top + '/') + subtree.path);
    request.after = page->next;
    found.is_complete = page->next == 0;
  }
  co_return found;
}

// This site cannot know whether the source's schedules lock. Empty if all schedules here do.
std::string note_on_schedules(FoundSchedules found) {
  const std::string advice =
      "A mirror does not copy --lock: if the source locked its snapshots, run 'cairn snapshot schedule DIRECTORY "
      "--lock DURATION' here";
  if (found.unlocked.empty() && !found.is_complete) return "not all of its schedules were checked for locks. " + advice;
  if (!found.any)
    return "it has no schedule that takes or locks new snapshots. If the source had one, see 'cairn snapshot schedule "
           "--help'";
  if (found.unlocked.empty()) return {};
  const bool has_more = found.unlocked.size() > kNamedSchedulesMax || !found.is_complete;
  found.unlocked.resize(std::min(found.unlocked.size(), kNamedSchedulesMax));
  return fmt::format("new snapshots of {}{} are not locked. {}", fmt::join(found.unlocked, ", "),
                     has_more ? " and perhaps others" : "", advice);
}

}  // namespace

Task<std::vector<std::string>> promotion_notes(Site& site, const SiteInfo* before) {
  std::vector<std::string> notes;
  const auto received =
      std::ranges::count_if(before->states, [](const MirrorState& one) { return one.arrived_at != 0; });
  if (received > 0) {
    notes.push_back(fmt::format(
        "its received snapshots ({}) no longer expire, and keep all data that you change or remove from now on. "
        "After the failback, when you no longer need that history, {} deletes them; --dry-run shows what that frees",
        received, site.command("prune")));
  }
  if (before->mirror && before->mirror->demoted) co_return notes;  // its own schedules just resume
  Result<FoundSchedules> schedules = co_await find_schedules(site);
  std::string note = schedules ? note_on_schedules(std::move(*schedules))
                               : "check that its schedules lock as those of the source did. They cannot be read: " +
                                     reason_of(schedules.error());
  if (!note.empty()) notes.push_back(std::move(note));
  co_return notes;
}

}  // namespace cairn::mirror
