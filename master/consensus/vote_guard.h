// VoteGuard keeps a master from misusing its vote after its disk has returned to an earlier state (design.md 3.5, M11).
// Such a master has forgotten entries that it confirmed, and votes that it gave. It cannot know that, but any message
// of the leader tells it enough until it has the entries again. The rules never stop a valid election.
//
// Pure. Nothing is stored, so a master is unprotected from its start until it hears a leader.
#pragma once

#include <algorithm>

#include "master/consensus/engine.h"
#include "master/consensus/raft_core.h"

namespace cairn {

class VoteGuard {
 public:
  // Call with each received message. False: drop it. `last_index`: of this master's log.
  bool admits(const CairnRaftMessage& message, LogIndex last_index) {
    switch (message.type) {
      case CAIRN_RAFT_MESSAGE_APPEND_ENTRIES:
        committed_ = std::max(committed_, message.commit);
        led_term_ = std::max(led_term_, message.term);
        return true;
      case CAIRN_RAFT_MESSAGE_REQUEST_VOTE:
        // A pre-vote binds no master, and its refusal tells the candidate the current term.
        return message.index >= committed_ && (message.pre_vote || message.term > led_term_);
      case CAIRN_RAFT_MESSAGE_REQUEST_VOTE_RESULT:
        return !message.vote_granted || last_index >= committed_;
      default:
        return true;
    }
  }

 private:
  LogIndex committed_ = 0;  // a master with a shorter log must not be elected
  Term led_term_ = 0;       // the newest term that is known to have a leader
};

}  // namespace cairn
