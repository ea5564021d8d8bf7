// Finds the data that survives less than its goal asks for, and says why and what helps. Pure.
#pragma once

#include <string_view>
#include <vector>

#include "master/survival/survival.h"

namespace cairn {

inline constexpr std::string_view kTooFewDomains =
    "parts need three such domains on three machines; add one, or keep the files in copies ('cairn goal set -r "
    "DIRECTORY --cold none')";

// The kinds of loss about which the manual promises something in this layout.
std::vector<size_t> promised_kinds(const SurvivalFacts& facts);
// What the manual promises for this goal: the best that the layout allows. For parts, it promises one domain, and does
// so wherever copies would survive one.
Spread promised_spread(const SurvivalFacts& facts, Goal goal);

// Sets the amounts, notes and warnings, but not the losses.
Judgement judge_shortfalls(const SurvivalFacts& facts);

}  // namespace cairn
