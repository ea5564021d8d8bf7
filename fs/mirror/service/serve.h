// What `cairn mirror serve` does: it answers each Request of `pull` with a round. The mirror is not trusted with more
// than reading the directory. Event-loop thread only.
#pragma once

#include "fs/mirror/site.h"
#include "fs/mirror/stream/pipe.h"

namespace cairn::mirror {

// Returns at the end of the input, or after an error, which it also sends.
Task<Result<void>> serve(Site& site, Pipe& pipe);
// Sends an error that has kept serve() from starting, but only to `pull`: a person may be trying the command over ssh.
Task<void> refuse_to_serve(World& world, Pipe& pipe, Error error);

}  // namespace cairn::mirror
