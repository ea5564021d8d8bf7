// cairn metadata, cairn rescue: metadata dumps, and recovery from them.
#include <map>
#include <memory>
#include <string>
#include <sys/stat.h>
#include <vector>

#include <boost/json.hpp>

#include "common/base/quantity.h"
#include "common/dump/dump_format.h"
#include "fs/admin/metadata/metadata_export.h"
#include "fs/admin/metadata/restored_metadata.h"
#include "fs/cli/commands.h"
#include "fs/cli/exit_status.h"
#include "fs/cli/output.h"
#include "fs/cli/run_with_masters.h"

namespace cairn {

namespace {

struct MetadataArguments {
  std::string masters, file, folder, address;
  std::vector<std::string> servers;
  bool json = false;
};

// The kind of a record, from the first byte of its key (docs/internals/formats.md, "Metadata records").
const char* kind_name(char kind) {
  static const std::map<char, const char*> kNames = {{'A', "cluster"},
                                                     {'B', "counters"},
                                                     {'K', "old_versions"},
                                                     {'N', "inode_number_blocks"},
                                                     {'E', "events"},
                                                     {'P', "census_places"},
                                                     {'Q', "census_counts"},
                                                     {'S', "snapshots"},
                                                     {'T', "trash_by_age"},
                                                     {'U', "trash_by_place"},
                                                     {'a', "chunks_needing_attention"},
                                                     {'b', "trash"},
                                                     {'c', "chunks"},
                                                     {'d', "names"},
                                                     {'e', "listing"},
                                                     {'f', "unfilled_clones"},
                                                     {'g', "garbage"},
                                                     {'h', "garbage_by_time"},
                                                     {'i', "inodes"},
                                                     {'j', "clone_links"},
                                                     {'k', "old_versions_of_snapshots"},
                                                     {'l', "locks"},
                                                     {'m', "locks_of_sessions"},
                                                     {'n', "sessions"},
                                                     {'o', "open_chunks"},
                                                     {'p', "orphans"},
                                                     {'q', "orphans_of_sessions"},
                                                     {'F', "footprints"},
                                                     {'r', "chunk_refs"},
                                                     {'s', "chunks_of_servers"},
                                                     {'t', "trees"},
                                                     {'u', "accounts"},
                                                     {'v', "servers"},
                                                     {'w', "work"},
                                                     {'x', "xattrs"},
                                                     {'y', "stored_replies"}};
  auto found = kNames.find(kind);
  return found == kNames.end() ? "unknown" : found->second;
}

uint64_t count_of(const DumpSummary& dump, char kind) {
  auto found = dump.records_of_kind.find(kind);
  return found == dump.records_of_kind.end() ? 0 : found->second;
}

void print_dump(const std::string& path, const DumpSummary& dump, bool json) {
  if (json) {
    boost::json::object kinds;
    for (const auto& [kind, count] : dump.records_of_kind)
      kinds[kind_name(kind)] = count;
    boost::json::object out{{"file", path},
                            {"cluster", to_string(dump.header.cluster)},
                            {"made", utc_text(dump.header.wall_ns)},
                            {"program", dump.header.program},
                            {"applied_index", dump.header.applied_index},
                            {"applied_term", dump.header.applied_term},
                            {"log_time_ms", dump.header.log_time_ms},
                            {"pages", dump.pages},
                            {"records", dump.records},
                            {"record_bytes", dump.raw_bytes},
                            {"file_bytes", dump.file_bytes},
                            {"kinds", std::move(kinds)}};
    return print_json(std::move(out));
  }
  print_line("{}: complete; cluster {} at {}, by {}", path, dump.header.cluster, utc_text(dump.header.wall_ns),
             dump.header.program);
  print_line("{} inodes, {} names, {} chunks; {} records ({}) in {}", count_of(dump, 'i'), count_of(dump, 'd'),
             count_of(dump, 'c'), dump.records, human_bytes(dump.raw_bytes), human_bytes(dump.file_bytes));
}

// ---------------------------------------------------------------- dump, verify

Task<int> export_to(RealWorld& world, std::vector<Address> masters, MetadataArguments arguments) {
  // The dump contains names and owners of files, so only its owner may read it.
  umask(077);
  Result<DumpSummary> dump = co_await write_export(world, std::move(masters), arguments.file, show_progress);
  if (!dump) co_return complain("metadata dump", dump.error());
  print_dump(arguments.file, *dump, arguments.json);
  co_return kExitOk;
}

int verify_dump(const MetadataArguments& arguments) {
  ProgressLine progress(show_progress);
  Result<DumpSummary> dump = read_export(arguments.file, progress);
  progress.erase();
  if (!dump) return complain("metadata verify", dump.error());
  print_dump(arguments.file, *dump, arguments.json);
  return kExitOk;
}

// ---------------------------------------------------------------- import

int import_dump(const MetadataArguments& arguments) {
  return run_master_program("metadata import",
                            {"import", arguments.file, "--folder", arguments.folder, "--address", arguments.address});
}

int rescue(const MetadataArguments& arguments) {
  std::vector<std::string> words = {"rescue", "--folder", arguments.folder, "--address", arguments.address};
  for (const std::string& server : arguments.servers)
    words.insert(words.end(), {"--server", server});
  if (arguments.json) words.push_back("--json");
  return run_master_program("rescue", std::move(words));
}

// ---------------------------------------------------------------- differences, accept

boost::json::object json_of(const UnknownChunk& chunk) {
  return {{"chunk", to_string(chunk.chunk)}, {"inode", chunk.inode.value},   {"index", chunk.index},
          {"length", chunk.length},          {"version", chunk.version}, {"replicas", chunk.replicas}};
}

void print_check(ClusterId cluster, const RestoreStatusReply& status) {
  if (status.restored) {
    print_line("cluster {}: the metadata is from {} ({})", cluster, utc_text(status.taken_ns),
               status.from_chunkservers ? "rescued from chunkservers" : "imported");
    if (!status.finished) print_line("some chunkservers have not reported their chunks yet");
    for (const std::string& address : status.waiting_for)
      print_line("waiting for {}", address);
  } else {
    print_line("cluster {}: no restored metadata, or it was accepted", cluster);
  }
  print_line("{} chunks on chunkservers belong to no file", status.unknown_chunks);
  for (const UnknownChunk& chunk : status.chunks) {
    print_line("  chunk {}: {} bytes at index {} of inode {}, on {} servers", chunk.chunk, chunk.length, chunk.index,
               chunk.inode.value, chunk.replicas);
  }
  print_line("{} chunks of files have no replica", status.lost_chunks);
  for (const UnknownChunk& chunk : status.lost)
    print_line("  chunk {}: index {} of inode {}", chunk.chunk, chunk.index, chunk.inode.value);
}

Task<int> check_restored(RealWorld& world, std::vector<Address> masters, bool json) {
  Result<Cluster> cluster = co_await identify_cluster(world, std::move(masters));
  if (!cluster) co_return complain("metadata differences", cluster.error());
  Result<RestoreStatusReply> all = co_await check_restored_metadata(world, *cluster);
  if (!all) co_return complain("metadata differences", all.error());
  bool fine = !all->restored && all->lost_chunks == 0;
  if (!json) {
    print_check(cluster->id, *all);
    co_return fine ? kExitOk : kExitDegraded;
  }
  boost::json::array chunks, lost;
  for (const UnknownChunk& chunk : all->chunks)
    chunks.push_back(json_of(chunk));
  for (const UnknownChunk& chunk : all->lost)
    lost.push_back(json_of(chunk));
  boost::json::object out{{"cluster", to_string(cluster->id)},
                          {"restored", all->restored},
                          {"from_chunkservers", all->from_chunkservers},
                          {"made", all->restored ? utc_text(all->taken_ns) : std::string()},
                          {"settled", all->finished},
                          {"waiting_for", boost::json::value_from(all->waiting_for)},
                          {"unknown_chunks", all->unknown_chunks},
                          {"unknown_bytes", all->unknown_bytes},
                          {"stale_replicas", all->stale_replicas},
                          {"lost_chunks", all->lost_chunks},
                          {"chunks", std::move(chunks)},
                          {"lost", std::move(lost)}};
  print_json(std::move(out));
  co_return fine ? kExitOk : kExitDegraded;
}

Task<int> accept_restored(RealWorld& world, std::vector<Address> masters) {
  Result<Cluster> cluster = co_await identify_cluster(world, std::move(masters));
  if (!cluster) co_return complain("metadata accept", cluster.error());
  Result<void> accepted = co_await accept_restored_metadata(world, *cluster);
  if (!accepted) co_return complain("metadata accept", accepted.error());
  print_line("cluster {}: accepted; chunks that belong to no file are deleted after the grace period", cluster->id);
  co_return kExitOk;
}

void add_new_master_options(CLI::App& command, MetadataArguments& arguments) {
  command.add_option("--directory", arguments.folder, "Directory for the new master: empty, or not yet created")
      ->required();
  command.add_option("--address", arguments.address, "Address of the new master: HOST:PORT")->required();
}

}  // namespace

void add_metadata_commands(CLI::App& app, Action& action) {
  auto arguments = std::make_shared<MetadataArguments>();
  CLI::App* metadata = app.add_subcommand("metadata", "Dump, verify and restore the metadata of the cluster");
  metadata->require_subcommand(1);

  CLI::App* command = metadata->add_subcommand("dump", "Write a dump of all metadata, while the cluster runs");
  command->footer("Examples:\n  cairn metadata dump /backup/cairn-$(date +%F).dump");
  command->add_option("file", arguments->file, "File to write; an existing one is replaced")->required();
  add_masters_option(*command, arguments->masters);
  command->add_flag("--json", arguments->json, "Print JSON");
  set_action(*command, action,
             [arguments] { return run_with_masters("metadata dump", arguments->masters, export_to, *arguments); });

  command = metadata->add_subcommand("verify", "Check that a dump is complete and undamaged, and show a summary");
  command->add_option("file", arguments->file, "A dump written by 'cairn metadata dump'")->required();
  command->add_flag("--json", arguments->json, "Print JSON");
  set_action(*command, action, [arguments] { return verify_dump(*arguments); });

  command = metadata->add_subcommand(
      "import", "Create a new master from a dump, if all masters are lost and 'cairn rescue' fails");
  command->add_option("file", arguments->file, "A dump written by 'cairn metadata dump'")->required();
  add_new_master_options(*command, *arguments);
  set_action(*command, action, [arguments] { return import_dump(*arguments); });

  command = metadata->add_subcommand("differences",
                                     "After a recovery: show chunks without a file, and files with missing chunks");
  add_masters_option(*command, arguments->masters);
  command->add_flag("--json", arguments->json, "Print JSON");
  set_action(*command, action, [arguments] {
    return run_with_masters("metadata differences", arguments->masters, check_restored, arguments->json);
  });

  command =
      metadata->add_subcommand("accept", "After a recovery: confirm it, so that chunks without a file are deleted");
  add_masters_option(*command, arguments->masters);
  set_action(*command, action,
             [arguments] { return run_with_masters("metadata accept", arguments->masters, accept_restored); });
}

void add_rescue_command(CLI::App& app, Action& action) {
  auto arguments = std::make_shared<MetadataArguments>();
  CLI::App* command = app.add_subcommand(
      "rescue", "Create a new master from the backup on chunkservers, after the loss of all masters");
  command->add_option("--server", arguments->servers, "Address of a chunkserver; repeat it for each one of the cluster")
      ->required();
  add_new_master_options(*command, *arguments);
  command->add_flag("--json", arguments->json, "Print JSON");
  command->footer(
      "Examples:\n"
      "  cairn rescue --server host1:9410 --server host2:9410 --directory /var/lib/cairn/master --address host1:9400");
  set_action(*command, action, [arguments] { return rescue(*arguments); });
}

}  // namespace cairn
