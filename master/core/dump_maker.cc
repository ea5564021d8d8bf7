#include "master/core/dump_maker.h"

#include <utility>

#include "master/namespace/keys.h"
#include "master/namespace/records.h"

namespace cairn {

DumpMaker::DumpMaker(std::unique_ptr<KvIterator> records, std::string program, int64_t wall_ns, bool locks)
    : records_(std::move(records)), program_(std::move(program)), wall_ns_(wall_ns), locks_(locks) {}

Result<std::string> DumpMaker::next() {
  switch (state_) {
    case State::kHeader:
      return header();
    case State::kPages:
      return page();
    case State::kEnd:
      state_ = State::kEnded;
      records_.reset();
      return writer_.end();
    case State::kEnded:
      break;
  }
  return std::string();
}

Result<void> DumpMaker::write_to(Disk& disk, const std::string& path) {
  Result<std::unique_ptr<File>> file = disk.open(path, OpenFlags{.create = true, .truncate = true});
  if (!file) return file.error();
  for (uint64_t size = 0; !ended();) {
    Result<std::string> part = next();
    if (!part) return part.error();
    Result<void> written = (*file)->write(size, std::as_bytes(std::span(*part)));
    if (!written) return written;
    size += part->size();
  }
  return {};
}

Result<std::string> DumpMaker::header() {
  DumpHeader header{.wall_ns = wall_ns_, .program = program_};
  ClusterRecord cluster;
  CounterRecord counters;
  for (const std::string& key : {keys::cluster(), keys::counters()}) {
    records_->seek(key);
    if (Result<void> intact = records_->status(); !intact) return intact.error();
    if (!records_->valid() || records_->key() != key)
      return Error(ErrorCode::kUnavailable, "the cluster has not been created yet");
    Result<void> read =
        key == keys::cluster() ? decode(records_->value(), cluster) : decode(records_->value(), counters);
    if (!read) return read.error();
  }
  header.cluster = cluster.cluster;
  header.applied_index = counters.applied_index;
  header.applied_term = counters.applied_term;
  header.log_time_ms = counters.log_time_ms;
  records_->seek("");
  state_ = State::kPages;
  return writer_.header(header);
}

Result<std::string> DumpMaker::page() {
  for (; records_->valid() && !writer_.page_full(); records_->next()) {
    const auto kind = static_cast<keys::Kind>(records_->key().front());
    // A restored cluster starts without file locks.
    if (!locks_ && (kind == keys::Kind::kLocks || kind == keys::Kind::kSessionLocks)) continue;
    if (records_->key() != keys::cluster()) {
      writer_.add(records_->key(), records_->value());
      continue;
    }
    // Omit the capability keys: they are secret, and a restored cluster creates its own.
    ClusterRecord cluster;
    Result<void> read = decode(records_->value(), cluster);
    if (!read) return read.error();
    cluster.keys.clear();
    writer_.add(records_->key(), encode(cluster));
  }
  if (Result<void> intact = records_->status(); !intact) return intact.error();
  if (!records_->valid()) state_ = State::kEnd;
  if (writer_.page_empty()) return next();
  return writer_.page();
}

}  // namespace cairn
