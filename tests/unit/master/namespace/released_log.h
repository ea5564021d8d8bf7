// A log with only such commands as the last version before trash, snapshots and quotas knew.
#pragma once

#include "common/base/random.h"
#include "tests/unit/master/namespace/machine_fixture.h"

namespace cairn {

// The hash of the state to which that version applies the log. Any change of apply_released_log() needs a new one from
// that version.
inline constexpr uint64_t kReleasedStateHash = 0x46904BA3ECBD83E2;

// The leader must have a cluster with the servers 1 to 3. Many of the operations fail.
inline void apply_released_log(Leader& leader) {
  const std::unique_ptr<Random> random = make_seeded_random(1);
  const SessionId session = leader.open_session();
  auto mutate = [&](MetaOp op) { return leader.ask<MutationReply>(leader.mutation(session, std::move(op))); };
  std::vector<InodeId> directories{kRootInode}, files{kRootInode};
  for (int step = 0; step < 3000; ++step) {
    if (step == 1500) (void)leader.tell(SetExport{.rule = open_to_all()});
    const InodeId from = directories[random->below(directories.size())];
    const InodeId to = directories[random->below(directories.size())];
    const InodeId file = files[random->below(files.size())];
    const InodeId other = files[random->below(files.size())];
    const std::string name = std::to_string(random->below(8)), new_name = std::to_string(random->below(8));
    const uint64_t choice = random->below(12), variant = random->below(4);
    const uint64_t index = variant == 0 ? 2000 : variant - 1;
    if (choice < 3) {
      const bool folder = choice == 0 && directories.size() < 20;
      const Result<MutationReply> made =
          mutate(CreateOp{.parent = from, .name = name, .type = folder ? FileType::kDirectory : FileType::kRegular});
      if (made) (folder ? directories : files).push_back(made->attributes.inode);
    } else if (choice < 5) {
      const ChunkId chunk = mutate(GrantChunksOp{.placements = {{ServerId{1}, ServerId{2}}}})->grants.at(0).chunk;
      (void)mutate(CommitOp{.inode = file,
                            .size_at_least = index * kChunkSizeBytes + 9000,
                            .chunks = {{index, chunk, 1, 12288, false, 9000, true}}});
    } else {
      const MetaOp ops[] = {LinkOp{file, to, name},
                            UnlinkOp{from, name, variant == 0 ? std::vector{session} : std::vector<SessionId>()},
                            RenameOp{from, name, to, new_name, false, variant == 0, {}, variant == 1, variant == 2},
                            RmdirOp{from, name},
                            SetAttributesOp{.inode = file, .size = variant * 3000},
                            SetXattrOp{file, "user." + name, new_name},
                            CloneRangeOp{other, 0, file, 0, 9000}};
      (void)mutate(ops[choice - 5]);
    }
    if (step % 100 == 50) leader.tick(10);
  }
}

}  // namespace cairn
