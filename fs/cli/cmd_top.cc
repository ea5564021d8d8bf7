// cairn top: which mounts, users, programs, directories, files and disks cause the load.
#include <algorithm>
#include <array>
#include <cstdio>
#include <fmt/core.h>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/error_words.h"
#include "common/runtime/boot_clock.h"
#include "fs/admin/activity/activity.h"
#include "fs/admin/json/activity_json.h"
#include "fs/admin/run_on_loop.h"
#include "fs/cli/commands.h"
#include "fs/cli/full_screen.h"
#include "fs/cli/interrupts.h"
#include "fs/cli/output.h"

namespace cairn {

namespace {

constexpr Duration kTopPeriod = 1s;
constexpr Duration kTopPatience = 30s;  // for a complete answer, also through an election
constexpr size_t kRowsPrintedOnce = 10;

struct TopArguments {
  std::string path;
  std::string masters;
  std::string view;
  std::string sort;
  bool once = false;
  bool json = false;
};

struct TopView {
  std::string_view name;
  std::string_view heading;
  const std::vector<LoadRow>& (*rows)(const ActivityReply&);
};

constexpr auto kTopViews = std::to_array<TopView>({
    {"programs", "PROGRAM", [](const ActivityReply& r) -> const auto& { return r.activity.programs; }},
    {"directories", "DIRECTORY", [](const ActivityReply& r) -> const auto& { return r.activity.directories; }},
    {"files", "FILE", [](const ActivityReply& r) -> const auto& { return r.activity.files; }},
    {"users", "USER", [](const ActivityReply& r) -> const auto& { return r.activity.users; }},
    {"mounts", "MOUNT", [](const ActivityReply& r) -> const auto& { return r.mounts; }},
    {"chunkservers", "CHUNKSERVER", [](const ActivityReply& r) -> const auto& { return r.chunkservers; }},
    {"disks", "DISK", [](const ActivityReply& r) -> const auto& { return r.disks; }},
});
constexpr size_t kViewsOfOneMount = 4;

// The first letter is the key. Without one of these, rows that lead by any measure come first.
constexpr auto kTopSorts =
    std::to_array<std::pair<std::string_view, uint64_t Load::*>>({{"calls", &Load::calls},
                                                                  {"read", &Load::read_bytes},
                                                                  {"written", &Load::written_bytes},
                                                                  {"time", &Load::wait_us}});

using AskActivity = std::function<Result<ActivityReply>()>;

std::string limit_note(const Load& load) {
  return load.limited_us == 0 ? "" : fmt::format("  [rate limit: waits {}/s]", human_duration_us(load.limited_us));
}

std::string top_line(const Load& load, const Text& name) {
  const std::string mean = load.calls == 0 ? "-" : human_duration_us(load.wait_us / load.calls);
  return fmt::format("{:>9} {:>10} {:>10} {:>9} {:>9}  {}{}", load.calls, human_bytes(load.read_bytes),
                     human_bytes(load.written_bytes), human_duration_us(load.wait_us), mean, name.shown(),
                     limit_note(load));
}

std::string name_with_place(const LoadRow& row) {
  std::string place = row.process != 0 ? fmt::format("pid {}", row.process) : "";
  if (!row.place.empty()) place += (place.empty() ? "" : " on ") + row.place;
  if (row.places > 1) place += " and " + counted(row.places - 1, "other mount", "other mounts");
  return place.empty() ? row.name : fmt::format("{}  ({})", row.name, place);
}

std::vector<std::string> view_lines(const ActivityReply& reply, const TopView& view, std::string_view sort,
                                    size_t count) {
  std::vector<LoadRow> rows = view.rows(reply);
  for (const auto& [name, measure] : kTopSorts) {
    if (name == sort) std::ranges::sort(rows, std::greater<>(), [&](const LoadRow& row) { return row.load.*measure; });
  }
  std::vector<std::string> lines{fmt::format("{:>9} {:>10} {:>10} {:>9} {:>9}  {}", "CALLS/s", "READ/s", "WRITTEN/s",
                                             "TIME/s", "MEAN", view.heading)};
  rows.resize(std::min(count, rows.size()));
  for (const LoadRow& row : rows) {
    const Text name = name_with_place(row);
    lines.push_back(!row.reported ? fmt::format("{:>51}  {}", "not reported", name.shown()) : top_line(row.load, name));
  }
  const char* none = reply.own_only ? "no calls of yours" : "no calls";
  if (rows.empty()) lines.emplace_back(reply.complete ? none : "waiting for the first reports ...");
  return lines;
}

std::string total_line(const ActivityReply& reply, const TopArguments& arguments) {
  const Load& total = reply.activity.total;
  std::string whose = arguments.path.empty() ? counted(reply.mounts_total, "mount", "mounts") : arguments.path;
  if (reply.own_only) whose += " (only your own calls)";
  if (reply.mounts_not_reported > 0) whose += fmt::format(" ({} not reported)", reply.mounts_not_reported);
  return fmt::format("{}: {} calls/s, {}/s read, {}/s written{}", printable(whose), total.calls,
                     human_bytes(total.read_bytes), human_bytes(total.written_bytes), limit_note(total));
}

size_t count_views(const TopArguments& arguments) {
  return arguments.path.empty() ? kTopViews.size() : kViewsOfOneMount;
}

int complain_in_top(const TopArguments& arguments, Error error) {
  if (error.code == ErrorCode::kUnauthorized)
    error.context += "; 'cairn top DIRECTORY' shows your own calls on a mount";
  const bool no_leader = arguments.path.empty() && is_leader_missing(error);
  complain_about("top", arguments.path, error);
  return no_leader ? kExitNotRunning : kExitFailed;
}

int top_once(const AskActivity& ask, const TopArguments& arguments) {
  const TimePoint until = boot_time_now() + kTopPatience;
  Result<ActivityReply> reply = ask();
  while (reply && !reply->complete && boot_time_now() < until) {
    show_progress("waiting for the reports of the mounts");
    wait_for_input(-1, kTopPeriod);
    reply = ask();
  }
  show_progress("");
  if (!reply) return complain_in_top(arguments, reply.error());
  if (arguments.json) {
    print_json(activity_json(*reply));
    return kExitOk;
  }
  std::puts(total_line(*reply, arguments).c_str());
  for (size_t i = 0; i < count_views(arguments); ++i) {
    const bool alone = kTopViews.at(i).name == arguments.view;
    if (!alone && !arguments.view.empty()) continue;
    std::puts("");
    for (const std::string& line :
         view_lines(*reply, kTopViews.at(i), arguments.sort, alone ? SIZE_MAX : kRowsPrintedOnce))
      std::puts(line.c_str());
  }
  return kExitOk;
}

std::vector<std::string> top_screen(const Result<ActivityReply>& reply, const TopArguments& arguments, size_t view) {
  std::string tabs;
  for (size_t i = 0; i < count_views(arguments); ++i) {
    const std::string tab = fmt::format(" {} {} ", i + 1, kTopViews.at(i).name);
    tabs += i == view ? "\033[7m" + tab + "\033[0m" : tab;
  }
  std::vector<std::string> lines{
      reply ? total_line(*reply, arguments) : in_colour(in_words(reply.error()), Colour::kBad).shown(), tabs,
      fmt::format(" sorted by {}; keys: a any, c calls, r read, w written, t time, q quit",
                  arguments.sort.empty() ? "any" : arguments.sort),
      ""};
  if (reply)
    std::ranges::move(view_lines(*reply, kTopViews.at(view), arguments.sort, SIZE_MAX), std::back_inserter(lines));
  return lines;
}

// Returns the next view.
size_t follow_key(char key, size_t view, TopArguments& arguments) {
  const size_t views = count_views(arguments);
  if (key == 'a') arguments.sort.clear();
  for (const auto& [name, measure] : kTopSorts) {
    if (key == name.front()) arguments.sort = name;
  }
  if (key == '\t' || key == '>') return (view + 1) % views;
  if (key == '<') return (view + views - 1) % views;
  const auto number = static_cast<size_t>(key - '1');
  return number < views ? number : view;
}

// Errors after the first answer only appear on the screen, so that the command outlasts an election.
int top_live(const AskActivity& ask, TopArguments arguments, size_t view) {
  Result<ActivityReply> reply = ask();
  if (!reply && !is_leader_missing(reply.error())) return complain_in_top(arguments, reply.error());
  catch_interrupts();
  const FullScreen screen;
  for (TimePoint next = boot_time_now() + kTopPeriod; !interrupted();) {
    FullScreen::show(top_screen(reply, arguments, view));
    const std::optional<char> key = FullScreen::key(next - boot_time_now());
    if (key == 'q') break;
    if (key) {
      view = follow_key(*key, view, arguments);
    } else if (!interrupted()) {
      reply = ask();
      next = boot_time_now() + kTopPeriod;
    }
  }
  return kExitOk;
}

int show_top(const AskActivity& ask, const TopArguments& arguments) {
  const std::string_view name = arguments.view.empty() ? kTopViews.front().name : arguments.view;
  const auto view = static_cast<size_t>(std::ranges::find(kTopViews, name, &TopView::name) - kTopViews.begin());
  if (view >= count_views(arguments))
    return complain(fmt::format("top: only the cluster has the view '{}': leave out the directory", name), kExitUsage);
  const bool live = !arguments.once && !arguments.json && FullScreen::is_possible();
  return live ? top_live(ask, arguments, view) : top_once(ask, arguments);
}

int run_top(const TopArguments& arguments) {
  if (!arguments.path.empty()) {
    const Result<MountedDirectory> directory = MountedDirectory::open(arguments.path, nullptr);
    if (!directory) return complain_about("top", arguments.path, directory.error());
    return show_top([&] { return mount_activity(*directory, arguments.path); }, arguments);
  }
  const Result<std::vector<Address>> masters = find_masters(arguments.masters);
  if (!masters) return complain("top", masters.error());
  return show_top([&] { return run_on_loop(cluster_activity, Cluster(*masters), true); }, arguments);
}

}  // namespace

void add_top_command(CLI::App& app, Action& action) {
  auto arguments = std::make_shared<TopArguments>();
  CLI::App* command = app.add_subcommand("top", "Show which programs, directories, users and disks cause the load");
  CLI::Option* path =
      command->add_option("directory", arguments->path, "Show only the calls below this directory of one mount")
          ->check(not_empty);
  add_masters_option(*command, arguments->masters);
  path->excludes("--master");
  std::vector<std::string> views;
  views.reserve(kTopViews.size());
  for (const TopView& view : kTopViews)
    views.emplace_back(view.name);
  command->add_option("--view", arguments->view, "Begin with this view")->check(CLI::IsMember(views));
  command->add_option("--sort", arguments->sort, "Sort by this column")
      ->check(CLI::IsMember({"calls", "read", "written", "time"}));
  command->add_flag("--once", arguments->once, "Print all views once, and exit");
  command->add_flag("--json", arguments->json, "Print JSON once, and exit");
  command->footer(
      "The whole cluster needs an administrator's certificate. With DIRECTORY, ordinary users see their own calls.\n"
      "\n"
      "Examples:\n"
      "  cairn top\n"
      "  cairn top /mnt/cairn/builds --view files\n"
      "  cairn top --once --json | jq '.programs[0]'");
  set_action(*command, action, [arguments] { return run_top(*arguments); });
}

}  // namespace cairn
