#include "io/fork_guard.h"

#include <pthread.h>

#include <vector>

namespace ginnel::io {

// Global because pthread_atfork() handlers take no argument.
struct ForkGuard::Registry {
  std::mutex mutex;
  std::vector<ForkGuard*> guards;

  Registry() {
    pthread_atfork([] { registry().mutex.lock(); }, [] { registry().mutex.unlock(); },
                   [] {
                     for (ForkGuard* guard : registry().guards) {
                       guard->forked_.store(true);
                       if (guard->child_handler_) guard->child_handler_();
                     }
                     registry().guards.clear();
                     registry().mutex.unlock();
                   });
  }
};

// Never destroyed: guards may live as long as the process.
ForkGuard::Registry& ForkGuard::registry() {
  static auto& instance = *new Registry;
  return instance;
}

ForkGuard::ForkGuard(std::function<void()> child_handler)
    : child_handler_(std::move(child_handler)) {
  const auto fork_lock = block_forks();
  registry().guards.push_back(this);
}

ForkGuard::~ForkGuard() {
  const auto fork_lock = block_forks();
  std::erase(registry().guards, this);
}

std::unique_lock<std::mutex> ForkGuard::block_forks() { return std::unique_lock(registry().mutex); }

bool ForkGuard::is_forked() const { return forked_.load(std::memory_order_relaxed); }

}  // namespace ginnel::io
