// The one judgement of which losses the data survives (docs/health.md). Every tool shows these answers. Pure.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "common/proto/messages.h"
#include "master/survival/survival_facts.h"

namespace cairn {

struct Judgement {
  Survival survival;
  std::vector<Warning> warnings;      // about data that is placed worse than the manual promises
  uint64_t movable_chunks = 0;        // the part of this data that repair can move now
};
Judgement judge_survival(const SurvivalFacts& facts);

// What coded data survives: all that exists, and a chunk that is coded now. Nullopt if that is not known.
std::optional<Losses> losses_of_coded(const SurvivalFacts& facts, uint8_t label);
// Names a loss that copies survive in this layout, and that no placement of parts does. Empty if there is none.
std::string warning_about_coding(const SurvivalFacts& facts, uint8_t label);
// Names the losses that the data will no longer survive when its chunks have left this server. Empty if there are none.
std::string warning_about_leaving(const SurvivalFacts& facts, ServerId server);
// The same for a server whose chunks move to its other data directories, which are on `disks_left` physical disks.
std::string warning_about_leaving_disk(const SurvivalFacts& facts, ServerId server, size_t disks_left);

}  // namespace cairn
