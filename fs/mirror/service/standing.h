// Two sites exchange their Standings, to learn which of them has taken over, and to warn if both are writable
// (docs/decisions/056-failback.md). Event-loop thread only.
#pragma once

#include <cstdint>
#include <string>

#include "fs/mirror/service/pull.h"

namespace cairn::mirror {

struct Standings {
  Standing own, other;

  enum class Successor : uint8_t { kUnknown, kOwn, kOther };
  // The site that was promoted, and from which the other one has not pulled since.
  Successor last_promoted() const;
  // The same, unless the other one may have taken over from a third site since.
  Successor successor() const;
  bool are_related() const;
  bool are_both_writable() const { return own.is_writable && other.is_writable && own.name != other.name; }
};

// For messages: "/mnt/cairn/db on b1", and "'cairn mirror WORDS /mnt/cairn/db' on b1".
std::string place_of(const Standing& site);
std::string command_at(const Standing& site, const std::string& words);

// Asks each of the sources until one answers. Changes no role and no snapshot.
Task<Result<Standings>> ask_other_site(Site& site, const SiteInfo* info, const PullOptions* options);
// The same, and stores or ends the warning of both sites' masters.
Task<Result<Standings>> watch_other_site(Site& site, const SiteInfo* info, const PullOptions* options);
// The part of `serve` in both. It also sends its error.
Task<Result<void>> answer_other_site(Site& site, Pipe& pipe, Standing other);

// Empty unless both are writable, and related.
std::string both_writable_warning(const Standings& sites);

}  // namespace cairn::mirror
