// Exercises the client and server over a real Unix socket.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <linux/sockios.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include <condition_variable>
#include <cstdlib>
#include <fstream>
#include <functional>
#include <future>
#include <mutex>
#include <thread>

#include "local_api/http/client.h"
#include "local_api/http/error_document.h"
#include "local_api/server/server.h"

namespace ginnel::local_api {
namespace {

using namespace std::chrono_literals;

class ApiServerTest : public testing::Test {
 protected:
  ApiServerTest() {
    std::string name = "/tmp/ginnel-control-" + std::to_string(getpid()) + "-XXXXXX";
    dir_ = mkdtemp(name.data());
    path_ = dir_ / "ginnel.sock";
  }
  ~ApiServerTest() override {
    server_.reset();
    std::filesystem::remove_all(dir_);
  }
  void serve(Handler handler, const ServerOptions& options = {}) {
    server_ = Server::listen(path_, std::move(handler), options).value();
  }
  Client client() {
    Client out = Client::connect(path_).value();
    out.set_timeout(10s);
    return out;
  }
  int connect_raw() {
    const int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    path_.string().copy(address.sun_path, sizeof address.sun_path - 1);
    EXPECT_EQ(connect(fd, reinterpret_cast<sockaddr*>(&address), sizeof address), 0);
    return fd;
  }
  static std::string read_all(int fd) {
    std::string out;
    char bytes[4096];
    for (ssize_t n; (n = read(fd, bytes, sizeof bytes)) > 0;)
      out.append(bytes, static_cast<std::size_t>(n));
    return out;
  }

