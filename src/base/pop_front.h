#pragma once
#include <optional>
#include <utility>

namespace ginnel {

// Removes and returns the first element of a deque or list, if there is one.
template <class Queue>
std::optional<typename Queue::value_type> pop_front(Queue& queue) {
  if (queue.empty()) return std::nullopt;
  std::optional<typename Queue::value_type> out(std::move(queue.front()));
  queue.pop_front();
  return out;
}

}  // namespace ginnel
