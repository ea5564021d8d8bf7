#include "fs/admin/metadata/metadata_export.h"

#include "common/rpc/retry.h"
#include "common/runtime/posix_disk.h"
#include "fs/admin/cluster/ask_masters.h"

namespace cairn {

namespace {

constexpr Duration kPartLimit = std::chrono::seconds(15);  // per part
constexpr int kDumpAttemptsMax = 3;

// Appends all parts of one dump to `file`. They all come from `master`. Returns kNotLeader if it does not lead.
Task<Result<uint64_t>> receive(RealWorld& world, Address master, File& file, bool locks, ProgressLine& progress) {
  RpcClientOptions options;
  options.hello.program = "cairn";
  RpcClient client(world, master, options);
  ExportRequest request{.locks = locks};
  uint64_t size = 0;
  Result<uint64_t> outcome = size;
  for (bool last = false; !last;) {
    progress.update({.what = "fetching the metadata", .done = size, .unit = Progress::Unit::kBytes});
    RpcClient::CallOptions call{.deadline = world.clock().now() + kPartLimit,
                                .answer_bytes_hint = static_cast<uint32_t>(2 * kDumpPageBytes)};
    auto answer = co_await typed_call(client, request, call);
    // If the answer was lost, the master sends the same part again.
    bool again = !answer && request.export_id != 0 && worth_retrying(answer.code());
    if (again) answer = co_await typed_call(client, request, {.deadline = world.clock().now() + kPartLimit});
    if (!answer) {
      outcome = answer.error();
      break;
    }
    for (const Buffer& piece : answer->payload) {
      Result<void> written = file.write(size, piece.span());
      if (!written) {
        outcome = written.error();
        break;
      }
      size += piece.size();
      outcome = size;
    }
    if (!outcome) break;
    request.export_id = answer->reply.export_id;
    ++request.part;
    last = answer->reply.last;
  }
  co_await client.stop();
  co_return outcome;
}

// All parts must come from the same master: the current leader.
Task<Result<Address>> find_leader(RealWorld& world, std::vector<Address> masters) {
  const TimePoint deadline = world.clock().now() + kPartLimit;
  Result<std::shared_ptr<Credentials>> secured = use_client_tls(world, masters);
  if (!secured) co_return secured.error();
  LeaderFinder finder(world, masters, "cairn");
  finder.start();
  Result<Address> leader = Error(ErrorCode::kUnavailable, "no master at " + to_text(masters));
  while (!leader && world.clock().now() < finder.extended(deadline)) {
    auto answer = co_await finder.ask_once(RestoreStatusRequest{.count = 1}, deadline);
    if (answer && finder.leader() != nullptr) {
      leader = *finder.leader();
    } else if (!answer && !is_masters_trouble(answer.code())) {
      leader = answer.error();
      break;
    }
  }
  co_await finder.stop();
  co_return leader;
}

}  // namespace

Task<Result<uint64_t>> fetch_export(RealWorld& world, std::vector<Address> masters, File& file, bool locks,
                                    ProgressLine& progress) {
  for (int attempt = 1;; ++attempt) {
    Result<Address> leader = co_await find_leader(world, masters);
    if (!leader) co_return leader.error();
    Result<uint64_t> size = co_await receive(world, *leader, file, locks, progress);
    // A dump ends with its leader's term.
    if (!size.failed_with(ErrorCode::kNotLeader) || attempt == kDumpAttemptsMax) co_return size;
    if (const Result<void> emptied = file.truncate(0); !emptied) co_return emptied.error();
  }
}

Result<DumpSummary> read_export(const std::string& path, ProgressLine& progress, const DumpVisit& visit,
                                DumpPass pass) {
  const std::unique_ptr<Disk> disk = make_posix_disk();
  const uint64_t size = disk->file_size(path).value_or(0);
  Result<std::unique_ptr<File>> file = disk->open(path, {.read_only = true});
  if (!file) return file.error();
  const DumpSource plain = file_source(**file);
  const DumpSource source = [&](uint64_t offset, size_t bytes) -> Result<std::string> {
    progress.update({.what = "checking the metadata",
                     .done = (pass.index * size) + offset,
                     .total = pass.count * size,
                     .unit = Progress::Unit::kPercent});
    return plain(offset, bytes);
  };
  Result<DumpSummary> read = read_dump(source, visit);
  if (!read) return read.error().in(path);
  return read;
}

Task<Result<DumpSummary>> write_export(RealWorld& world, std::vector<Address> masters, std::string path,
                                       ShowProgress show) {
  ProgressLine progress(std::move(show));
  Disk& disk = world.disk();
  const std::string part = path + ".part";
  Result<std::unique_ptr<File>> file = disk.open(part, OpenFlags{.create = true, .truncate = true});
  if (!file) co_return file.error();
  Result<uint64_t> size = co_await fetch_export(world, std::move(masters), **file, false, progress);
  Result<void> done;
  if (!size) done = size.error();
  if (done) done = (*file)->sync();
  Result<DumpSummary> read = done ? read_export(part, progress) : Result<DumpSummary>(done.error());
  if (read) done = disk.rename(part, path);
  if (read && done) {
    size_t slash = path.rfind('/');
    done = disk.sync_folder(slash == std::string::npos ? "." : slash == 0 ? "/" : path.substr(0, slash));
  }
  if (!read || !done) {
    (void)disk.remove(part);  // the first error is reported
    co_return read ? done.error() : read.error();
  }
  co_return read;
}

}  // namespace cairn
