#include "master/restore/restore_program.h"

#include <cstdio>
#include <cstdlib>
#include <fmt/core.h>
#include <memory>
#include <string>
#include <vector>

#include <CLI/CLI.hpp>
#include <boost/json.hpp>

#include "common/base/log.h"
#include "common/base/printable.h"
#include "common/base/quantity.h"
#include "common/runtime/data_place.h"
#include "common/runtime/folder_owner.h"
#include "common/runtime/real_world.h"
#include "common/tls/tls_settings.h"
#include "master/restore/import.h"
#include "master/restore/rescue.h"

namespace cairn {
namespace {

struct Arguments {
  std::string dump, folder, address;
  std::vector<std::string> servers;
  bool json = false;
};

void add_place(CLI::App& app, Arguments& arguments) {
  app.add_option("--folder", arguments.folder, "Directory for the new master; must be empty or not exist")->required();
  app.add_option("--address", arguments.address, "Address of the new master: HOST:PORT")->required();
}

boost::json::array json_of(const std::vector<FoundChunk>& chunks) {
  boost::json::array out;
  for (const FoundChunk& c : chunks)
    out.push_back({{"chunk", to_string(c.chunk)}, {"inode", c.inode.value}, {"index", c.index}, {"length", c.length}});
  return out;
}

void print_json(const RescueResult& rescued) {
  const DumpHeader& header = rescued.imported.dump.header;
  boost::json::object out{{"cluster", to_string(header.cluster)},
                          {"dump_made", utc_text(header.wall_ns)},
                          {"dump_index", header.applied_index},
                          {"dumps_passed_over", rescued.dumps_passed_over},
                          {"logs_applied", rescued.logs.logs},
                          {"logs_missed", rescued.logs.missed_ns != 0},
                          {"servers", rescued.servers},
                          {"servers_left_out", boost::json::value_from(rescued.left_out)},
                          {"chunks_on_servers", rescued.chunks},
                          {"inodes", rescued.imported.inodes},
                          {"attached", json_of(rescued.attached)},
                          {"lost_and_found", json_of(rescued.unnamed)},
                          {"written", json_of(rescued.written)},
                          {"lost_in_snapshots", json_of(rescued.lost_in_snapshots)},
                          {"uncertain", json_of(rescued.uncertain)},
                          {"removed_before_the_dump", rescued.removed_before}};
  std::printf("%s\n", boost::json::serialize(out).c_str());
}

void print_chunks(const std::vector<FoundChunk>& chunks, std::string_view what) {
  fmt::print("  {} chunks {}\n", chunks.size(), what);
  for (const FoundChunk& c : chunks)
    fmt::print("    inode {} index {}: {} bytes\n", c.inode.value, c.index, c.length);
}

void print_newer_data(const RescueResult& rescued) {
  if (rescued.dumps_passed_over > 0)
    fmt::print(
        "{} newer metadata backups were incomplete or damaged. If you have left out a chunkserver, rescue again with "
        "it.\n",
        rescued.dumps_passed_over);
  if (rescued.logs.logs > 0) fmt::print("Applied {} backups of the log to the last dump\n", rescued.logs.logs);
  if (rescued.logs.missed_ns != 0) {
    fmt::print(
        "warning: backups of the log reach to {}, but a part is missing or damaged. If you have left out a "
        "chunkserver, rescue again with it.\n",
        utc_text(rescued.logs.missed_ns));
  }
  fmt::print("Compared with {} chunkservers and {} replicas. Data that is newer than the metadata backup:\n",
             rescued.servers, rescued.chunks);
  print_chunks(rescued.written, "of known files were written");
  print_chunks(rescued.attached, "were added to known files, which may now be longer than they were");
  print_chunks(rescued.unnamed, "belong to files whose names, owners and modes are lost: see /lost+found");
  if (!rescued.lost_in_snapshots.empty())
    print_chunks(rescued.lost_in_snapshots, "are lost in deleted snapshots, which have returned: delete these again");
  if (!rescued.uncertain.empty())
    print_chunks(rescued.uncertain, "may not be their files' last content: compare with /lost+found/inode-N.index-*");
  std::puts(
      "These changes since the backup are lost: new or changed names, links, attributes and directories; deletions "
      "and\n"
      "truncations (the data is back); new files without data; clones, also large copies by cp. A clone that was\n"
      "written is in /lost+found, with zeros in place of the chunks that it still shared.\n"
      "Repeat all revocations and changes of exports since the backup.");
  for (const std::string& address : rescued.left_out) {
    fmt::print(
        "warning: chunkserver {} was left out. Unless it is lost, do not start this master: empty its directory, and "
        "rescue again with that --server, too.\n",
        short_address(address));
  }
}

Task<int> restore(RealWorld& world, Arguments arguments, std::vector<Address> servers) {
  Result<RescueResult> rescued = co_await rescue(world, {.folder = arguments.folder,
                                                         .address = arguments.address,
                                                         .dump = arguments.dump,
                                                         .servers = std::move(servers)});
  if (!rescued) co_return fail(rescued.error());
  if (arguments.json) {
    print_json(*rescued);
    warn_of_claims(rescued->imported);
    co_return 0;
  }
  const DumpHeader& header = rescued->imported.dump.header;
  fmt::print("{}: created a new master of cluster {} with {} files and directories, as of {}\n", arguments.folder,
             to_string(header.cluster), rescued->imported.inodes, utc_text(header.wall_ns));
  if (arguments.dump.empty()) print_newer_data(*rescued);
  warn_of_claims(rescued->imported);
  std::puts(
      "Start cairn-master with this directory, without --init. Then check `cairn status` and `cairn metadata "
      "differences`.");
  co_return 0;
}

}  // namespace

void warn_of_claims(const ImportResult& imported) {
  if (imported.claims.empty()) return;
  std::fflush(stdout);
  fmt::print(stderr, "warning: these claims return to the mounts that had them in the restored metadata:\n");
  for (const ImportedClaim& claim : imported.claims)
    fmt::print(stderr, "  {}\n", printable(fmt::format("{}  {}:{}", claim.path, claim.host, claim.mountpoint)));
  fmt::print(stderr,
             "If a claim has moved since, stop the programs of the listed mount before you start the master. Then run\n"
             "'cairn claim take --force' on the right mount.\n");
}

int fail(const Error& error, int status) {
  std::fprintf(stderr, "cairn-master: %s\n", error.message().c_str());
  return status;
}

int run_for_master(const std::string& folder, const std::function<Task<int>(RealWorld&)>& work) {
  start_logging("cairn-master", LogLevel::kWarning, {});
  std::unique_ptr<RealWorld> world = RealWorld::make({});
  TlsSettings tls;
  const char* mode = std::getenv("CAIRN_TLS");
  if (mode != nullptr && mode[0] != '\0') tls.mode = mode;
  Result<std::shared_ptr<Credentials>> credentials =
      use_tls(*world, tls, PeerRole::kMaster, {tls_folder_beside(folder)});
  return credentials ? world->run(work(*world)) : fail(credentials.error());
}

int run_restore_program(int argc, char** argv) {
  CLI::App app("cairn-master: create a master's directory from a metadata dump or from the chunkservers",
               "cairn-master");
  app.require_subcommand(1);
  Arguments arguments;
  CLI::App* from_dump = app.add_subcommand("import", "Create a master's directory from a metadata dump");
  from_dump->add_option("file", arguments.dump, "File created by 'cairn metadata dump'")->required();
  add_place(*from_dump, arguments);
  CLI::App* from_servers =
      app.add_subcommand("rescue", "Create a master's directory from the metadata backups on the chunkservers");
  from_servers->add_option("--server", arguments.servers, "Address of a chunkserver; give all chunkservers")
      ->required();
  from_servers->add_flag("--json", arguments.json, "Print JSON");
  add_place(*from_servers, arguments);
  try {
    app.parse(argc, argv);
  } catch (const CLI::ParseError& error) {
    return app.exit(error) == 0 ? 0 : 2;
  }
  Result<Address> address = parse_address(arguments.address);
  if (!address) return fail(address.error(), 2);
  std::vector<Address> servers;
  for (const std::string& text : arguments.servers) {
    Result<Address> server = parse_address(text);
    if (!server) return fail(server.error(), 2);
    servers.push_back(std::move(*server));
  }
  if (const Result<void> mounted = check_disk_is_mounted(arguments.folder); !mounted) return fail(mounted.error());
  const FolderOwner owner(arguments.folder);
  const int status =
      run_for_master(arguments.folder, [&](RealWorld& world) { return restore(world, arguments, std::move(servers)); });
  Result<void> given = status == 0 ? owner.give() : Result<void>();
  return given ? status : fail(given.error());
}

}  // namespace cairn
