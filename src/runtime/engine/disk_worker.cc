#include "runtime/engine/disk_worker.h"

#include "io/blocking.h"
#include "io/signals_blocked.h"

namespace ginnel::runtime {

DiskWorker::DiskWorker(io::EventLoop& loop, Mode mode) : loop_(loop) {
  if (mode == Mode::kThread) thread_ = io::thread_without_signals([this] { work(); });
}

DiskWorker::~DiskWorker() {
  if (!thread_.joinable()) return;
  {
    const std::lock_guard lock(mutex_);
    is_closing_ = true;
  }
  changed_.notify_all();
  thread_.join();
}

void DiskWorker::run(Job job, Done done) {
  if (!thread_.joinable()) return execute({std::move(job), std::move(done)});
  const std::lock_guard lock(mutex_);
  queue_.push_back({std::move(job), std::move(done)});
  changed_.notify_all();
}

void DiskWorker::wait() {
  io::assert_may_block("waiting for the disk worker");
  std::unique_lock lock(mutex_);
  changed_.wait(lock, [this] { return queue_.empty(); });
}

void DiskWorker::execute(Entry entry) {
  loop_.post_unbounded([done = std::move(entry.done), result = entry.job()] { done(result); });
}

void DiskWorker::work() {
  std::unique_lock lock(mutex_);
  for (;;) {
    changed_.wait(lock, [this] { return is_closing_ || !queue_.empty(); });
    if (queue_.empty()) return;
    Entry entry = std::move(queue_.front());
    lock.unlock();
    execute(std::move(entry));
    lock.lock();
    queue_.pop_front();
    changed_.notify_all();
  }
}

}  // namespace ginnel::runtime
