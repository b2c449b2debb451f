// Delivers signals through a signalfd, so that no code runs in a signal handler.
#pragma once
#include <ginnel/error.h>

#include <csignal>
#include <initializer_list>
#include <optional>

#include "io/fd.h"

namespace ginnel::io {

class Signals {
 public:
  // Blocks the signals in this thread and its future children. Call before starting any thread. The
  // destructor restores the mask.
  static Result<Signals, Error> block(std::initializer_list<int> numbers);
  Signals(Signals&& other) noexcept = default;
  ~Signals();

  // Returns the next pending signal, if any.
  std::optional<int> next();
  int fd() const { return fd_.get(); }

 private:
  Signals(Fd fd, const sigset_t& old_mask) : fd_(std::move(fd)), old_mask_(old_mask) {}
  Fd fd_;
  sigset_t old_mask_;
};

}  // namespace ginnel::io
