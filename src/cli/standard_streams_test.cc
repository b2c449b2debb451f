#include "cli/standard_streams.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <istream>
#include <ostream>
#include <thread>

namespace ginnel::cli {
namespace {

TEST(StandardStreams, ReportsWriteErrno) {
  OutputBuffer buffer(::open("/dev/full", O_WRONLY));
  std::ostream out(&buffer);
  out << "a token" << std::flush;
  EXPECT_FALSE(out);
  EXPECT_EQ(buffer.finish(), ENOSPC);
}

TEST(StandardStreams, HandlesNonBlockingPipe) {
  int pipe[2];
  ASSERT_EQ(::pipe2(pipe, O_NONBLOCK), 0);
  const std::string sent(1 << 20, 'x');
  std::string got;
  std::thread reader([&] {
    InputBuffer buffer(pipe[0]);
    got.assign(std::istreambuf_iterator<char>(&buffer), {});
  });
  OutputBuffer buffer(pipe[1]);
  std::ostream out(&buffer);
  out << sent;
  EXPECT_EQ(buffer.finish(), 0);
  reader.join();
  EXPECT_EQ(got, sent);
  ::close(pipe[0]);
}

TEST(StandardStreams, ReportsDroppedMessagesWithoutFurtherOutput) {
  int pipe[2];
  ASSERT_EQ(::pipe2(pipe, O_NONBLOCK), 0);
  LossyOutputBuffer buffer(pipe[1]);
  std::ostream log(&buffer);
  while (!buffer.has_unreported_drops()) log << std::string(1000, 'x') << std::flush;
  log.flush();
  std::string text(1 << 20, '\0');
  ASSERT_GT(::read(pipe[0], text.data(), text.size()), 0);
  log.flush();
  ASSERT_GT(::read(pipe[0], text.data(), text.size()), 0);
  EXPECT_TRUE(text.starts_with("ginnel: messages dropped: 1\n"));
  for (const int end : pipe) ::close(end);
}

TEST(StandardStreams, ReadErrorIsNotEof) {
  const int directory = ::open("/tmp", O_RDONLY | O_DIRECTORY);
  InputBuffer buffer(directory);
  std::istream in(&buffer);
  in.exceptions(std::ios::badbit);
  std::string line;
  EXPECT_THROW(std::getline(in, line), InputError);
  ::close(directory);
}

TEST(StandardStreams, ReservesClosedDescriptors) {
  const pid_t child = ::fork();
  if (child == 0) {
    for (const int fd : {0, 1, 2}) ::close(fd);
    open_missing_descriptors();
    const bool free = ::open("/dev/zero", O_RDWR) > 2;
    char byte = 0;
    const bool fail = ::read(0, &byte, 1) < 0 && ::write(1, "x", 1) < 0 && ::write(2, "x", 1) == 1;
    ::_exit(free && fail ? 0 : 1);
  }
  int status = 0;
  ASSERT_EQ(::waitpid(child, &status, 0), child);
  EXPECT_EQ(status, 0);
}

}  // namespace
}  // namespace ginnel::cli