  std::filesystem::path dir_, path_;
  std::unique_ptr<Server> server_;
};

TEST_F(ApiServerTest, RespondsToRequest) {
  serve([](const Request& r, const Responder& responder) {
    responder.ok(r.method + " " + r.target + " " + r.body + " " + std::to_string(r.uid));
  });
  Client c = client();
  const std::string uid = std::to_string(getuid());
  EXPECT_EQ(c.call({"GET", "/v1/status"}).value(), "GET /v1/status  " + uid);
  EXPECT_EQ(c.call({"POST", "/v1/ping", "{}"}).value(), "POST /v1/ping {} " + uid);
}

TEST_F(ApiServerTest, ReusesConnection) {
  serve([](const Request& r, const Responder& responder) { responder.ok(r.body); });
  Client c = client();
  for (int i = 0; i < 2000; ++i)
    ASSERT_EQ(c.call({"POST", "/", std::to_string(i)}).value(), std::to_string(i));
}

TEST_F(ApiServerTest, SocketModeIs0660) {
  serve([](const Request&, const Responder& r) { r.ok(""); });
  struct stat info{};
  ASSERT_EQ(stat(path_.c_str(), &info), 0);
  EXPECT_EQ(info.st_mode & 0777, 0660u);
}

TEST_F(ApiServerTest, ErrorRoundTrips) {
  serve([](const Request&, const Responder& r) {
    r.respond(404, error_document({Errc::kUnknownPeer, "no peer \"x\"", "ginnel peers"}));
  });
  const auto response = client().call({"GET", "/v1/why/x"});
  ASSERT_FALSE(response);
  EXPECT_EQ(response.error().code, Errc::kUnknownPeer);
  EXPECT_EQ(response.error().text, "no peer \"x\"");
  EXPECT_EQ(response.error().hint, "ginnel peers");
}

TEST_F(ApiServerTest, MissingSocketReportsNotRunning) {
  EXPECT_EQ(Client::connect(path_).error().code, Errc::kNotRunning);
}

// The daemon must restart after SIGKILL without manual cleanup.
TEST_F(ApiServerTest, ReplacesStaleSocket) {
  const int fd = socket(AF_UNIX, SOCK_STREAM, 0);
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  path_.string().copy(address.sun_path, sizeof address.sun_path - 1);
  ASSERT_EQ(bind(fd, reinterpret_cast<sockaddr*>(&address), sizeof address), 0);
  close(fd);
  ASSERT_TRUE(std::filesystem::exists(path_));
  EXPECT_EQ(Client::connect(path_).error().code, Errc::kNotRunning);
  serve([](const Request&, const Responder& r) { r.ok("new"); });
  EXPECT_EQ(client().call({"GET", "/"}).value(), "new");
}

TEST_F(ApiServerTest, RejectsSecondDaemon) {
  serve([](const Request&, const Responder& r) { r.ok("first"); });
  const auto second = Server::listen(path_, [](const Request&, const Responder&) {});
  EXPECT_EQ(second.error().code, Errc::kAlreadyRunning);
  EXPECT_EQ(client().call({"GET", "/"}).value(), "first");
}

TEST_F(ApiServerTest, RemovesSocketOnShutdown) {
  serve([](const Request&, const Responder& r) { r.ok(""); });
  server_.reset();
  EXPECT_FALSE(std::filesystem::exists(path_));
}

TEST_F(ApiServerTest, StreamsLinesInOrder) {
  serve([](const Request&, const Responder& r) {
    for (int i = 0; i < 1000; ++i) ASSERT_TRUE(r.write_line(std::to_string(i)));
    r.finish();
  });
  int next = 0;
  Client c = client();
  ASSERT_TRUE(c.stream({"POST", "/v1/events"},
                       [&](std::string_view line) { return line == std::to_string(next++); }));
  EXPECT_EQ(next, 1000);
}

TEST_F(ApiServerTest, RespondsFromAnotherThread) {
  std::thread late;
  serve([&](const Request&, Responder r) {
    late = std::thread([r = std::move(r)] { r.ok("late"); });
  });
  EXPECT_EQ(client().call({"GET", "/"}).value(), "late");
  server_.reset();  // the response can arrive before the handler has assigned `late`
  late.join();
}

TEST_F(ApiServerTest, DroppedResponderYieldsInternalError) {
  serve([](const Request&, const Responder&) {});
  EXPECT_EQ(client().call({"GET", "/"}).error().code, Errc::kInternal);
}

TEST_F(ApiServerTest, DisconnectCancelsCall) {
  std::promise<void> disconnected;
  std::vector<Responder> retained;
  serve([&](const Request&, const Responder& r) {
    retained.push_back(r);
    r.on_cancelled([&] { disconnected.set_value(); });
    r.write_line("first");
  });
  {
    Client c = client();
    ASSERT_TRUE(c.stream({"POST", "/v1/events"}, [](std::string_view) { return false; }));
  }
  ASSERT_EQ(disconnected.get_future().wait_for(10s), std::future_status::ready);
  EXPECT_TRUE(retained.at(0).cancelled());
  EXPECT_FALSE(retained.at(0).write_line("second"));
  retained.clear();
}

TEST_F(ApiServerTest, RejectsOversizedRequest) {
  serve([](const Request&, const Responder& r) { r.ok(""); });
  const auto response = client().call({"POST", "/", std::string(kRequestBodyMax + 1, 'x')});
  EXPECT_EQ(response.error().code, Errc::kUsage);
  Client largest = client();
  EXPECT_TRUE(largest.call({"POST", "/", std::string(kRequestBodyMax, 'x')}));
}

TEST_F(ApiServerTest, RejectsMalformedHttp) {
  serve([](const Request&, const Responder& r) { r.ok(""); });
  const int fd = connect_raw();
  ASSERT_GT(write(fd, "\x16\x03\x01 hello\r\n\r\n", 14), 0);
  EXPECT_THAT(read_all(fd), testing::HasSubstr("400 Bad Request"));
  close(fd);
}

TEST_F(ApiServerTest, IncompleteRequestTimesOut) {
  serve([](const Request&, const Responder& r) { r.ok(""); }, {.io_timeout = 100ms});
  const int fd = connect_raw();
  (void)::send(fd, "GET / HT", 8, MSG_NOSIGNAL);  // fails if the timeout has already expired
  EXPECT_EQ(read_all(fd), "");
  close(fd);
}

TEST_F(ApiServerTest, IdleConnectionTimesOut) {
  serve([](const Request&, const Responder& r) { r.ok("x"); }, {.idle_timeout = 100ms});
  const int fd = connect_raw();
  ASSERT_GT(write(fd, "GET / HTTP/1.1\r\nHost: g\r\n\r\n", 27), 0);
  EXPECT_THAT(read_all(fd), testing::EndsWith("x"));
  close(fd);
}

// io_timeout does not apply to a stalled stream reader.
TEST_F(ApiServerTest, SlowReaderGetsMissedLineCount) {
  std::promise<std::size_t> written;
  std::vector<Responder> retained;
  serve(
      [&](const Request&, const Responder& r) {
        retained.push_back(r);
        std::size_t lines = 0;
        while (r.write_line(std::string(10'000, 'x'))) ++lines;
        for (int i = 0; i < 6; ++i) EXPECT_FALSE(r.write_line("missed too"));
        written.set_value(lines);
      },
      {.io_timeout = 1500ms, .stream_bytes_max = 1'000'000});
  Client c = client();
  std::size_t read = 0;
  std::optional<std::size_t> missed;
  std::size_t expected = 0;
  c.on_missed([&](std::size_t lines) {
    missed = lines;
    EXPECT_TRUE(retained.at(0).write_line("after"));
  });
  ASSERT_TRUE(c.stream(
      {"POST", "/v1/events"},
      [&](std::string_view line) {
        if (line == "after") return false;
        ++read;
        return true;
      },
      [&] {
        expected = written.get_future().get();
        std::this_thread::sleep_for(1700ms);  // longer than io_timeout, which must not apply here
      }));
  EXPECT_EQ(read, expected);
  EXPECT_EQ(missed, 7u);
  server_.reset();
}

TEST_F(ApiServerTest, RetriedLineFollowsMissedLineCount) {
  std::promise<Responder> open;
  serve(
      [&](const Request&, const Responder& r) {
        while (r.write_line(std::string(10'000, 'x'))) {
        }
        EXPECT_FALSE(r.try_write_line(std::string(900'000, 'y'))) << "the buffer should be full";
        open.set_value(r);
      },
      {.stream_bytes_max = 1'000'000});
  Client c = client();
  std::size_t missed = 0;
  std::vector<std::string> after;
  c.on_missed([&](std::size_t lines) { missed += lines; });
  std::optional<Responder> responder;
  ASSERT_TRUE(c.stream({"POST", "/v1/events"}, [&](std::string_view line) {
    if (!responder) responder = open.get_future().get();
    if (line[0] == 'x' && after.empty() && responder->try_write_line("message"))
      after.emplace_back();
    if (line[0] == 'x') return true;
    after.emplace_back(line);
    return false;
  }));
  EXPECT_EQ(after.back(), "message");
  EXPECT_EQ(missed, 1u);
  server_.reset();
}

TEST_F(ApiServerTest, SendsNotesOnlyToClientsThatOptIn) {
  serve([](const Request&, const Responder& r) {
    r.note("waiting");
    r.note("two\r\nlines");
    r.ok("answer");
  });
  std::string notes;
  Client c = client();
  c.on_note([&](std::string_view note) { notes += std::string(note) + "|"; });
  EXPECT_EQ(c.call({"GET", "/"}).value(), "answer");
  EXPECT_EQ(c.call({"GET", "/"}).value(), "answer");
  EXPECT_EQ(notes, "waiting|two\\r\\nlines|waiting|two\\r\\nlines|");
  const int fd = connect_raw();
  ASSERT_GT(write(fd, "GET / HTTP/1.0\r\n\r\n", 18), 0);
  EXPECT_THAT(read_all(fd), testing::StartsWith("HTTP/1.1 200 OK")) << "notes are opt-in";
  close(fd);
}

TEST_F(ApiServerTest, ServesConcurrentClients) {
  serve([](const Request& r, const Responder& responder) { responder.ok(r.body); });
  std::vector<std::thread> threads;
  std::atomic<int> correct = 0;
  for (int t = 0; t < 16; ++t) {
    threads.emplace_back([&, t] {
      Client c = client();
      for (int i = 0; i < 50; ++i)
        correct += c.call({"POST", "/", std::to_string(t)}).value() == std::to_string(t);
    });
  }
  for (auto& thread : threads) thread.join();
  EXPECT_EQ(correct, 16 * 50);
}

TEST_F(ApiServerTest, EvictsLongestIdleConnection) {
  serve([](const Request& r, const Responder& responder) { responder.ok(r.body); });
  std::vector<int> held;
  for (std::size_t i = 0; i < kConnectionsMax; ++i) held.push_back(connect_raw());
  EXPECT_TRUE(client().call({"GET", "/"}));
  EXPECT_EQ(read_all(held.front()), "");
  EXPECT_EQ(server_->drops(), 1U);
  ASSERT_GT(write(held.back(), "GET / HTTP/1.0\r\n\r\n", 18), 0);
  EXPECT_THAT(read_all(held.back()), testing::HasSubstr("200 OK"));
  for (const int fd : held) close(fd);
}

// An idle connection that belongs to another process.
class ForkedClient {
 public:
  explicit ForkedClient(const std::function<int()>& connect) {
    EXPECT_EQ(socketpair(AF_UNIX, SOCK_STREAM, 0, control_), 0);
    char byte = 0;
    child_ = fork();
    if (child_ == 0) {
      const int fd = connect();
      bool ok = write(control_[1], "c", 1) == 1 && read(control_[1], &byte, 1) == 1;
      ok = ok && write(fd, "GET / HTTP/1.0\r\n\r\n", 18) == 18 && read(fd, &byte, 1) == 1;
      _exit(ok ? 0 : 1);
    }
    close(control_[1]);
    EXPECT_EQ(read(control_[0], &byte, 1), 1);
  }
  ForkedClient(const ForkedClient&) = delete;
  ~ForkedClient() { close(control_[0]); }

  // Sends a request and returns whether it got a response. Call exactly once.
  bool call() {
    int status = -1;
    return write(control_[0], "a", 1) == 1 && waitpid(child_, &status, 0) == child_ && status == 0;
  }

 private:
  int control_[2] = {-1, -1};
  pid_t child_ = -1;
};

TEST_F(ApiServerTest, EvictsFromProcessWithMostConnections) {
  serve([](const Request& r, const Responder& responder) { responder.ok(r.body); });
  ForkedClient other([this] { return connect_raw(); });
  std::vector<int> held;
  for (std::size_t i = 0; i <= kConnectionsMax; ++i) held.push_back(connect_raw());
  EXPECT_EQ(read_all(held.front()), "");  // waits for the eviction
  EXPECT_TRUE(other.call());
  for (const int fd : held) close(fd);
}

TEST_F(ApiServerTest, BurstOfCallsDoesNotEvictAnotherProcess) {
  constexpr std::size_t kBurst = kConnectionsMax - 1;
  std::promise<void> all_pending;
  serve([&, retained = std::make_shared<std::vector<Responder>>()](const Request& r,
                                                                   const Responder& to) {
    if (r.target == "/") return to.ok("");
    retained->push_back(to);
    if (retained->size() == kBurst) all_pending.set_value();
  });
  ForkedClient other([this] { return connect_raw(); });
  std::vector<int> held;
  while (held.size() < kBurst) {
    held.push_back(connect_raw());
    EXPECT_GT(write(held.back(), "GET /s HTTP/1.0\r\n\r\n", 19), 0);
  }
  EXPECT_EQ(all_pending.get_future().wait_for(1min), std::future_status::ready);
  EXPECT_TRUE(client().call({"GET", "/"}));  // needs an eviction
  EXPECT_TRUE(other.call());
  for (const int fd : held) close(fd);
  server_.reset();
}

TEST_F(ApiServerTest, EvictsNewestStreamIfAllAreStreams) {
  serve([retained = std::make_shared<std::vector<Responder>>()](const Request& r,
                                                                const Responder& to) {
    if (r.target == "/") return to.ok("");
    to.begin();
    retained->push_back(to);
  });
  std::vector<int> held;
  for (std::size_t i = 0; i < kConnectionsMax; ++i) {
    held.push_back(connect_raw());
    ASSERT_GT(write(held.back(), "GET /s HTTP/1.0\r\n\r\n", 19), 0);
    char first = 0;
    ASSERT_EQ(read(held.back(), &first, 1), 1);
  }
  EXPECT_TRUE(client().call({"GET", "/"}));
  EXPECT_THAT(read_all(held.back()), testing::HasSubstr("200 OK"));
  for (const int fd : held) close(fd);
  server_.reset();
}

TEST_F(ApiServerTest, IdleConnectionFloodDoesNotEvictStream) {
  std::promise<Responder> started;
  serve([&](const Request&, const Responder& to) {
    to.begin();
    started.set_value(to);
  });
  const int stream = connect_raw();
  ASSERT_GT(write(stream, "GET /s HTTP/1.0\r\n\r\n", 19), 0);
  const Responder responder = started.get_future().get();
  std::vector<int> held;
  for (std::size_t i = 0; i < 2 * kConnectionsMax; ++i) held.push_back(connect_raw());
  EXPECT_EQ(read_all(held.front()), "");  // waits for the eviction
  EXPECT_TRUE(responder.write_line("still here"));
  responder.finish();
  EXPECT_THAT(read_all(stream), testing::HasSubstr("still here"));
  for (const int fd : held) close(fd);
  server_.reset();
}

// Waits until the server has read everything that was written to it.
void wait_until_read(int fd) {
  for (int left = 1; left > 0; std::this_thread::yield()) {
    if (ioctl(fd, SIOCOUTQ, &left) != 0) return;
  }
}

TEST_F(ApiServerTest, PipelinedRequestClosesAfterFirstResponse) {
  std::promise<Responder> received;
  serve([&](const Request&, const Responder& r) { received.set_value(r); });
  const int fd = connect_raw();
  ASSERT_GT(write(fd, "GET / HTTP/1.1\r\nHost: g\r\n\r\n", 27), 0);
  const Responder responder = received.get_future().get();
  ASSERT_GT(write(fd, "GET / HT", 8), 0);
  wait_until_read(fd);
  responder.ok("answer");
  EXPECT_THAT(read_all(fd),
              testing::AllOf(testing::HasSubstr("Connection: close"), testing::EndsWith("answer")));
  close(fd);
}

TEST_F(ApiServerTest, DisconnectAfterPipeliningCancelsCall) {
  std::promise<void> received, disconnected;
  std::vector<Responder> retained;
  serve([&](const Request&, const Responder& r) {
    retained.push_back(r);
    r.on_cancelled([&] { disconnected.set_value(); });
    received.set_value();
  });
  const int fd = connect_raw();
  ASSERT_GT(write(fd, "GET / HTTP/1.1\r\nHost: g\r\n\r\n", 27), 0);
  received.get_future().wait();
  ASSERT_GT(write(fd, "GET / HT", 8), 0);
  close(fd);
  EXPECT_EQ(disconnected.get_future().wait_for(10s), std::future_status::ready);
  server_.reset();
}

TEST_F(ApiServerTest, InputDuringStreamClosesConnection) {
  std::promise<void> disconnected;
  std::vector<Responder> retained;
  serve([&](const Request&, const Responder& r) {
    retained.push_back(r);
    r.on_cancelled([&] { disconnected.set_value(); });
    r.write_line("one");
  });
  const int fd = connect_raw();
  ASSERT_GT(write(fd, "GET / HTTP/1.1\r\nHost: g\r\n\r\n", 27), 0);
  char first = 0;
  ASSERT_EQ(read(fd, &first, 1), 1);
  ASSERT_EQ(write(fd, "\n\n", 2), 2);
  EXPECT_EQ(disconnected.get_future().wait_for(10s), std::future_status::ready);
  close(fd);
  server_.reset();
}

TEST_F(ApiServerTest, BoundsTotalStreamBuffering) {
  constexpr std::size_t kPerStream = 1'000'000;
  constexpr int kClients = 20;
  std::atomic<std::size_t> written = 0;
  std::atomic<int> dropped = 0;
  std::vector<Responder> retained;
  serve(
      [&](const Request&, const Responder& r) {
        retained.push_back(r);
        while (r.write_line(std::string(10'000, 'x'))) written += 10'000;
        ++dropped;
      },
      {.stream_bytes_max = kPerStream});
  std::vector<int> held;
  for (int i = 0; i < kClients; ++i) {
    held.push_back(connect_raw());
    ASSERT_GT(write(held.back(), "GET / HTTP/1.1\r\nHost: g\r\n\r\n", 27), 0);
  }
  while (dropped < kClients) std::this_thread::sleep_for(1ms);
  std::size_t in_kernel = 0;  // bytes in socket buffers
  for (const int fd : held) {
    int size = 0;
    ASSERT_EQ(ioctl(fd, FIONREAD, &size), 0);
    in_kernel += static_cast<std::size_t>(size);
  }
  EXPECT_LE(written, kTotalStreamBufferFactor * kPerStream + in_kernel);
  for (const int fd : held) close(fd);
  server_.reset();
}

// Without throttling, a slow sender could pin a large buffer on every connection.
TEST_F(ApiServerTest, ThrottlesOnlyLargeRequests) {
  serve([](const Request& r, const Responder& to) { to.ok(std::to_string(r.body.size())); });
  std::vector<int> held;
  for (std::size_t i = 0; i < kLargeRequestsMax; ++i) {
    held.push_back(connect_raw());
    ASSERT_GT(write(held.back(), "POST / HTTP/1.1\r\nContent-Length: 9000000\r\n\r\nx", 46), 0);
  }
  ASSERT_TRUE(client().call({"POST", "/", std::string(kSmallBodyMax, 'x')}));
  const HttpRequest large{"POST", "/", std::string(kSmallBodyMax + 1, 'x')};
  {
    Client late = client();
    late.set_timeout(200ms);
    EXPECT_EQ(late.call(large).error().code, Errc::kTimeout);
  }
  for (const int fd : held) close(fd);
  EXPECT_EQ(client().call(large).value(), std::to_string(kSmallBodyMax + 1));
}

TEST_F(ApiServerTest, RequiresContentLength) {
  serve([](const Request&, const Responder& r) { r.ok(""); });
  const int fd = connect_raw();
  ASSERT_GT(write(fd, "POST / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n", 47), 0);
  EXPECT_THAT(read_all(fd), testing::HasSubstr("411 Length Required"));
  close(fd);
}

TEST_F(ApiServerTest, RejectsBodyWithTooManyValues) {
  serve([](const Request&, const Responder& r) { r.ok(""); });
  const auto response = client().call({"POST", "/", std::string(kBodyValuesMax + 1, '[')});
  EXPECT_EQ(response.error().code, Errc::kUsage);
  EXPECT_THAT(response.error().text, testing::HasSubstr("values"));
}

TEST_F(ApiServerTest, ResponseAfterShutdownIsIgnored) {
  std::vector<Responder> retained;
  std::promise<void> arrived;
  serve([&](const Request&, const Responder& r) {
    retained.push_back(r);
    arrived.set_value();
  });
  Client c = client();
  std::thread caller([&] { EXPECT_EQ(c.call({"GET", "/"}).error().code, Errc::kNotRunning); });
  arrived.get_future().wait();
  server_.reset();
  caller.join();
  retained.at(0).ok("too late");
  retained.clear();
}

TEST_F(ApiServerTest, CallCanBeInterrupted) {
  std::vector<Responder> retained;
  serve([&](const Request&, const Responder& r) { retained.push_back(r); });
  int pipe_fds[2];
  ASSERT_EQ(pipe(pipe_fds), 0);
  Client c = client();
  c.set_interrupt_fd(pipe_fds[0]);
  ASSERT_EQ(write(pipe_fds[1], "x", 1), 1);
  EXPECT_EQ(c.call({"POST", "/v1/wait"}).error().code, Errc::kCancelled);
  close(pipe_fds[0]);
  close(pipe_fds[1]);
  server_.reset();
}

TEST_F(ApiServerTest, OverlongSocketPathIsFileError) {
  const auto path = dir_ / std::string(200, 'x') / "ginnel.sock";
  EXPECT_EQ(Server::listen(path, [](const Request&, const Responder&) {}).error().code,
            Errc::kFile);
}

}  // namespace
}  // namespace ginnel::local_api
