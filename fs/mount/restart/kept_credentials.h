// A mount's credentials in a file in memory, which the watchdog passes from process to process. The real files may be
// unusable when a process dies, as during a renewal. Stateless functions that do not block.
#pragma once

#include <optional>

#include "common/tls/credentials.h"

namespace cairn {

// Returns the descriptor, or -1. The other functions accept -1, and do nothing then.
int create_kept_credentials();
void keep_credentials(int file, const TlsPems& pems);
// No value if the file is empty, or its writer died while writing it.
std::optional<TlsPems> kept_credentials(int file);

}  // namespace cairn
