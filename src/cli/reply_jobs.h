// Runs the command of `ginnel reply` for each request, on a thread of its own. Thread-safe.
#pragma once
#include <ginnel/message.h>

#include <condition_variable>
#include <list>
#include <mutex>

#include "base/instant.h"
#include "cli/filter.h"

namespace ginnel::cli {

class ReplyJobs {
 public:
  ReplyJobs(std::vector<std::string> command, std::size_t jobs_max, std::ostream& errors)
      : command_(std::move(command)), jobs_max_(jobs_max), errors_(errors) {}
  // Terminates the running commands and waits for them.
  ~ReplyJobs();

  // Starts a job, then blocks until another one could start. Waiting requests therefore stay in the
  // library, which orders them and sheds those that would miss their deadline.
  void handle(const Request& request);
  // Unblocks handle(). Further requests go back to their senders, for another responder.
  void stop_accepting();
  bool is_drained();

 private:
  void run(Filter& filter, const Request& request);
  void report(const Error& error);

  const std::vector<std::string> command_;
  const std::size_t jobs_max_;
  std::atomic<bool> is_terminating_ = false;
  std::mutex errors_mutex_;
  std::ostream& errors_;
  std::mutex mutex_;  // guards the members below
  std::condition_variable changed_;
  std::list<Filter> running_;
  bool is_accepting_ = true;
};

}  // namespace ginnel::cli
