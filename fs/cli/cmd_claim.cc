// cairn claim take|offer|release|show|list (docs/claims.md).
#include <filesystem>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "fs/admin/trees/claims.h"
#include "fs/cli/commands.h"
#include "fs/cli/exit_status.h"
#include "fs/cli/output.h"

namespace cairn {

namespace {

struct ClaimArguments {
  std::string path;
  bool force = false;
  bool json = false;
};

// A mount needs all claims above a file, so those of different mounts lock each other out.
void print_nested_claims(const MountedDirectory& directory, const std::filesystem::path& path) {
  if (const std::optional<ClaimInfo> outer = find_foreign_claim(path))
    print_line("but no mount may change it while {}:{} has claimed {}", outer->host, outer->mountpoint, outer->path);
  const Result<std::vector<ClaimInfo>> below = list_claims(directory, WhoseClaims::kAllMounts);
  if (!below) return;  // only administrators may list them
  for (const ClaimInfo& inner : *below) {
    if (inner.own) continue;
    print_line("but no mount may change {} while {}:{} has claimed it", (path / inner.path).string(), inner.host,
               inner.mountpoint);
  }
}

int show_claim(const ClaimArguments& arguments) {
  const Result<MountedDirectory> directory = MountedDirectory::open(arguments.path, show_progress);
  const Result<TreeInfoReply> settings = directory ? directory->settings() : directory.error();
  if (!settings) return complain_about("claim get", arguments.path, settings.error());
  const std::optional<ClaimInfo>& claim = settings->claim;
  if (arguments.json) {
    boost::json::object document{{"claim", nullptr}};
    if (claim) {
      document["claim"] = {{"directory", claim->path},
                           {"host", claim->host},
                           {"mountpoint", claim->mountpoint},
                           {"this_mount", claim->own},
                           {"offered", claim->offered}};
    }
    print_json(std::move(document));
  } else if (claim) {
    print_line("{}: only the mount {}:{}{} may change {}{}", arguments.path, claim->host, claim->mountpoint,
               claim->own ? " (this one)" : "", claim->path, claim->offered ? "; any mount may take the claim" : "");
    if (claim->own) print_nested_claims(*directory, arguments.path);
  } else {
    print_line("{}: all mounts may change it", arguments.path);
  }
  return kExitOk;
}

std::string claim_state(const ClaimInfo& claim) {
  if (claim.offered) return "offered";
  return claim.sessions == 0 ? "disconnected" : "held";
}

int print_claims(const ClaimArguments& arguments) {
  const Result<MountedDirectory> directory = MountedDirectory::open(arguments.path, show_progress);
  const Result<std::vector<ClaimInfo>> claims =
      directory ? list_claims(*directory, WhoseClaims::kAllMounts) : directory.error();
  if (!claims) return complain_about("claim list", arguments.path, claims.error());
  const std::filesystem::path top = without_trailing_slashes(arguments.path);
  boost::json::array items;
  TextTable table({"STATE", "MOUNT", "PATH"});
  for (const ClaimInfo& claim : *claims) {
    const std::string path = claim.path.empty() ? top : top / claim.path;
    items.push_back(boost::json::object{{"path", path},
                                        {"host", claim.host},
                                        {"mountpoint", claim.mountpoint},
                                        {"this_mount", claim.own},
                                        {"offered", claim.offered},
                                        {"connected", claim.sessions > 0}});
    table.add({claim_state(claim), claim.host + ':' + claim.mountpoint + (claim.own ? " (this one)" : ""), path});
  }
  if (arguments.json) {
    print_json(boost::json::object{{"claims", std::move(items)}});
  } else if (claims->empty()) {
    print_line("{}: no claims in this tree", arguments.path);
    if (const std::optional<ClaimInfo> outer = directory->settings().value_or(TreeInfoReply()).claim)
      print_line("but {}:{} has claimed {} above it", outer->host, outer->mountpoint, outer->path);
  } else {
    table.print();
  }
  return kExitOk;
}

int set_claim(const std::string& command, ClaimChange change, const ClaimArguments& arguments) {
  const Result<MountedDirectory> directory = MountedDirectory::open(arguments.path, show_progress);
  Result<void> done = directory ? change_claim(*directory, change, arguments.force) : directory.error();
  // After a release, a former holder could write again until the next take.
  const std::string advice = change == ClaimChange::kRelease ? "release" : "offer";
  if (done.failed_with(ErrorCode::kBusy))
    done = Error(done.code(), done.error().context + ": run 'cairn claim " + advice + "' there, or use --force");
  return done ? show_claim(arguments) : complain_about(command, arguments.path, done.error());
}

}  // namespace

void add_claim_commands(CLI::App& app, Action& action) {
  auto arguments = std::make_shared<ClaimArguments>();
  CLI::App* claim = app.add_subcommand("claim", "Make one mount the only one that may change a directory");
  claim->require_subcommand(1);
  const auto add = [&](const std::string& name, const std::string& help) {
    CLI::App* command = claim->add_subcommand(name, help);
    command->add_option("directory", arguments->path, "Directory on a Cairn mount")->required();
    command->add_flag("--json", arguments->json, "Print JSON");
    command->footer("Examples:\n  cairn claim " + name + " /mnt/cairn/db");
    return command;
  };
  const auto add_change = [&](const std::string& name, ClaimChange change, const std::string& help) {
    CLI::App* command = add(name, help);
    command->add_flag("--force", arguments->force, "Even if another mount has the claim");
    set_action(*command, action, [=] { return set_claim("claim " + name, change, *arguments); });
  };
  add_change("take", ClaimChange::kTake, "Refuse the changes of all other mounts");
  add_change("offer", ClaimChange::kOffer, "Keep the claim only until another mount takes it");
  add_change("release", ClaimChange::kRelease, "Let all mounts change the directory again");
  set_action(*add("get", "Show which mount has the claim"), action, [arguments] { return show_claim(*arguments); });
  set_action(*add("list", "List the claims of a directory and below it"), action,
             [arguments] { return print_claims(*arguments); });
}

}  // namespace cairn
