#include "fs/client/changes/close_reports.h"

#include <algorithm>
#include <utility>

#include "common/namespace/change_list_limits.h"
#include "fs/client/write/file_writer.h"

namespace cairn {
namespace {
constexpr Duration kCloseReportPeriod = std::chrono::milliseconds(25);
constexpr Duration kCloseReportRetry = std::chrono::seconds(1);
}  // namespace

void CloseReports::closed(Inode& file) {
  if (origins_.is_on()) add(file);
}

void CloseReports::restore() {
  std::vector<InodeId> inherited;
  inodes_.each([&inherited](const Inode& inode) {
    if (inode.close_report == CloseReport::kInherited) inherited.push_back(inode.id());
  });
  std::ranges::sort(inherited);
  for (const InodeId id : inherited)
    add(inodes_.get(id));
}

void CloseReports::add(Inode& file) {
  if (std::exchange(file.close_report, CloseReport::kWaiting) == CloseReport::kWaiting) return;
  inodes_.keep(file);
  waiting_.push_back(file.id());
  if (!std::exchange(has_task_, true)) tasks_.spawn(report_while_waiting());
}

void CloseReports::forget(Inode& file) {
  file.close_report = CloseReport::kNone;
  if (file.writer() == nullptr || !file.writer()->open()) file.written_by.reset();
  inodes_.keep(file);
  inodes_.let_go(file);
}

Task<void> CloseReports::report_while_waiting() {
  while (!waiting_.empty()) {
    const Result<void> slept = co_await tasks_.sleep_for(has_failed_ ? kCloseReportRetry : kCloseReportPeriod);
    if (!slept) break;
    co_await report(master_.patience().ordinary_deadline());
  }
  has_task_ = false;
}

std::vector<InodeId> CloseReports::take_committed() {
  std::vector<InodeId> committed;
  std::erase_if(waiting_, [&](InodeId id) {
    Inode& file = inodes_.get(id);
    const FileWriter* writer = file.writer();
    if (!origins_.is_on() || file.losses.is_incomplete() || (writer != nullptr && writer->open())) {
      forget(file);
      return true;
    }
    // The masters must know a new name before a report uses it.
    if (committed.size() == kClosedFilesMax || file.in_journal || (writer != nullptr && writer->uncommitted()))
      return false;
    file.close_report = CloseReport::kSent;
    committed.push_back(id);
    return true;
  });
  return committed;
}

Task<void> CloseReports::report(Deadline deadline) {
  if (waiting_.empty() && reporting_.free() > 0) co_return;
  const Result<Semaphore::Permit> turn = co_await master_.patience().acquire(reporting_, 1, deadline);
  for (bool goes_on = turn.has_value(); goes_on;) {
    std::vector<InodeId> files = take_committed();
    if (files.empty()) break;
    const bool is_full = files.size() == kClosedFilesMax;
    const bool is_done = co_await send(std::move(files), deadline);
    has_failed_ = !is_done;
    goes_on = is_done && is_full;
  }
}

// A report with an unknown outcome is repeated: a reader copes better with a second `closed` than with none.
Task<bool> CloseReports::send(std::vector<InodeId> files, Deadline deadline) {
  ClosedFilesOp op;
  for (const InodeId id : files)
    op.files.push_back({id, origins_.of_writer(id)});
  const Result<MutationReply> reply = co_await master_.mutate_until(std::move(op), deadline);
  const bool is_done = reply || !(outcome_unknown(reply.code()) || reply.failed_with(ErrorCode::kSessionEnded) ||
                                  reply.failed_with(ErrorCode::kNoSpace));
  for (const InodeId id : files) {
    Inode& file = inodes_.get(id);
    if (file.close_report != CloseReport::kSent) continue;  // it was closed again meanwhile
    if (is_done) {
      forget(file);
    } else {
      add(file);
    }
  }
  co_return is_done;
}

}  // namespace cairn
