// A RecordReader for the functions of history.h that only use the tables, which must outlive it. Internal to
// master/check.
#pragma once

#include "master/namespace/record_reader.h"

namespace cairn {

class TableReader final : public RecordReader {
 public:
  using RecordReader::RecordReader;
  const CounterRecord& counters() const override { return counters_; }

 private:
  Result<std::optional<std::string>> load(std::string_view) const override { return ErrorCode::kNotSupported; }
  Result<void> load_range(std::string_view, std::string_view, const Visit&) const override {
    return ErrorCode::kNotSupported;
  }
  CounterRecord counters_;
};

}  // namespace cairn
