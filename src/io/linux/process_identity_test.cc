#include "io/linux/process_identity.h"

#include <gtest/gtest.h>
#include <sys/wait.h>
#include <unistd.h>

namespace ginnel::io {
namespace {

TEST(ProcessIdentity, DistinguishesRunningFromExited) {
  int pipe_ends[2];
  ASSERT_EQ(::pipe(pipe_ends), 0);
  const pid_t child = ::fork();
  if (child == 0) {
    const std::string identity = current_process_identity();
    const bool written = ::write(pipe_ends[1], identity.data(), identity.size()) > 0;
    ::_exit(written ? 0 : 1);
  }
  char bytes[64];
  const ssize_t size = ::read(pipe_ends[0], bytes, sizeof bytes);
  ASSERT_GT(size, 0);
  int status = -1;
  ASSERT_EQ(::waitpid(child, &status, 0), child);
  EXPECT_FALSE(is_process_running({bytes, static_cast<std::size_t>(size)}));
  EXPECT_TRUE(is_process_running(current_process_identity()));
  // A reused pid.
  EXPECT_FALSE(is_process_running(std::to_string(::getpid()) + ".1"));
  for (const char* invalid : {"", ".", "x.1", "../1.2", "0.0"})
    EXPECT_FALSE(is_process_running(invalid));
}

}  // namespace
}  // namespace ginnel::io
