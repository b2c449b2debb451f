// Finds, signals and reaps all descendants of this process. A child subreaper (see prctl(2)) adopts
// its orphaned descendants, so neither setsid() nor a double fork takes a process out of its tree.
// This needs no privileges. It affects the whole process, and is not thread-safe.
#pragma once
#include <functional>

#include "io/linux/child_process.h"

namespace ginnel::io {

class Subreaper {
 public:
  /// Makes this process a subreaper for the rest of its life. Errors: kInternal (no /proc).
  static Result<Subreaper, Error> become();

  /// Signals the current descendants, except those that this user may not signal. Processes that
  /// are being created may be missed, so repeat SIGKILL until reap() returns false.
  void signal_descendants(int number) const;
  /// Reaps the children that have exited, without blocking. Returns true if any descendant remains.
  bool reap(const std::function<void(pid_t, ExitStatus)>& on_exit) const;

 private:
  explicit Subreaper(pid_t self) : self_(self) {}
  bool is_descendant(pid_t pid) const;
  void signal_if_descendant(pid_t pid, int number) const;

  pid_t self_;  // in the PID namespace of /proc, which may not be ours
};

}  // namespace ginnel::io
