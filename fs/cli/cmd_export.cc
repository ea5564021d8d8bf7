// cairn export: the directories that clients may use, and their rights there.
#include <algorithm>
#include <filesystem>
#include <fmt/format.h>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <boost/json.hpp>

#include "common/base/quantity.h"
#include "fs/admin/cluster/exports.h"
#include "fs/admin/cluster/masters.h"
#include "fs/admin/rates/rates.h"
#include "fs/admin/run_on_loop.h"
#include "fs/cli/commands.h"
#include "fs/cli/exit_status.h"
#include "fs/cli/output.h"
#include "fs/cli/rate_options.h"

namespace cairn {

namespace {

struct ExportArguments {
  std::string masters, path, client, user;
  bool read_only = false, root_squash = false, json = false;
  RateOptions limits;
};

std::string rights_of(const ExportRule& rule) {
  std::string text = rule.read_only ? "read" : "read and write";
  if (rule.rate.any()) text += " (at most " + rate_text(rule.rate) + ")";
  if (rule.squash == ExportRule::Squash::kNobody) return text;
  std::string user = fmt::format("{}:{}", rule.uid, rule.gid);
  for (uint32_t group : rule.groups)
    user += fmt::format(",{}", group);
  return text + (rule.squash == ExportRule::Squash::kRoot ? ", root as " : ", all as ") + user;
}

void print_rules(ClusterId cluster, const ExportRules& rules, bool json) {
  boost::json::array list;
  TextTable table({"DIRECTORY", "CLIENT", "MAY"});
  for (const ExportRule& rule : rules) {
    const bool squashes = rule.squash != ExportRule::Squash::kNobody;
    boost::json::object one{{"cluster", to_string(cluster)}, {"path", rule.path},
                            {"client", rule.client},         {"read_only", rule.read_only},
                            {"root_squash", squashes},       {"all_squash", rule.squash == ExportRule::Squash::kAll}};
    if (squashes) {
      one["uid"] = rule.uid;
      one["gid"] = rule.gid;
      one["groups"] = boost::json::array(rule.groups.begin(), rule.groups.end());
    }
    if (!rule.directory) one["directory_removed"] = true;
    add_rate_json(one, rule.rate);
    list.push_back(std::move(one));
    table.add({rule.path, rule.client, rule.directory ? rights_of(rule) : "(no effect: its directory was removed)"});
  }
  if (json) return print_json(std::move(list));
  print_line("cluster {}\n", cluster);
  table.print();
}

bool is_at_or_below(const std::string& path, const std::string& top) {
  const auto normal = [](const std::string& one) { return std::filesystem::path("/" + one + "/").lexically_normal(); };
  return normal(path).native().starts_with(normal(top).native());
}

// Whether a client still sees the directory of a removed export, but only the path to another export in it.
bool looks_emptied(const ExportRules& rules, const ExportRule& removed) {
  return std::ranges::any_of(rules, [&](const ExportRule& inner) {
    const auto covers = [&](const ExportRule& outer) {
      const bool applies = outer.client == inner.client || outer.client == "*";
      return outer.directory && applies && is_at_or_below(removed.path, outer.path);
    };
    return inner.directory && is_at_or_below(inner.path, removed.path) && std::ranges::none_of(rules, covers);
  });
}

bool names_several_clients(const ExportRule& rule) {
  return rule.client == "*" || rule.client.contains('/');
}

Task<int> change_export(RealWorld& world, std::vector<Address> masters, ExportRule rule, bool removes) {
  const std::string what = std::string("export ") + (removes ? "remove " : "add ") + rule.path;
  Result<Cluster> cluster = co_await identify_cluster(world, std::move(masters));
  if (!cluster) co_return complain(what, cluster.error());
  const auto change = removes ? remove_export : add_export;
  Result<SetExportReply> reply = co_await change(world, *cluster, rule);
  if (!reply) co_return complain(what, reply.error());
  print_rules(cluster->id, reply->rules, false);
  if (reply->sessions > 0) print_line("\n{} mounts have other rights now, and keep running", reply->sessions);
  if (!removes && rule.squash != ExportRule::Squash::kNobody) {
    print_line(
        "\nClients that get this export have no administrator, in any of their directories: root there cannot set "
        "quotas or take snapshots{}",
        names_several_clients(rule) ? ". To exempt one, also export " + rule.path + " to its name" : "");
  }
  if (removes && looks_emptied(reply->rules, rule)) {
    print_line(
        "\nTo clients that keep an export below {}, its other entries now look deleted: stop any 'rsync --delete' that "
        "copies it from such a client",
        rule.path);
  }
  if (std::ranges::any_of(reply->rules, is_open_to_all))
    print_line("\nEvery client may still do everything; to change that: cairn export remove / --client '*'");
  co_return kExitOk;
}

Task<int> show_exports(RealWorld& world, std::vector<Address> masters, bool json) {
  Result<Cluster> cluster = co_await identify_cluster(world, std::move(masters));
  if (!cluster) co_return complain("export list", cluster.error());
  Result<ExportRules> rules = co_await list_exports(world, *cluster);
  if (!rules) co_return complain("export list", rules.error());
  print_rules(cluster->id, *rules, json);
  co_return kExitOk;
}

// "1000:100,27": a user id, its group id, and further group ids.
bool parse_ids(std::string_view text, ExportRule& rule) {
  std::vector<uint32_t> ids;
  for (size_t begin = 0; begin <= text.size();) {
    const size_t end = std::min(text.find_first_of(":,", begin), text.size());
    const std::optional<uint32_t> id = parse_decimal<uint32_t>(text.substr(begin, end - begin));
    if (!id || (ids.size() == 1) != (begin > 0 && text[begin - 1] == ':')) return false;
    ids.push_back(*id);
    begin = end + 1;
  }
  if (ids.size() < 2) return false;
  rule.uid = ids[0];
  rule.gid = ids[1];
  rule.groups.assign(ids.begin() + 2, ids.end());
  return true;
}

int ask(const ExportArguments& arguments, bool remove) {
  Result<std::vector<Address>> masters = find_masters(arguments.masters);
  if (!masters) return complain("export", masters.error());
  if (arguments.path.empty()) return run_on_loop(show_exports, *masters, arguments.json);
  ExportRule rule{.path = arguments.path, .client = arguments.client, .read_only = arguments.read_only};
  rule.rate = {.bytes_per_second = arguments.limits.bytes_per_second.value_or(0),
               .changes_per_second = arguments.limits.changes_per_second.value_or(0)};
  if (arguments.root_squash) rule.squash = ExportRule::Squash::kRoot;
  if (arguments.client.empty()) {
    return complain("export: --client is empty: use the name of a certificate, a network such as 10.0.0.0/8, or '*'",
                    kExitUsage);
  }
  if (!arguments.user.empty()) {
    if (!parse_ids(arguments.user, rule)) {
      return complain(
          "export add: '" + arguments.user + "' is not a valid user for --as: use UID:GID[,GID...], as in 1000:1000",
          kExitUsage);
    }
    if (!arguments.root_squash) rule.squash = ExportRule::Squash::kAll;
  }
  return run_on_loop(change_export, *masters, rule, remove);
}

}  // namespace

void add_export_commands(CLI::App& app, Action& action) {
  CLI::App* exports = app.add_subcommand("export", "Control which directories clients may use");
  exports->require_subcommand(1);
  auto arguments = std::make_shared<ExportArguments>();
  CLI::App* add = exports->add_subcommand("add", "Allow a client to use a directory and everything below it");
  CLI::App* remove = exports->add_subcommand("remove", "Remove an export");
  CLI::App* list = exports->add_subcommand("list", "List all exports");
  for (CLI::App* command : {add, remove}) {
    command->add_option("path", arguments->path, "Path of the directory in the cluster, such as /projects")
        ->required()
        ->check(not_empty);
    command
        ->add_option("--client", arguments->client,
                     "Name in the client's certificate, a network such as 10.0.0.0/8, or '*' for all clients")
        ->required();
  }
  add->footer(
      "Examples:\n"
      "  cairn export add /projects --client laptop1             # by the name in its certificate\n"
      "  cairn export add / --client 10.0.0.0/8 --read-only\n"
      "  cairn export add /builds --client ci --bytes-per-second 100MiB\n"
      "  cairn export remove / --client '*'                      # no access without an export");
  add->add_flag("--read-only", arguments->read_only, "Allow only reading");
  add->add_flag("--root-squash", arguments->root_squash,
                "Treat root of that machine as an anonymous user (or the one of --as)");
  add->add_option("--as", arguments->user, "Treat all users of that machine as this one: UID:GID[,GID...]")
      ->check(not_empty);
  add_rate_options(*add, arguments->limits);
  list->add_flag("--json", arguments->json, "Print JSON");
  for (CLI::App* command : {add, remove, list}) {
    add_masters_option(*command, arguments->masters);
    set_action(*command, action, [arguments, removes = command == remove] { return ask(*arguments, removes); });
  }
}

}  // namespace cairn
