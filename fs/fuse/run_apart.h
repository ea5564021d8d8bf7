// Some calls on a FUSE filesystem wait for its server, and cannot be killed: close, sync and the last unmount. If this
// process is that server, a thread in such a call would keep /dev/fuse open after a SIGKILL, and so wait forever.
#pragma once

#include <functional>
#include <initializer_list>

namespace cairn {

// Runs `work` on a thread that has only the descriptors in `files`, and waits for it. The thread takes these from the
// caller, and closes them at its end. Paths to its descriptors begin with /proc/thread-self/fd. Before Linux 5.9, it
// has all descriptors.
void run_apart(std::initializer_list<int> files, const std::function<void()>& work);

}  // namespace cairn
