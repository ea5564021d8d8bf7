#include "fs/admin/metadata/fsck.h"

#include <algorithm>
#include <cstdlib>
#include <memory>
#include <set>
#include <string>
#include <unistd.h>

#include "common/base/error_words.h"
#include "common/base/part_id.h"
#include "common/runtime/owned_file.h"
#include "common/runtime/task_group.h"
#include "fs/admin/cluster/ask_masters.h"
#include "fs/admin/metadata/metadata_export.h"
#include "fs/admin/metadata/scratch_memory.h"
#include "master/core/command_codec.h"

namespace cairn {

namespace {

// A repair may have to wait until the session of a mount that does not answer expires.
constexpr Duration kFsckLimit = std::chrono::seconds(60);
constexpr size_t kRepairsAtOnce = 16;
// A repair can reveal further errors, which the next check finds.
constexpr int kLooksMax = 8;
// A chunkserver is asked to report in the reply to its next heartbeat.
constexpr Duration kReportWait = std::chrono::seconds(30);
constexpr Duration kReportPause = std::chrono::seconds(1);

Task<Result<FsckReport>> look(RealWorld& world, std::vector<Address> masters, ProgressLine& progress) {
  std::string name = scratch_folder() + "/cairn-fsck-XXXXXX";
  const OwnedFile scratch(::mkstemp(name.data()));
  if (!scratch) co_return errno_error(name + " (set TMPDIR to a directory with free space for a metadata dump)");
  // The dump contains names and owners of files. Without a name, the kernel deletes it when the process ends.
  ::unlink(name.c_str());
  const std::string path = "/proc/" + std::to_string(::getpid()) + "/fd/" + std::to_string(scratch.fd());
  Result<std::unique_ptr<File>> file = world.disk().open(path, OpenFlags{});
  if (!file) co_return file.error();
  Result<uint64_t> fetched = co_await fetch_export(world, masters, **file, true, progress);
  if (!fetched) co_return fetched.error();
  Result<StatusReply> status = co_await ask_masters(world, masters, StatusRequest{}, kFsckLimit);
  if (!status) co_return status.error();
  AnsweringServers answering;
  for (ServerStatus& server : status->servers) {
    if (server.alive) answering.emplace(server.server, std::move(server.labels));
  }
  co_return check_export(path, progress, answering);
}

// Returns the findings that have a repair, with its outcome.
Task<Result<std::vector<Finding>>> repair(RealWorld& world, std::vector<Address> masters,
                                          std::vector<Finding> findings) {
  std::erase_if(findings, [](const Finding& finding) { return !finding.repair; });
  for (size_t begin = 0; begin < findings.size(); begin += kRepairsAtOnce) {
    const size_t end = std::min(findings.size(), begin + kRepairsAtOnce);
    RepairMetadataRequest request;
    for (size_t i = begin; i < end; ++i)
      request.repairs.push_back(encode_command(*findings[i].repair));
    Result<RepairMetadataReply> reply =
        co_await ask_masters(world, masters, std::move(request), kFsckLimit, kFsckLimit);
    if (!reply) co_return reply.error();
    for (size_t i = begin; i < end && i - begin < reply->outcomes.size(); ++i) {
      const RepairOutcome& outcome = reply->outcomes[i - begin];
      findings[i].repaired = outcome.error == 0;
      if (outcome.error != 0)
        findings[i].why_not = in_words(Error(error_code_from_wire(outcome.error), outcome.context));
    }
  }
  co_return findings;
}

// ---------------------------------------------------------------- chunkservers

constexpr const char* kCopied = "the chunkserver reports its chunks again, and the master restores missing copies";
constexpr const char* kDeleted =
    "the chunkserver reports the chunk, and the master deletes it after the grace period (delete_grace)";

std::string words(const UnknownChunk& chunk) {
  const std::string part = is_part(chunk.chunk) ? "part " + std::to_string(part_number(chunk.chunk)) + " of " : "";
  return part + "chunk " + to_string(whole_of(chunk.chunk)) + " (inode " + to_string(chunk.inode) + ", index " +
         std::to_string(chunk.index) + ")";
}

// The differences between the metadata and the chunks that the server has.
Task<Result<std::vector<Finding>>> compare(RealWorld& world, std::vector<Address> masters, ServerId server,
                                           std::string address) {
  std::vector<Finding> findings;
  CheckServerRequest request{.server = server};
  for (bool last = false; !last;) {
    Result<CheckServerReply> page = co_await ask_masters(world, masters, request, kFsckLimit, kFsckLimit);
    if (!page) co_return page.error();
    for (const UnknownChunk& chunk : page->missing) {
      findings.push_back(
          {.what = "replica-missing", .text = words(chunk) + " is missing on " + address, .remedy = kCopied});
    }
    for (const UnknownChunk& chunk : page->old) {
      findings.push_back(
          {.what = "replica-old", .text = words(chunk) + " is outdated on " + address, .remedy = kCopied});
    }
    for (const UnknownChunk& chunk : page->unknown) {
      findings.push_back({.weight = Finding::Weight::kNote,
                          .what = "replica-unknown",
                          .text = words(chunk) + " on " + address + " belongs to no file",
                          .remedy = kDeleted});
    }
    request.after = page->next;
    last = page->last;
  }
  co_return findings;
}

// Waits until the master has handled the server's report, at most kReportWait. Returns the remaining differences.
Task<Result<std::vector<Finding>>> report_again(RealWorld& world, std::vector<Address> masters, ServerId server,
                                                std::string address) {
  CheckServerRequest request{.server = server, .report_again = true};
  Result<CheckServerReply> told = co_await ask_masters(world, masters, request, kFsckLimit);
  if (!told) co_return told.error();
  TaskGroup tasks(world.executor(), world.clock());
  const TimePoint until = world.clock().now() + kReportWait;
  Result<std::vector<Finding>> left = std::vector<Finding>();
  do {
    Result<void> slept = co_await tasks.sleep_for(kReportPause);
    if (!slept) break;
    left = co_await compare(world, masters, server, address);
  } while ((!left || !left->empty()) && world.clock().now() < until);
  co_await tasks.stop();
  co_return left;
}

Task<void> check_servers(RealWorld& world, std::vector<Address> masters, FsckReport& report, bool repairing,
                         ProgressLine& progress) {
  uint64_t compared = 0;
  for (const auto& [server, record] : report.servers) {
    progress.update({.what = "comparing chunkservers", .done = compared++, .total = report.servers.size()});
    const std::string& address = record.address;
    Result<std::vector<Finding>> found = co_await compare(world, masters, server, address);
    Result<std::vector<Finding>> left = found;
    if (found && !found->empty() && repairing) left = co_await report_again(world, masters, server, address);
    if (found.failed_with(ErrorCode::kStale)) {
      report.compared = false;
      ++report.errors;
      report.findings.push_back({.what = "metadata-old", .text = address + ": " + found.error().context});
    } else if (!left) {
      report.compared = false;
      report.add_note({.weight = Finding::Weight::kNote,
                       .what = "chunkserver",
                       .text = "the chunks on " + address + " were not compared" + (found ? " again: " : ": ") +
                               in_words(left.error())});
      left = found;
    }
    if (!found) continue;
    std::set<std::string_view> still_there;
    for (const Finding& finding : *left)
      still_there.insert(finding.text);
    for (Finding& finding : *found) {
      finding.repaired = !still_there.contains(finding.text);
      if (!finding.repaired && !finding.is_error()) {
        report.add_note(std::move(finding));
        continue;
      }
      if (!finding.repaired) ++report.errors;
      report.findings.push_back(std::move(finding));
    }
  }
}

}  // namespace

Task<Result<FsckReport>> check_cluster(RealWorld& world, std::vector<Address> masters, bool repairing,
                                       ShowProgress show) {
  ProgressLine progress(std::move(show));
  std::vector<Finding> repaired;
  Result<FsckReport> report = co_await look(world, masters, progress);
  for (int looks = 1; report && repairing && looks < kLooksMax; ++looks) {
    if (std::ranges::all_of(report->findings, [](const Finding& f) { return !f.repair; })) break;
    Result<std::vector<Finding>> done = co_await repair(world, masters, report->findings);
    if (!done) co_return done.error();
    report = co_await look(world, masters, progress);
    for (Finding& tried : *done) {
      if (tried.repaired) {
        repaired.push_back(std::move(tried));
      } else if (report) {
        auto left = std::ranges::find(report->findings, tried.text, &Finding::text);
        if (left != report->findings.end()) left->why_not = std::move(tried.why_not);
      }
    }
  }
  if (!report) co_return report;
  report->findings.insert(report->findings.begin(), repaired.begin(), repaired.end());
  co_await check_servers(world, masters, *report, repairing, progress);
  co_return report;
}

}  // namespace cairn
