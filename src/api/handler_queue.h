// The tasks waiting for the handler thread. Tasks with the same key run in order, and keys take
// turns, so one backlog does not delay everything else. Producers bound their own tasks.
// Thread-safe.
#pragma once
#include <deque>
#include <functional>
#include <list>
#include <map>
#include <mutex>
#include <utility>

namespace ginnel::api {

class HandlerQueue {
 public:
  using Key = const void*;
  using Task = std::function<void()>;
  // Runs before all other keys.
  static constexpr Key kUrgent = nullptr;
  enum class State : std::uint8_t { kIdle, kBusy, kClosed };

  // Moves from `task` unless the queue is closed. Returns the previous state.
  State push(Key key, Task& task) {
    const std::lock_guard lock(mutex_);
    if (state_ == State::kClosed) return state_;
    auto& tasks = tasks_[key];
    if (tasks.empty()) schedule(key);
    tasks.push_back(std::move(task));
    return std::exchange(state_, State::kBusy);
  }
  // If there is no task, returns an empty one and changes the state to `when_empty`.
  Task pop(State when_empty) {
    const std::lock_guard lock(mutex_);
    if (turns_.empty()) {
      if (state_ != State::kClosed) state_ = when_empty;
      return {};
    }
    const auto it = tasks_.find(turns_.front());
    turns_.pop_front();
    Task task = std::move(it->second.front());
    it->second.pop_front();
    if (it->second.empty()) {
      tasks_.erase(it);
    } else {
      schedule(it->first);
    }
    return task;
  }
  bool is_idle() const {
    const std::lock_guard lock(mutex_);
    return state_ != State::kBusy;
  }

 private:
  void schedule(Key key) { turns_.insert(key == kUrgent ? turns_.begin() : turns_.end(), key); }

  mutable std::mutex mutex_;
  std::map<Key, std::list<Task>> tasks_;
  std::deque<Key> turns_;
  State state_ = State::kIdle;
};

}  // namespace ginnel::api
