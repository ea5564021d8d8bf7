#include "master/core/dump_maker.h"

#include <utility>

#include "master/namespace/keys.h"
#include "master/namespace/records.h"

namespace cairn {
namespace {

// The capability keys are secret, and a restored cluster creates its own.
Result<std::string> without_keys(std::string_view value) {
  ClusterRecord cluster;
  if (const Result<void> read = decode(value, cluster); !read) return read.error();
  cluster.keys.clear();
  return encode(cluster);
}

// A log may be applied to the dump, so the list must not count records that the dump lacks.
Result<std::string> without_records(std::string_view value) {
  ChangeList list;
  if (const Result<void> read = decode(value, list); !read) return read.error();
  list.first = list.next;
  list.bytes = 0;
  return encode(list);
}

}  // namespace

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
    // Records of changes may take gigabytes, and a recovery leaves a gap in each list anyway.
    if (static_cast<keys::Kind>(records_->key().front()) == keys::Kind::kChange) {
      records_->seek(keys::change(InodeId{UINT64_MAX}, UINT64_MAX) + '\0');
      if (!records_->valid()) break;
    }
    const auto kind = static_cast<keys::Kind>(records_->key().front());
    // A restored cluster starts without file locks.
    if (!locks_ && (kind == keys::Kind::kLocks || kind == keys::Kind::kSessionLocks)) continue;
    if (kind != keys::Kind::kChangeList && records_->key() != keys::cluster()) {
      writer_.add(records_->key(), records_->value());
      continue;
    }
    const Result<std::string> value =
        kind == keys::Kind::kChangeList ? without_records(records_->value()) : without_keys(records_->value());
    if (!value) return value.error();
    writer_.add(records_->key(), *value);
  }
  if (Result<void> intact = records_->status(); !intact) return intact.error();
  if (!records_->valid()) state_ = State::kEnd;
  if (writer_.page_empty()) return next();
  return writer_.page();
}

}  // namespace cairn
