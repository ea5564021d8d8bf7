// Starts the threads of a program. They block all signals, so the loop's thread handles them.
#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <string>
#include <thread>

namespace cairn {

// The thread's name is "NAME-NUMBER", with `name` cut to fit into the kernel's 15 characters. No value: the system
// permits no more threads.
std::optional<std::thread> start_thread(const std::string& name, size_t number, std::function<void()> work);

}  // namespace cairn
