#include "master/check_program.h"

#include <cstdio>
#include <fmt/core.h>
#include <memory>
#include <string>
#include <string_view>

#include <CLI/CLI.hpp>
#include <boost/algorithm/hex.hpp>
#include <boost/json.hpp>

#include "common/dump/dump_format.h"
#include "common/runtime/posix_disk.h"
#include "master/check/metadata_check.h"
#include "master/core/command_codec.h"

namespace cairn {
namespace {

// Escapes backslashes, and everything except printable ASCII: names need not be valid UTF-8.
std::string as_text(std::string_view bytes) {
  std::string out;
  for (char c : bytes) {
    const auto byte = static_cast<unsigned char>(c);
    if (byte >= 0x20 && byte < 0x7F && c != '\\') {
      out.push_back(c);
    } else {
      out += fmt::format("\\x{:02x}", byte);
    }
  }
  return out;
}

boost::json::object json_of(const Finding& finding) {
  boost::json::object out{{"error", finding.weight == Finding::Weight::kError},
                          {"what", finding.what},
                          {"path", as_text(finding.path)},
                          {"text", as_text(finding.text)}};
  if (finding.inode) out["inode"] = finding.inode.value;
  if (finding.repair) {
    out["remedy"] = finding.remedy;
    out["repair"] = boost::algorithm::hex_lower(encode_command(*finding.repair));
  }
  return out;
}

boost::json::object json_of(const CheckReport& report, const DumpHeader& header) {
  boost::json::array findings, servers;
  for (const Finding& finding : report.findings)
    findings.push_back(json_of(finding));
  for (const auto& [id, server] : report.servers)
    servers.push_back({{"server", id.value}, {"address", server.address}});
  const CounterRecord& counted = report.counted;
  return {{"cluster", to_string(header.cluster)},
          {"applied_index", header.applied_index},
          {"records", report.records},
          {"inodes", counted.inodes},
          {"directories", report.directories},
          {"chunks", counted.chunks},
          {"chunks_below_goal", counted.under_goal + counted.one_copy + counted.lost},
          {"errors", report.errors},
          {"notes", report.notes},
          {"repairable", report.repairable},
          {"findings", std::move(findings)},
          {"servers", std::move(servers)}};
}

Result<boost::json::object> check(const std::string& path) {
  const std::unique_ptr<Disk> disk = make_posix_disk();
  DumpHeader header;
  Result<CheckReport> report = check_metadata([&](const RecordVisit& visit) -> Result<void> {
    Result<DumpSummary> read = read_dump(*disk, path, visit);
    if (!read) return read.error();
    header = read->header;
    return {};
  });
  if (!report) return report.error();
  return json_of(*report, header);
}

}  // namespace

int run_check_program(int argc, char** argv) {
  CLI::App app("cairn-master: check the records of a metadata dump", "cairn-master");
  app.require_subcommand(1);
  std::string file;
  app.add_subcommand("check", "Check a metadata dump")
      ->add_option("file", file, "A file created by 'cairn metadata dump'")
      ->required();
  try {
    app.parse(argc, argv);
  } catch (const CLI::ParseError& error) {
    return app.exit(error) == 0 ? 0 : 2;
  }
  Result<boost::json::object> checked = check(file);
  if (!checked) {
    std::fprintf(stderr, "cairn-master: %s\n", checked.error().message().c_str());
    return 1;
  }
  std::printf("%s\n", boost::json::serialize(*checked).c_str());
  return 0;
}

}  // namespace cairn
