// Reports processes what chunkservers send: registrations, heartbeats, and reports of the chunks that they have. The
// records are authoritative: differences are marked, repaired or, after the grace time, deleted. The exception is a
// replica whose disk has moved to another server, or back: its record follows it.
//
// A chunk report comes in pages, in ascending order. Each page is compared with the same range of the records, so only
// a few pages of a report are in memory.
//
// Event-loop thread only. Await stop() before destroying it.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/runtime/task_group.h"
#include "master/chunks/servers/refused_servers.h"
#include "master/chunks/servers/restored_chunks.h"

namespace cairn {

class Reports {
 public:
  // `came` is called when a chunkserver registers, and when it is heard again after it was down.
  Reports(ChunkRoom& room, RestoredChunks& restored, RefusedServers& refused, std::function<void()> came)
      : room_(room), restored_(restored), refused_(refused), came_(std::move(came)), tasks_(room.make_tasks()) {}
  // Call this whenever this master becomes the leader.
  void start() {
    reports_.clear();
    retry_.clear();
    refused_.clear();
  }
  Task<void> stop() { return tasks_.stop(); }

  Task<Result<RegisterServerReply>> register_server(RegisterServerRequest request);
  Task<Result<HeartbeatReply>> heartbeat(HeartbeatRequest request);
  Task<Result<EmptyReply>> chunk_report(ChunkReportRequest request);

 private:
  struct Report;  // a chunk report that is under way
  struct ReportPage;
  struct Differences;
  static Result<Differences> compare(const Machine& machine, const ReportPage& page);
  Task<void> reconcile(std::shared_ptr<Report> report, uint64_t leadership);
  Task<Result<void>> reconcile_page(std::shared_ptr<Report> report, ReportPage page);
  Task<void> ask_to_report_again(ServerId server);
  // The other address at which this server is still running, if there is one.
  Task<std::optional<std::string>> lives_elsewhere(ServerId server, std::string address);
  // If the former server still has a chunk, the disk was copied, not moved: then the chunk is garbage here.
  Task<Result<void>> leave_there(ServerId former, std::vector<MoveReplicas::Item>& chunks,
                                 std::vector<AddGarbage::Item>& garbage);

  ChunkRoom& room_;
  RestoredChunks& restored_;
  RefusedServers& refused_;
  std::function<void()> came_;
  std::map<ServerId, std::shared_ptr<Report>> reports_;
  RetryTimes<ServerId> retry_;
  TaskGroup tasks_;
};

}  // namespace cairn
