// FilesToResend decides which files the next round sends in full, because the mirror's copies are lost or differ. The
// masters store only what must survive a restart: the comparison's first finding, and the choice of an unfinished
// round.
//
// Pure, and not thread-safe.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "common/proto/messages.h"

namespace cairn::mirror {

class FilesToResend {
 public:
  // A lost file has stopped the round. False: it has done so before, or too many have.
  bool add_lost_in_round(const std::string& path);
  // The lost files that the comparison has seen after MirrorCheck::damaged.
  void set_lost_in_comparison(std::vector<std::string> paths) { in_comparison_ = std::move(paths); }
  void round_finished() { in_round_.clear(); }

  // For the next request, in the form of MirrorRound::resent.
  std::string paths(const MirrorRecord& mirror) const;

 private:
  std::string in_round_;
  std::vector<std::string> in_comparison_;
};

}  // namespace cairn::mirror
