// libraft's pure core (raft_step(): an event in, actions out; no I/O, no threads) behind C functions, because raft.h is
// not valid C++. Not thread-safe.
//
// The core only stores the terms of the log's entries; their contents belong to the caller. Memory that a struct points
// to belongs to the side that filled in the struct. The core's is valid until the next call.
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

typedef struct CairnRaft CairnRaft;

enum { CAIRN_RAFT_COMMAND = 1, CAIRN_RAFT_BARRIER = 2, CAIRN_RAFT_CHANGE = 3 };  // types of entries
enum { CAIRN_RAFT_FOLLOWER = 1, CAIRN_RAFT_CANDIDATE = 2, CAIRN_RAFT_LEADER = 3 };
enum { CAIRN_RAFT_STANDBY = 0, CAIRN_RAFT_VOTER = 1, CAIRN_RAFT_SPARE = 2 };  // roles of members

// Errors of raft_step() that are not bugs. CANNOT_CHANGE: another change is under way.
enum { CAIRN_RAFT_BAD_ID = 2, CAIRN_RAFT_NOT_LEADER = 7, CAIRN_RAFT_CANNOT_CHANGE = 11, CAIRN_RAFT_NO_SPACE = 22 };

// The progress of a member that is to become a voter (cairn_raft_catch_up_status).
enum { CAIRN_RAFT_CATCH_UP_NONE, CAIRN_RAFT_CATCH_UP_RUNNING, CAIRN_RAFT_CATCH_UP_ABORTED, CAIRN_RAFT_CATCH_UP_FINISHED };

typedef struct CairnRaftEntry {
  uint64_t term;
  int type;
  const void* data;  // the encoded configuration for CAIRN_RAFT_CHANGE; otherwise unused by the core
  size_t size;
} CairnRaftEntry;

typedef struct CairnRaftMember {
  uint64_t id;
  const char* address;
  int role;
} CairnRaftMember;

typedef struct CairnRaftSnapshot {
  uint64_t index;
  uint64_t term;
  const void* configuration;  // encoded
  size_t configuration_size;
  uint64_t configuration_index;
} CairnRaftSnapshot;

enum {
  CAIRN_RAFT_MESSAGE_APPEND_ENTRIES = 1,
  CAIRN_RAFT_MESSAGE_APPEND_ENTRIES_RESULT,
  CAIRN_RAFT_MESSAGE_REQUEST_VOTE,
  CAIRN_RAFT_MESSAGE_REQUEST_VOTE_RESULT,
  CAIRN_RAFT_MESSAGE_INSTALL_SNAPSHOT,
  CAIRN_RAFT_MESSAGE_TIMEOUT_NOW,
};

// A message to send, or a received one. The type determines which fields are used. The entries of an AppendEntries
// begin at index + 1. To send them, read them from the log; received ones are passed separately.
typedef struct CairnRaftMessage {
  int type;
  uint64_t peer;             // receiver or sender
  const char* peer_address;  // of the same
  uint64_t term;
  uint64_t index;      // prev_log_index, last_log_index, or the snapshot's
  uint64_t log_term;   // prev_log_term, last_log_term, or the snapshot's
  uint64_t commit;     // AppendEntries
  uint32_t n_entries;  // AppendEntries
  uint64_t rejected;   // AppendEntriesResult
  bool vote_granted;
  bool pre_vote;
  bool disrupt_leader;
  uint16_t features;
  uint16_t capacity_kib;
} CairnRaftMessage;

// What a step requests; see StepRequests (raft_steps.h) for the order.
typedef struct CairnRaftUpdate {
  bool term_or_vote_changed;
  bool state_changed;
  bool commit_changed;
  uint64_t entries_index;  // 0: none
  const CairnRaftEntry* entries;
  unsigned n_entries;
  const CairnRaftMessage* messages;
  unsigned n_messages;
  uint64_t forgotten_match;  // not 0: the message's sender had confirmed this entry, and reports that it lacks it
} CairnRaftUpdate;

// `seed`: for the random election timeout. Null if there is not enough memory.
CairnRaft* cairn_raft_new(uint64_t id, const char* address, unsigned seed, unsigned election_ms, unsigned heartbeat_ms,
                          uint16_t capacity_threshold_kib);
void cairn_raft_free(CairnRaft* raft);

