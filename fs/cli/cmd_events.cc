// cairn events: the last elections, servers that left or returned, and administrators' actions.
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "fs/admin/events/events.h"
#include "fs/cli/commands.h"
#include "fs/cli/output.h"
#include "fs/cli/run_with_masters.h"

namespace cairn {

namespace {

struct EventsArguments {
  std::string masters;
  bool json = false;
};

void print_events(const EventsReply& reply) {
  for (const ClusterEvent& event : reply.events)
    print_line("{}  {:<9}  {}", utc_text(event.time_ns), event.kind, event.text);
  if (!reply.events.empty()) print_line("\ncomplete since {}", utc_text(reply.events.front().time_ns));
}

Task<int> show_events(RealWorld& world, std::vector<Address> masters, bool json) {
  const Result<EventsReply> reply = co_await list_events(world, std::move(masters));
  if (!reply) co_return complain("events", reply.error());
  if (json) {
    print_json(events_json(*reply));
  } else {
    print_events(*reply);
  }
  co_return kExitOk;
}

}  // namespace

void add_events_command(CLI::App& app, Action& action) {
  auto arguments = std::make_shared<EventsArguments>();
  CLI::App* command =
      app.add_subcommand("events", "List elections, servers that left or returned, and administrators' actions");
  add_masters_option(*command, arguments->masters);
  command->add_flag("--json", arguments->json, "Print JSON");
  set_action(*command, action,
             [arguments] { return run_with_masters("events", arguments->masters, show_events, arguments->json); });
}

}  // namespace cairn
