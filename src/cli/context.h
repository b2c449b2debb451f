// A command's streams and environment, injectable for tests.
#pragma once
#include <functional>
#include <istream>
#include <ostream>
#include <string>

namespace ginnel::cli {

struct Context {
  std::istream& in;
  std::ostream& out;      // results
  std::ostream& err;      // errors and progress notes
  bool terminal = false;  // stdout is a terminal
  bool color = false;     // terminal, unless NO_COLOR is set or TERM is "dumb"
  bool root = false;
  std::function<const char*(const char*)> get_environment;
  int interrupt_fd = -1;  // readable after Ctrl-C, or -1
  // Flushes and closes `out`. Returns the errno of the first failed write, or 0. Optional.
  std::function<int()> close_output = {};
  // The user's original umask. The process itself runs with 077.
  unsigned file_mask = 077;
  int output_fd = -1;       // behind `out`, or -1
  bool can_prompt = false;  // `err` is a terminal

  // Returns an empty string if the environment variable is not set.
  std::string variable(const char* name) const {
    const char* value = get_environment(name);
    return value == nullptr ? "" : value;
  }
};

}  // namespace ginnel::cli