// Each returns 0 or libraft's error code; see cairn_raft_error(). `now_ms` must never decrease.
int cairn_raft_start(CairnRaft* raft, uint64_t now_ms, uint64_t term, uint64_t voted_for,
                     const CairnRaftSnapshot* snapshot, uint64_t start_index, const CairnRaftEntry* entries,
                     unsigned n_entries, CairnRaftUpdate* update);
int cairn_raft_timeout(CairnRaft* raft, uint64_t now_ms, CairnRaftUpdate* update);
int cairn_raft_submit(CairnRaft* raft, uint64_t now_ms, const CairnRaftEntry* entry, CairnRaftUpdate* update);
int cairn_raft_persisted(CairnRaft* raft, uint64_t now_ms, uint64_t index, CairnRaftUpdate* update);
// `entries`: of an AppendEntries; only used during the call. InstallSnapshot is not supported.
int cairn_raft_receive(CairnRaft* raft, uint64_t now_ms, const CairnRaftMessage* message, const CairnRaftEntry* entries,
                       CairnRaftUpdate* update);
// The leader begins to send the log to a member that is not a voter yet. BAD_ID: there is none with this id.
int cairn_raft_catch_up(CairnRaft* raft, uint64_t now_ms, uint64_t id, CairnRaftUpdate* update);
// The leader transfers its leadership to a voter; 0: to the one with the longest log.
int cairn_raft_transfer(CairnRaft* raft, uint64_t now_ms, uint64_t id, CairnRaftUpdate* update);
// Call this when a change of the configuration is committed.
int cairn_raft_configured(CairnRaft* raft, uint64_t now_ms, uint64_t index, const void* configuration, size_t size,
                          CairnRaftUpdate* update);
int cairn_raft_snapshot_taken(CairnRaft* raft, uint64_t now_ms, const CairnRaftSnapshot* snapshot, unsigned trailing,
                              CairnRaftUpdate* update);

// The space for entries that this master's log certainly has. If a majority has less than the threshold, submitting
// returns CAIRN_RAFT_NO_SPACE.
void cairn_raft_set_capacity(CairnRaft* raft, uint16_t capacity_kib);

int cairn_raft_state(const CairnRaft* raft);
uint64_t cairn_raft_term(const CairnRaft* raft);
uint64_t cairn_raft_voted_for(const CairnRaft* raft);
uint64_t cairn_raft_commit_index(const CairnRaft* raft);
uint64_t cairn_raft_last_index(const CairnRaft* raft);
// The oldest entry that the core can send. The log itself may begin earlier, because it is purged by whole segments.
uint64_t cairn_raft_first_index(const CairnRaft* raft);
uint64_t cairn_raft_next_timeout_ms(const CairnRaft* raft);
// 0 and "" if no leader is known. The address is valid until the next call.
uint64_t cairn_raft_leader(const CairnRaft* raft, const char** address);
// Whether `id` is the only voter of the current configuration.
bool cairn_raft_is_sole_voter(const CairnRaft* raft, uint64_t id);
// The current configuration, committed or not.
unsigned cairn_raft_member_count(const CairnRaft* raft);
CairnRaftMember cairn_raft_member(const CairnRaft* raft, unsigned i);
// Whether a change of the configuration is under way.
bool cairn_raft_is_changing(const CairnRaft* raft);
// On a leader: the newest entry that member i is known to have stored.
uint64_t cairn_raft_match_index(const CairnRaft* raft, unsigned i);
// On a follower: the index up to which its log is known to match the leader's.
uint64_t cairn_raft_follower_match(const CairnRaft* raft);
int cairn_raft_catch_up_status(const CairnRaft* raft, uint64_t id);
// The master to which leadership is being transferred, or 0.
uint64_t cairn_raft_transferee(const CairnRaft* raft);
const char* cairn_raft_error(CairnRaft* raft, int code);

// Encodes a configuration as in entries and snapshots. The caller frees *data with free(). Returns 0 or libraft's error
// code.
int cairn_raft_encode_configuration(const CairnRaftMember* members, unsigned n_members, void** data, size_t* size);
// Counts the voters of an encoded configuration, and finds out whether `id` is one of them. Returns 0, or libraft's
// error code if it is malformed.
int cairn_raft_inspect_configuration(const void* data, size_t size, uint64_t id, unsigned* n_voters, bool* is_voter);
// Calls `visit` with `context` for each member of an encoded configuration. Returns 0, or libraft's error code if it is
// malformed.
int cairn_raft_read_configuration(const void* data, size_t size, void (*visit)(void* context, CairnRaftMember member),
                                  void* context);

#ifdef __cplusplus
}
#endif
