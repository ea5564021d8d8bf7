// Turns the records of a mirror into a stream and back, without a cluster.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "common/sim/sim_world.h"
#include "fs/mirror/stream/stream_reader.h"
#include "fs/mirror/stream/stream_writer.h"
#include "tests/support/string_pipe.h"

namespace cairn::mirror {

inline Task<void> write_records(World& world, Pipe& pipe, std::vector<Record> records) {
  StreamWriter writer(world, pipe);
  for (Record& record : records)
    (void)co_await writer.put(std::move(record));
  (void)co_await writer.flush();
  co_await writer.stop();
}

inline Task<void> read_records(Pipe& pipe, Result<std::vector<Record>>* records) {
  StreamReader reader(pipe);
  const Result<bool> opened = co_await reader.open();
  if (!opened) *records = opened.error();
  while (*records && ((*records)->empty() || !ends_stream((*records)->back()))) {
    Result<Record> record = co_await reader.next();
    if (record) (*records)->push_back(std::move(*record));
    if (!record) *records = record.error();
  }
}

template <class MakeTask>
void run_on_a_node(MakeTask make_task) {
  Simulator simulator(1);
  SimNode& node = simulator.add_node("node");
  node.start();
  node.spawn(make_task(node));
  simulator.run_for(std::chrono::seconds(1));
  node.crash(Crash::kProcess);
}

inline std::string stream_of(std::vector<Record> records) {
  StringPipe pipe;
  run_on_a_node([&](World& world) { return write_records(world, pipe, std::move(records)); });
  return pipe.bytes();
}

inline Result<std::vector<Record>> records_of(std::string stream) {
  StringPipe pipe(std::move(stream));
  Result<std::vector<Record>> records = std::vector<Record>();
  run_on_a_node([&](World& /*world*/) { return read_records(pipe, &records); });
  return records;
}

}  // namespace cairn::mirror
