// RecordOrder checks everything about a stream's records that needs no cluster: their order, names and limits. Pure.
#pragma once

#include <cstdint>
#include <optional>

#include "fs/mirror/stream/records.h"

namespace cairn::mirror {

class RecordOrder {
 public:
  // kCorrupt if the record is invalid, or cannot follow the previous ones.
  Result<void> accept(const Record& record);

 private:
  enum class Stage : uint8_t { kBeforeRound, kLeaves, kChanges, kResync };

  bool allows(const Begin& begin);
  bool allows(const Path& path);
  bool allows(const Leave& /*leave*/) const { return stage_ == Stage::kLeaves && path_names_ > 0; }
  bool allows(const Select& select);
  bool allows(const Attach& attach) const;
  bool allows(const Create& create);
  bool allows(const Link& link) const;
  bool allows(const Data& data) const;
  bool allows(const Hole& hole) const;
  bool allows(const Close& close);
  bool allows(const Checkpoint& checkpoint);
  bool allows(const End& end) const;
  bool allows(const Request& request) const;
  bool allows(const Standing& standing) const;
  bool allows(const Check& check) const;
  bool allows(const Checked& checked) const;
  bool allows(const SettingsRequest& /*request*/) const { return stage_ == Stage::kBeforeRound; }
  bool allows(const Settings& settings) const;
  bool allows(const Idle& /*idle*/) const { return stage_ == Stage::kBeforeRound; }
  static bool allows(const Refusal& /*refusal*/) { return true; }
  bool allows(const Resync& resync);
  bool allows(const Names& names);
  bool allows(const Hashes& hashes);
  bool allows(const Ask& ask);
  bool allows(const Wants& wants) const {
    return stage_ == Stage::kBeforeRound && wants.bits.size() <= kBatchWeightMax / 8;
  }

  // In a resync, the top is always open.
  bool in_directory() const { return (open_directories_ > 0 || stage_ == Stage::kResync) && !open_file_; }
  bool open(FileType type);

  Stage stage_ = Stage::kBeforeRound;
  bool has_base_ = true;
  uint64_t path_names_ = 0;
  uint64_t open_directories_ = 0;
  std::optional<FileType> open_file_;  // any other type

  bool has_resync_ = false;
  bool awaits_names_ = false;
  uint64_t hashed_to_ = 0;  // in the open file
  uint64_t batch_weight_ = 0;
  size_t open_batches_ = 0;
};

}  // namespace cairn::mirror
