// cairn join: adds this machine to a cluster.
#include <algorithm>
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <iostream>
#include <memory>
#include <string>
#include <termios.h>
#include <unistd.h>

#include "common/tls/certificate.h"
#include "fs/admin/setup/join.h"
#include "fs/cli/commands.h"
#include "fs/cli/exit_status.h"
#include "fs/cli/output.h"

namespace cairn {

namespace {

struct JoinArguments : JoinOptions {
  std::string token, role;
};

void print_step(const std::string& text) {
  print_line("{}", text);
  std::fflush(stdout);
}

// Reads a line without showing it. Line editing is off, because it would cut a pasted line after 4,095 bytes.
std::string ask_for_token() {
  std::fputs("Paste the token, then press Enter: ", stderr);
  termios before{};
  const bool terminal = ::tcgetattr(STDIN_FILENO, &before) == 0;
  termios hidden = before;
  hidden.c_lflag &= ~static_cast<tcflag_t>(ECHO | ICANON);
  if (terminal) ::tcsetattr(STDIN_FILENO, TCSAFLUSH, &hidden);
  std::string line;
  std::getline(std::cin, line);
  if (terminal) ::tcsetattr(STDIN_FILENO, TCSAFLUSH, &before);
  std::fputs("\n", stderr);
  return line;
}

// `named`: a file; "-" or nothing for standard input.
Result<std::vector<JoinToken>> read_token(const std::string& named) {
  if (is_token(named)) {  // the error for a missing file would print the key
    return Error(ErrorCode::kInvalid,
                 "a token on the command line is visible to all users (ps) and stays in the shell's history: use "
                 "standard input or a file");
  }
  const bool from_input = named.empty() || named == "-";
  std::string text;
  if (from_input && ::isatty(STDIN_FILENO) != 0) {
    text = ask_for_token();
  } else if (from_input) {
    std::cin >> text;
  } else {
    std::ifstream file(named);
    if (!file) return errno_error("reading the token from '" + named + "'");
    file >> text;
  }
  constexpr std::string_view kByteOrderMark = "\xEF\xBB\xBF";  // from editors on Windows
  if (text.starts_with(kByteOrderMark)) text.erase(0, kByteOrderMark.size());
  return decode_tokens(text);
}

// --disk and --label accept several values, so the parser also gives them a token's file that follows.
void take_token_from(std::vector<std::string>& values, std::string& token) {
  std::error_code ignored;
  if (!token.empty() || values.size() < 2 || !std::filesystem::is_regular_file(values.back(), ignored)) return;
  if (!read_token(values.back())) return;
  token = values.back();
  values.pop_back();
}

// An option that was given, but is for another role; empty: none.
std::string option_of_other_role(const JoinOptions& options, const std::vector<JoinToken>& tokens) {
  const auto has = [&tokens](PeerRole role) { return std::ranges::count(tokens, role, &JoinToken::role) > 0; };
  const bool master = has(PeerRole::kMaster), chunkserver = has(PeerRole::kChunkserver),
             client = has(PeerRole::kClient);
  const std::pair<const char*, bool> unused[] = {{"--disk", !chunkserver && !options.disks.empty()},
                                                 {"--index", !chunkserver && !options.index.empty()},
                                                 {"--compress", !chunkserver && options.compress},
                                                 {"--mount", !client && !options.mountpoint.empty()},
                                                 {"--existing", !master && options.existing},
                                                 {"--domain", !chunkserver && !client && !options.domain.empty()},
                                                 {"--label", !chunkserver && !options.labels.empty()},
                                                 {"--address", !chunkserver && !master && !options.address.empty()},
                                                 {"--metrics", !chunkserver && !master && options.metrics}};
  const auto* found = std::ranges::find_if(unused, [](const auto& option) { return option.second; });
  return found == std::end(unused) ? "" : found->first;
}

int join(JoinArguments arguments) {
  take_token_from(arguments.disks, arguments.token);
  take_token_from(arguments.labels, arguments.token);
  arguments.force = arguments.force || arguments.restart;
  const Result<std::vector<JoinToken>> tokens = read_token(arguments.token);
  if (!tokens) return complain("join", tokens.error(), kExitUsage);
  const std::string roles = roles_text(*tokens);
  if (!arguments.role.empty()) {
    const Result<std::vector<PeerRole>> expected = parse_roles(arguments.role);
    if (!expected) return complain("join --role", expected.error(), kExitUsage);
    if (!std::ranges::equal(*expected, *tokens, {}, {}, &JoinToken::role))
      return complain("join: the token is for the role " + roles + ", not " + arguments.role, kExitUsage);
  }
  if (const std::string option = option_of_other_role(arguments, *tokens); !option.empty())
    complain("join: warning: the token is for the role " + roles + ", which does not use " + option);
  const JoinReport report{.step = print_step,
                          .warning = [](const std::string& line) { complain("join: warning: " + line); }};
  Result<void> done = join_cluster(*tokens, arguments, report);
  return done ? kExitOk : complain("join", done.error());
}

}  // namespace

void add_join_command(CLI::App& app, Action& action) {
  auto arguments = std::make_shared<JoinArguments>();
  CLI::App* command = app.add_subcommand("join", "Add this machine to a cluster, and start its servers and its mount");
  command->add_option("token", arguments->token,
                      "File with a token from 'cairn cluster token' (default: standard input)");
  command->add_option("--role", arguments->role, "Refuse a token for other roles than these, separated by commas");
  command->add_option("--disk", arguments->disks,
                      "Chunkserver: directory of a mounted disk, optionally DIRECTORY=LABEL; repeat it for each disk");
  command->add_option("--index", arguments->index,
                      "Chunkserver: directory of a mounted flash disk, for the indexes of its hard disks");
  command->add_flag("--compress", arguments->compress,
                    "Chunkserver: compress the data of all disks in the background, also existing data");
  command->add_option("--domain", arguments->domain,
                      "Chunkserver or client: the machine's failure domain, such as room-1/rack-2");
  command->add_option("--label", arguments->labels, "Chunkserver: a label that goals can prefer, such as flash");
  command->add_option(
      "--address", arguments->address,
      "Address of this machine for the other servers: HOST or HOST:PORT (default: found automatically)");
  command->add_flag("--metrics", arguments->metrics,
                    "Servers: let other machines read the metrics, without a password");
  command->add_option("--mount", arguments->mountpoint, "Client: mount the cluster on this directory, now and at boot");
  command->add_flag("--existing", arguments->existing,
                    "Master: fail instead of creating a cluster if no other master answers");
  command->add_flag("--force", arguments->force, "Replace the certificate, or change the options of a stopped server");
  command->add_flag("--restart", arguments->restart,
                    "Like --force, and restart the servers whose options change; with --address, also move a master");
  command->footer(
      "Examples:\n"
      "  cairn cluster token ~/cairn-ca --role master,chunkserver,client --name host4 |\n"
      "    ssh root@host4 cairn join --disk /disk1 --disk /disk2 --mount /mnt/cairn\n"
      "  cairn join --mount /mnt/cairn /root/token");
  set_action(*command, action, [arguments] { return join(*arguments); });
}

}  // namespace cairn
