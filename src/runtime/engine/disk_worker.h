// Runs jobs that wait for the disk on a thread, one at a time and in order.
//
//   worker.run([path] { return io::write_file(path, {}); }, [](const auto& written) { ... });
//
// Event loop thread only.
#pragma once
#include <condition_variable>
#include <deque>
#include <thread>

#include "io/event_loop.h"

namespace ginnel::runtime {

class DiskWorker {
 public:
  using Job = std::function<Result<void, Error>()>;
  using Done = std::function<void(const Result<void, Error>&)>;

  enum class Mode {
    kThread,
    kInline,  // blocks the caller, for an application that has asked for no threads
  };

  // `loop` must outlive this object.
  DiskWorker(io::EventLoop& loop, Mode mode);
  // Waits for the remaining jobs.
  ~DiskWorker();
  DiskWorker(const DiskWorker&) = delete;
  DiskWorker& operator=(const DiskWorker&) = delete;

  // `done` is posted to the loop, so it is not called once that has stopped.
  void run(Job job, Done done);
  // Blocks until no job remains.
  void wait();

 private:
  struct Entry {
    Job job;
    Done done;
  };

  void execute(Entry entry);
  void work();

  io::EventLoop& loop_;
  std::mutex mutex_;
  std::condition_variable changed_;
  std::deque<Entry> queue_;  // guarded by mutex_; includes the running job
  bool is_closing_ = false;  // likewise
  std::thread thread_;
};

}  // namespace ginnel::runtime
