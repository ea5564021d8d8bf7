// CensusCheck counts the chunks by their spread again, and compares the result with the stored census. Pure.
#pragma once

#include <cstdint>
#include <string_view>

#include "master/namespace/census/census.h"

namespace cairn {

class CensusCheck {
 public:
  // In the order of their keys, the counters and the records of the census come before all chunks.
  void read(keys::Kind kind, std::string_view key, std::string_view value, const CounterRecord& counters) {
    if (kind == keys::Kind::kPlace) intact_ = decode(value, stored_.places[ServerId{keys::first_id(key)}]) && intact_;
    if (kind == keys::Kind::kAmount) intact_ = decode(value, stored_.amounts[keys::first_id(key)]) && intact_;
    ChunkRecord chunk;
    if (kind != keys::Kind::kChunk || keys::first_id(key) >= counters.census_next || !decode(value, chunk)) return;
    const auto place_of = [this](ServerId server) {
      const auto place = stored_.places.find(server);
      return place == stored_.places.end() ? nullptr : &place->second;
    };
    if (is_in_census(chunk)) counted_[spread_of(chunk, place_of).packed()].add({1, chunk.allocated_bytes});
  }
  bool matches(const CounterRecord& counters) const {
    return counters.census_next == kNoCensus || (intact_ && counted_ == stored_.amounts);
  }

 private:
  CensusTables stored_;
  AmountsBySpread counted_;
  bool intact_ = true;
};

}  // namespace cairn
