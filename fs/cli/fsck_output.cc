#include "fs/cli/fsck_output.h"

#include <algorithm>
#include <fmt/core.h>
#include <utility>

#include <boost/json.hpp>

#include "fs/cli/output.h"

namespace cairn {

namespace {

uint64_t chunks_below_goal(const FsckReport& report) {
  return report.counted.under_goal + report.counted.one_copy + report.counted.lost;
}

// Prints the first note of each kind.
void print_kinds(const FsckReport& report) {
  for (const auto& [what, notes] : report.notes_of) {
    const auto first = std::ranges::find_if(
        report.findings, [&](const Finding& finding) { return finding.what == what && !finding.repaired; });
    if (first == report.findings.end()) continue;
    const std::string place = first->path.empty() ? "" : first->path + ": ";
    const std::string more = notes > 1 ? fmt::format(" (and {} similar notes; --notes lists them)", notes - 1) : "";
    print_line("note: {}{}{}", place, first->text, more);
  }
}

uint64_t count(const FsckReport& report, bool (*counts)(const Finding&)) {
  return static_cast<uint64_t>(std::ranges::count_if(report.findings, counts));
}

}  // namespace

void print_text(const FsckReport& report, bool repairing, bool all_notes) {
  for (const Finding& finding : report.findings) {
    if (!finding.is_error() && !finding.repaired && !all_notes) continue;
    const std::string place = finding.path.empty() ? "" : finding.path + ": ";
    print_line("{}{}{}", finding.is_error() ? "" : "note: ", place, finding.text);
    if (finding.repaired) {
      print_line("    repaired: {}", finding.remedy);
    } else if (!finding.why_not.empty()) {
      print_line("    not repaired: {}", finding.why_not);
    } else if (!finding.remedy.empty()) {
      print_line("    {}: {}", repairing ? "not repaired yet" : "repair", finding.remedy);
    }
  }
  if (!all_notes) print_kinds(report);
  std::string line = fmt::format("cluster {}: {} files and directories ({} directories), {} chunks", report.cluster_id,
                                 report.counted.inodes, report.directories, report.counted.chunks);
  if (chunks_below_goal(report) > 0) line += fmt::format(" ({} under-replicated)", chunks_below_goal(report));
  const uint64_t repaired = count(report, [](const Finding& f) { return f.repaired; });
  const uint64_t can = count(report, [](const Finding& f) { return !f.repaired && !f.remedy.empty(); });
  if (repaired > 0) line += fmt::format("; {} errors repaired", repaired);
  if (report.errors == 0) return print_line("{}; {}", line, repaired > 0 ? "none left" : "no errors");
  line += fmt::format("; {} errors{}", report.errors, repaired > 0 ? " left" : "");
  const uint64_t listed = count(report, [](const Finding& f) { return f.is_error() && !f.repaired; });
  if (listed < report.errors) line += fmt::format(" (the first {} are listed)", listed);
  if (can > 0 && !repairing) line += fmt::format("; --repair can repair {}", can);
  print_line("{}", line);
}

void print_json(const FsckReport& report) {
  boost::json::array findings;
  for (const Finding& finding : report.findings) {
    boost::json::object out{
        {"error", finding.is_error()}, {"what", finding.what}, {"path", finding.path}, {"text", finding.text}};
    if (!finding.remedy.empty()) out["repair"] = finding.remedy;
    if (!finding.why_not.empty()) out["not_repaired"] = finding.why_not;
    out["repaired"] = finding.repaired;
    findings.push_back(std::move(out));
  }
  boost::json::object out{{"cluster", to_string(report.cluster_id)},
                          {"inodes", report.counted.inodes},
                          {"directories", report.directories},
                          {"chunks", report.counted.chunks},
                          {"chunks_below_goal", chunks_below_goal(report)},
                          {"errors", report.errors},
                          {"notes", report.notes},
                          {"notes_of", boost::json::value_from(report.notes_of)},
                          {"repaired", count(report, [](const Finding& f) { return f.repaired; })},
                          {"findings", std::move(findings)}};
  print_json(boost::json::value(std::move(out)));
}

}  // namespace cairn
