// Contains lwIP's assertions, which call abort().
//
//   if (!lwip::run([&] { tcp_tmr(); })) lwip::reset();
//
// lwIP's calls to abort(), and no others, return from run() with siglongjmp(). Its state is then
// inconsistent, so reset() discards it without reading it. Like lwIP, this is global and not
// thread-safe.
#pragma once
#include <cstddef>

namespace ginnel::gateway::lwip {

/// Frees all control blocks and buffers, and removes all interfaces. Call before any other use.
void reset();
/// Returns true from a failed assertion until reset().
bool has_failed();
/// The number of memory blocks that reset() would free.
std::size_t allocated_blocks();

bool run(void (*function)(const void*), const void* argument);
/// Calls `function` unless has_failed(), and returns !has_failed(). Every call into lwIP must be
/// inside such a function. A failure ends the outermost one, without running destructors.
template <class Function>
bool run(const Function& function) {
  return run([](const void* erased) { (*static_cast<const Function*>(erased))(); }, &function);
}

}  // namespace ginnel::gateway::lwip
