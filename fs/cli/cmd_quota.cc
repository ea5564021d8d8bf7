// cairn quota set|get|list|remove, cairn usage on|off and cairn du: the accounts of trees, users and groups
// (docs/quotas.md).
#include <algorithm>
#include <chrono>
#include <fmt/core.h>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "common/base/quantity.h"
#include "fs/cli/commands.h"
#include "fs/cli/exit_status.h"
#include "fs/cli/mounted_directory.h"
#include "fs/cli/output.h"
#include "fs/cli/owners.h"

namespace cairn {

namespace {

constexpr uint64_t kDefaultGraceMs = uint64_t{7} * 24 * 3600 * 1000;
constexpr std::chrono::milliseconds kCountPauseMin(10), kCountPauseMax(500);

struct QuotaArguments {
  std::string directory = ".";
  std::optional<uint32_t> user, group;
  std::optional<uint64_t> bytes, files, soft_bytes, soft_files, grace_ms;
  bool json = false;

  AccountId account() const {
    if (user) return {AccountKind::kUser, *user};
    if (group) return {AccountKind::kGroup, *group};
    return {};
  }
};

const char* kind_name(AccountKind kind) {
  return kind == AccountKind::kTree ? "tree" : kind == AccountKind::kUser ? "user" : "group";
}

std::string owner_name(AccountId account) {
  const auto number = static_cast<uint32_t>(account.number);
  return account.kind == AccountKind::kUser ? user_name(number) : group_name(number);
}

Error no_quota(AccountId account) {
  if (account.kind == AccountKind::kTree)
    return Error(ErrorCode::kNotFound, "it has no quota of its own; 'cairn quota get' shows those that apply to it");
  return Error(ErrorCode::kNotFound, fmt::format("{} {} has no quota", kind_name(account.kind), owner_name(account)));
}

Result<std::optional<AccountInfo>> find_account(const MountedDirectory& directory, AccountId account) {
  Result<std::vector<AccountInfo>> found = directory.accounts(AccountChoice::kOne, account);
  if (!found) return found.error();
  return found->empty() ? std::nullopt : std::optional(std::move(found->front()));
}

// Waits until the masters have counted the account's files. kNotFound if it does not exist.
Result<AccountInfo> counted_account(const MountedDirectory& directory, AccountId account) {
  ProgressLine progress;
  for (std::chrono::milliseconds pause = kCountPauseMin;; pause = std::min(2 * pause, kCountPauseMax)) {
    Result<std::optional<AccountInfo>> found = find_account(directory, account);
    if (!found) return found.error();
    if (!*found) return no_quota(account);
    if ((*found)->counted) return std::move(**found);
    progress.show(
        fmt::format("counting files: {} % (this continues if you interrupt the command)", (*found)->counted_percent));
    std::this_thread::sleep_for(pause);
  }
}

boost::json::object account_json(const AccountInfo& info) {
  const auto optional = [](std::optional<uint64_t> value) { return value ? boost::json::value(*value) : nullptr; };
  boost::json::object out{{"kind", kind_name(info.account.kind)},
                          {"id", info.account.number},
                          {"name", info.account.kind == AccountKind::kTree ? info.path : owner_name(info.account)},
                          {"counted", info.counted},
                          {"files", info.usage.files},
                          {"directories", info.usage.directories},
                          {"bytes", info.usage.bytes},
                          {"stored_bytes", info.usage.stored_bytes},
                          {"held_bytes", info.held_bytes},
                          {"hard_bytes", info.limits.hard.bytes},
                          {"soft_bytes", info.limits.soft.bytes},
                          {"hard_files", info.limits.hard.files},
                          {"soft_files", info.limits.soft.files},
                          {"grace_ms", info.limits.grace_ms},
                          {"bytes_grace_left_ms", optional(info.bytes_grace_ms)},
                          {"files_grace_left_ms", optional(info.files_grace_ms)}};
  if (info.account.kind != AccountKind::kTree) return out;
  out["snapshot_bytes"] = info.snapshot_bytes;
  out["trash_files"] = info.trash_files;
  out["trash_bytes"] = info.trash_bytes;
  return out;
}

Text account_state(const AccountInfo& info) {
  if (!info.counted) return fmt::format("counting: {} %", info.counted_percent);
  const Amount& hard = info.limits.hard;
  if ((hard.bytes != 0 && info.usage.bytes + info.held_bytes >= hard.bytes) ||
      (hard.files != 0 && info.usage.files + info.usage.directories >= hard.files))
    return in_colour("full", Colour::kBad);
  if (!info.bytes_grace_ms && !info.files_grace_ms) return "ok";
  const uint64_t left_ms = std::min(info.bytes_grace_ms.value_or(UINT64_MAX), info.files_grace_ms.value_or(UINT64_MAX));
  if (left_ms == 0) return in_colour("over soft limit, grace ended", Colour::kBad);
  return in_colour(fmt::format("over soft limit, {} left", rough_duration_text(left_ms)), Colour::kWarning);
}

void print_accounts(const std::vector<AccountInfo>& accounts, bool json) {
  if (json) {
    boost::json::array all;
    std::ranges::transform(accounts, std::back_inserter(all), account_json);
    return print_json(boost::json::object{{"accounts", std::move(all)}});
  }
  if (accounts.empty()) return print_line("no quotas");
  const auto bytes = [](uint64_t limit) { return limit == 0 ? "-" : human_bytes(limit); };
  const auto files = [](uint64_t limit) { return limit == 0 ? "-" : std::to_string(limit); };
  TextTable table({"KIND", "NAME", "BYTES", "SOFT", "HARD", "FILES", "SOFT", "HARD", "GRACE", "STATE"});
  for (const AccountInfo& info : accounts) {
    const Limits& limits = info.limits;
    table.add(
        {kind_name(info.account.kind), info.account.kind == AccountKind::kTree ? info.path : owner_name(info.account),
         human_bytes(info.usage.bytes), bytes(limits.soft.bytes), bytes(limits.hard.bytes),
         std::to_string(info.usage.files + info.usage.directories), files(limits.soft.files), files(limits.hard.files),
         limits.soft == Amount{} ? "-" : duration_text(limits.grace_ms), account_state(info)});
  }
  table.print();
  for (const AccountInfo& info : accounts) {
    if (info.held_bytes == 0) continue;
    print_line(
        "{} {}: reserved space and removed files that are still open hold another {}", kind_name(info.account.kind),
        info.account.kind == AccountKind::kTree ? info.path : owner_name(info.account), human_bytes(info.held_bytes));
  }
}

Result<Limits> changed_limits(const Limits& old, const QuotaArguments& arguments) {
  const Limits limits{
      .hard = {arguments.bytes.value_or(old.hard.bytes), arguments.files.value_or(old.hard.files)},
      .soft = {arguments.soft_bytes.value_or(old.soft.bytes), arguments.soft_files.value_or(old.soft.files)},
      .grace_ms =
          arguments.grace_ms.value_or(old.soft == Amount{} && old.grace_ms == 0 ? kDefaultGraceMs : old.grace_ms)};
  if (limits.hard.bytes != 0 && limits.soft.bytes > limits.hard.bytes)
    return Error(ErrorCode::kInvalid,
                 fmt::format("the soft limit ({}) is above the hard limit ({}): lower --soft-bytes",
                             human_bytes(limits.soft.bytes), human_bytes(limits.hard.bytes)));
  if (limits.hard.files != 0 && limits.soft.files > limits.hard.files)
    return Error(ErrorCode::kInvalid,
                 fmt::format("the soft limit ({}) is above the hard limit ({}): lower --soft-files", limits.soft.files,
                             limits.hard.files));
  return limits;
}

Result<void> set_quota(const MountedDirectory& directory, const QuotaArguments& arguments) {
  Result<std::optional<AccountInfo>> old = find_account(directory, arguments.account());
  if (!old) return old.error();
  Result<Limits> limits = changed_limits(*old ? (*old)->limits : Limits{}, arguments);
  if (!limits) return limits.error();
  Result<void> done = directory.apply(SetQuotaOp{.account = arguments.account(), .limits = *limits});
  if (!done) return done;
  Result<AccountInfo> info = counted_account(directory, arguments.account());
  if (!info) return info.error();
  print_accounts({*info}, arguments.json);
  return {};
}

Result<void> get_quotas(const MountedDirectory& directory, const QuotaArguments& arguments) {
  const bool one = arguments.user || arguments.group;
  Result<std::vector<AccountInfo>> accounts =
      directory.accounts(one ? AccountChoice::kOne : AccountChoice::kMine, arguments.account());
  if (!accounts) return accounts.error();
  print_accounts(*accounts, arguments.json);
  return {};
}

Result<void> list_quotas(const MountedDirectory& directory, const QuotaArguments& arguments) {
  Result<std::vector<AccountInfo>> accounts = directory.accounts(AccountChoice::kAll);
  if (!accounts) return accounts.error();
  std::ranges::sort(*accounts, {}, [](const AccountInfo& info) {
    return std::tie(info.account.kind, info.path, info.account.number);
  });
  print_accounts(*accounts, arguments.json);
  return {};
}

Result<void> remove_quota(const MountedDirectory& directory, const QuotaArguments& arguments) {
  Result<std::optional<AccountInfo>> old = find_account(directory, arguments.account());
  if (!old) return old.error();
  if (!*old) return no_quota(arguments.account());
  return directory.apply(SetQuotaOp{.account = arguments.account(), .remove = true});
}

Result<void> show_tree_usage(const MountedDirectory& directory, const QuotaArguments& arguments) {
  Result<AccountInfo> info = counted_account(directory, {});
  if (info.failed_with(ErrorCode::kNotFound))
    return Error(ErrorCode::kNotFound, "its usage is not tracked: an administrator can run 'cairn usage on' for it");
  if (!info) return info.error();
  if (arguments.json) {
    boost::json::object out = account_json(*info);
    out["path"] = arguments.directory;
    print_json(std::move(out));
    return {};
  }
  print_line("{}", arguments.directory);
  print_line("  files          {}", info->usage.files);
  print_line("  directories    {}", info->usage.directories);
  print_line("  size           {}", human_bytes(info->usage.bytes));
  print_line("  with replicas  {}", human_bytes(info->usage.stored_bytes));
  print_line("  snapshots      {}", human_bytes(info->snapshot_bytes));
  print_line("  trash          {} in {}", human_bytes(info->trash_bytes), counted(info->trash_files, "file", "files"));
  return {};
}

Result<void> start_tracking(const MountedDirectory& directory, const QuotaArguments& arguments) {
  Result<void> done = directory.apply(SetQuotaOp{});
  return done ? show_tree_usage(directory, arguments) : done;
}

Result<void> stop_tracking(const MountedDirectory& directory, const QuotaArguments&) {
  Result<std::optional<AccountInfo>> old = find_account(directory, {});
  if (!old) return old.error();
  if (!*old) return {};
  if ((*old)->limits.any()) return Error(ErrorCode::kBusy, "its quota needs the usage; 'cairn quota remove' ends both");
  return directory.apply(SetQuotaOp{.account = {}, .remove = true});
}

void add_owner_options(CLI::App& command, QuotaArguments& arguments) {
  CLI::Option* user = add_typed_option(command, "--user", arguments.user, parse_user, "USER",
                                       "Use this user's quota, which applies to the whole cluster");
  add_typed_option(command, "--group", arguments.group, parse_group, "GROUP",
                   "Use this group's quota, which applies to the whole cluster")
      ->excludes(user);
}

void add_limit_options(CLI::App& command, QuotaArguments& arguments) {
  add_typed_option(command, "--bytes", arguments.bytes, parse_typed_bytes, "SIZE",
                   "Hard limit on the sum of file sizes, such as 10G; 0: no limit");
  add_typed_option(command, "--files", arguments.files, parse_typed_count, "COUNT",
                   "Hard limit on the number of files and directories, such as 100k; 0: no limit");
  add_typed_option(command, "--soft-bytes", arguments.soft_bytes, parse_typed_bytes, "SIZE",
                   "Limit on sizes that may be exceeded for the grace period");
  add_typed_option(command, "--soft-files", arguments.soft_files, parse_typed_count, "COUNT",
                   "Limit on files that may be exceeded for the grace period");
  add_typed_option(command, "--grace", arguments.grace_ms, parse_typed_duration_ms, "DURATION",
                   "Grace period of the soft limits (default: 7d)");
  command.parse_complete_callback([&arguments, &command] {
    if (!command.remaining().empty()) return;  // a mistyped option gets its own message
    if (!arguments.bytes && !arguments.files && !arguments.soft_bytes && !arguments.soft_files && !arguments.grace_ms)
      throw CLI::ValidationError("a limit is missing: use --bytes, --files, --soft-bytes or --soft-files");
  });
}

}  // namespace

void add_quota_commands(CLI::App& app, Action& action) {
  auto arguments = std::make_shared<QuotaArguments>();
  using Run = Result<void> (*)(const MountedDirectory&, const QuotaArguments&);
  // Commands that only show something have --json, and use the working directory by default.
  const auto add = [&](CLI::App& parent, const std::string& name, const std::string& help, Run run, bool shows) {
    CLI::App* command = parent.add_subcommand(name, help);
    const std::string where =
        shows ? "Directory on a Cairn mount (default: the current one)" : "Directory on a Cairn mount";
    command->add_option("directory", arguments->directory, where)->required(!shows);
    if (shows) command->add_flag("--json", arguments->json, "Print JSON");
    const std::string words = &parent == &app ? name : parent.get_name() + " " + name;
    set_action(*command, action, [=] {
      Result<MountedDirectory> directory = MountedDirectory::open(arguments->directory);
      Result<void> done = directory ? run(*directory, *arguments) : Result<void>(directory.error());
      return done ? kExitOk : complain_about(words, arguments->directory, done.error());
    });
    return command;
  };

  CLI::App& quota = *app.add_subcommand("quota", "Limit the bytes and files of directory trees, users and groups");
  quota.require_subcommand(1);
  CLI::App* set = add(quota, "set", "Set limits; those that are not given stay as they are", set_quota, false);
  add_owner_options(*set, *arguments);
  add_limit_options(*set, *arguments);
  set->footer(
      "Examples:\n"
      "  cairn quota set /mnt/cairn/projects/web --bytes 100G --files 1M\n"
      "  cairn quota set /mnt/cairn --user alice --soft-bytes 10G --bytes 12G --grace 3d");
  add_owner_options(*add(quota, "get", "Show the quotas that apply to you in a directory", get_quotas, true),
                    *arguments);
  add(quota, "list", "List all quotas of the cluster", list_quotas, true);
  add_owner_options(*add(quota, "remove", "Remove a quota, and stop tracking its usage", remove_quota, false),
                    *arguments);

  CLI::App& usage = *app.add_subcommand("usage", "Track the size of a directory tree for 'cairn du'");
  usage.require_subcommand(1);
  add(usage, "on", "Count a tree once, and track its usage from then on", start_tracking, false);
  add(usage, "off", "Stop tracking the usage of a tree", stop_tracking, false);
  add(app, "du", "Show the files and space of a tracked directory tree immediately", show_tree_usage, true);
}

}  // namespace cairn
