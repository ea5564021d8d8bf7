// notify_ready: tells systemd (Type=notify) or a test that this program is ready.
#pragma once

#include <string_view>

namespace cairn {

// Sends READY=1 to $NOTIFY_SOCKET, as in sd_notify(3). Does nothing if the variable is not set. Thread-safe. Call it
// after installing signal handlers, because the receiver may send a signal immediately.
void notify_ready();
// Likewise, for any message, and with a file descriptor unless `file` is -1.
void notify_service_manager(std::string_view text, int file = -1);

}  // namespace cairn
