// The guarantees of streams and connection events from startup to shutdown, in virtual time.
#include <ginnel/sim.h>
#include <gtest/gtest.h>

#include <array>
#include <map>

namespace ginnel {
namespace {

using namespace std::chrono_literals;

// Node "a" writes and node "b" reads.
class SimulatedStreams : public ::testing::Test {
 protected:
  // More than the library buffers, and less than the reader's node acknowledges.
  static constexpr std::size_t kBacklogBytes = 2'000'000;

  void SetUp() override {
    set_links({.rtt = 20ms});
    acceptor_ = b_.on_stream("logs", [this](Stream stream) { reader_ = std::move(stream); });
    open();
  }
  void open() {
    writer_ = a_.open_stream("b", "logs", 10s).get().value();
    written_ = read_ = 0;
  }
  void set_links(const sim::LinkOptions& link) {
    for (const char* other : {"b", "hub"}) net_.link("a", other, link);
  }
  static std::byte pattern(std::size_t offset) { return static_cast<std::byte>(offset % 251); }
  void write(std::size_t size) {
    std::vector<std::byte> data(size);
    for (std::byte& byte : data) byte = pattern(written_++);
    std::span<const std::byte> rest = data;
    ASSERT_TRUE(net_.run_until([&] {
      rest = rest.subspan(writer_->write(rest).value_or(0));
      return rest.empty();
    }));
  }
  // Returns "EOF" or the name of the error.
  std::string read_to_end() {
    std::array<std::byte, 50'000> buffer;
    Result<std::size_t, Error> size = std::size_t{0};
    bool is_intact = true;
    net_.run_until([&] {
      size = reader_->read(buffer);
      for (const std::byte byte : std::span(buffer).first(size.value_or(0)))
        is_intact &= byte == pattern(read_++);
      return size ? *size == 0 : size.error().code != Errc::kWouldBlock;
    });
    EXPECT_TRUE(is_intact);
    return size ? "EOF" : std::string(code_name(size.error().code));
  }
  std::string flush(std::chrono::nanoseconds timeout = 60s) {
    const auto flushed = a_.flush(timeout).get();
    return flushed ? "ok" : std::string(code_name(flushed.error().code));
  }

  sim::Network net_;
  Node& a_ = net_["a"];
  Node& b_ = net_["b"];
  std::optional<Stream> writer_, reader_;
  std::size_t written_ = 0, read_ = 0;
  Subscription acceptor_;
};

TEST_F(SimulatedStreams, SlowReaderGetsEverythingAfterTheWriterHasLeft) {
  write(kBacklogBytes);
  writer_->finish().value();
  ASSERT_TRUE(net_.run_until([&] { return writer_->unacknowledged() == 0; }));
  EXPECT_EQ(a_.close().value().undelivered, 0u);
  net_.run_for(2min);
  EXPECT_TRUE(reader_->finish());
  EXPECT_EQ(read_to_end(), "EOF");
  EXPECT_EQ(read_, written_);
  EXPECT_EQ(b_.close().value().unhandled, 0u);
}

TEST_F(SimulatedStreams, CloseLingersForADroppedHandle) {
  set_links({.loss = .05, .rtt = 20ms, .bits_per_second = 1'000'000});
  write(500'000);
  writer_->finish().value();
  writer_.reset();
  EXPECT_EQ(flush(1s), "E_TIMEOUT");
  EXPECT_EQ(a_.close({.linger = 60s}).value().undelivered, 0u);
  EXPECT_EQ(read_to_end(), "EOF");
  EXPECT_EQ(read_, written_);
}

TEST_F(SimulatedStreams, UnfinishedStreamEndsWithAnErrorAfterItsData) {
  write(kBacklogBytes);
  EXPECT_EQ(flush(), "ok");
  writer_.reset();
  net_.run_for(1s);
  EXPECT_EQ(read_to_end(), "E_CANCELLED");
  EXPECT_EQ(read_, written_);
}

TEST_F(SimulatedStreams, ExpiredLingerIsReportedAtBothEnds) {
  set_links({.rtt = 20ms, .bits_per_second = 1'000'000});
  write(900'000);
  writer_->finish().value();
  EXPECT_EQ(a_.close({.linger = 1s}).value().undelivered, 1u);
  EXPECT_EQ(read_to_end(), "E_UNREACHABLE");
  EXPECT_LT(read_, written_);
}

TEST_F(SimulatedStreams, UnreadDataIsReportedAtBothEnds) {
  write(10);
  writer_->finish().value();
  writer_.reset();
  EXPECT_EQ(flush(), "ok");
  EXPECT_EQ(b_.close().value().unhandled, 1u);
  EXPECT_EQ(flush(), "E_CANCELLED");
  EXPECT_EQ(flush(), "ok");
}

TEST_F(SimulatedStreams, ReaderNeedNotWaitForTheEnd) {
  write(10);
  EXPECT_EQ(flush(), "ok");
  std::array<std::byte, 10> buffer;
  EXPECT_EQ(reader_->read(buffer).value(), 10u);
  reader_.reset();
  net_.run_for(1s);
  EXPECT_EQ(flush(), "ok");
  EXPECT_EQ(b_.close().value().unhandled, 0u);
}

TEST_F(SimulatedStreams, WritingToAClosedStreamFails) {
  reader_->finish().value();
  reader_.reset();
  write(10);
  EXPECT_EQ(flush(), "E_CANCELLED");
  EXPECT_EQ(writer_->write({}).error().code, Errc::kCancelled);
  EXPECT_FALSE(writer_->finish());
}

TEST_F(SimulatedStreams, IdleReaderFailsOnlyWhenItsWriterIsGone) {
  net_.run_for(5min);
  write(10);
  EXPECT_EQ(flush(), "ok");
  set_links({.loss = 1});
  net_.run_for(15min);
  EXPECT_EQ(read_to_end(), "E_UNREACHABLE");
  EXPECT_EQ(read_, written_);
}

TEST_F(SimulatedStreams, OneWayStreamsReleaseTheirSlots) {
  set_links({.rtt = 2ms});
  for (int i = 0; i < 1100; ++i, open()) {
    write(10);
    writer_->finish().value();
    writer_.reset();
    ASSERT_EQ(read_to_end(), "EOF");
  }
  EXPECT_EQ(flush(), "ok");
}

TEST_F(SimulatedStreams, FailureDestroysAHandlerThatHoldsItsStream) {
  const auto capture = std::make_shared<int>();
  reader_->on_readable([capture, stream = *reader_] {});
  reader_.reset();
  write(kBacklogBytes);
  EXPECT_EQ(flush(), "ok");
  EXPECT_EQ(capture.use_count(), 2);
  writer_->reset();
  EXPECT_TRUE(net_.run_until([&] { return capture.use_count() == 1; }));
}

// Downloads pause either all at once, or each after it has reached its full rate.
TEST_F(SimulatedStreams, PausedDownloadsBufferLittleAtBothEnds) {
  constexpr std::size_t kDownloads = 40, kBytesPerDownloadMax = 550'000;
  const std::vector<std::byte> data(64 << 10);
  std::vector<std::byte> buffer(1 << 20);
  for (const std::size_t bytes_before_pause : {0, 1'000'000}) {
    std::vector<std::pair<Stream, Stream>> downloads;
    std::size_t written = 0, read = 0;
    const auto fill = [&] {
      for (auto& [writer, reader] : downloads) {
        while (const auto size = writer.write(data)) written += *size;
      }
      return false;
    };
    while (downloads.size() < kDownloads) {
      open();
      downloads.emplace_back(*writer_, *reader_);
      const std::size_t target = read + bytes_before_pause;
      ASSERT_TRUE(net_.run_until([&] {
        if (read >= target) return true;
        read += reader_->read(buffer).value_or(0);
        return fill();
      }));
    }
    net_.run_until(fill, 10s);
    std::size_t at_sender = 0;
    for (auto& [writer, reader] : downloads) {
      at_sender += writer.unacknowledged();
      reader.reset();
    }
    EXPECT_LT(at_sender, kDownloads * kBytesPerDownloadMax);
    EXPECT_LT(written - read - at_sender, kDownloads * kBytesPerDownloadMax);
    net_.run_for(1s);
  }
}

// Returns the virtual time that `active` parallel streams need for 12 MB, after others have paused.
std::chrono::nanoseconds transfer_time(double loss, int paused, int active) {
  sim::Network net;
  Node& sender = net["a"];
  std::vector<Stream> writers, readers;
  const auto acceptor = net["b"].on_stream("x", [&](Stream stream) { readers.push_back(stream); });
  net.link("a", "b", {.loss = loss, .rtt = 150ms, .bits_per_second = 50'000'000});
  net.link("a", "hub", {.rtt = 300ms});
  const auto open = [&](int count) {
    while (count-- > 0) writers.push_back(sender.open_stream("b", "x", 20s).get().value());
  };
  std::vector<std::byte> buffer(64 << 10);
  std::size_t received = 0;
  const auto transfer = [&] {
    for (Stream& writer : writers) {
      while (writer.write(buffer)) {
      }
    }
    for (Stream& reader : std::span(readers).subspan(static_cast<std::size_t>(paused))) {
      while (const auto size = reader.read(buffer)) received += *size;
    }
    return received >= 12'000'000;
  };
  open(paused);
  net.run_for(1s);
  net.run_until(transfer, 15s);
  open(active);
  const auto start = net.now();
  net.run_until(transfer, 60s);
  return net.now() - start;
}

TEST(SimulatedLongPath, OtherStreamsDoNotSlowAnActiveOne) {
  for (const double loss : {0.0, 0.02}) {
    const auto alone = transfer_time(loss, 0, 1);
    for (const auto& [paused, active] : {std::pair{1, 1}, {4, 1}, {0, 8}, {4, 8}}) {
      EXPECT_LT(transfer_time(loss, paused, active).count(), alone.count() * 3 / 2)
          << "loss " << loss << ", " << paused << " paused, " << active << " active";
    }
  }
}

class SimulatedAnyStream : public ::testing::Test {
 protected:
  void listen(const std::string& name) {
    listeners_[name] = net_[name].on_stream("web", [this, name](Stream stream) {
      accepted_by_ = name;
      streams_.push_back(std::move(stream));
    });
  }
  // Returns the name of the listener, or that of the error.
  std::string finish(Future<Result<Stream, Error>> opening) {
    auto stream = opening.get();
    if (!stream) return std::string(code_name(stream.error().code));
    streams_.push_back(*std::move(stream));
    return accepted_by_;
  }
  std::string open() { return finish(net_["a"].open_stream(kAnyResponder, "web", 10s)); }

  sim::Network net_;
  std::map<std::string, Subscription> listeners_;
  std::vector<Stream> streams_;
  std::string accepted_by_;
};

TEST_F(SimulatedAnyStream, BalancesAmongTheOtherNodes) {
  for (const char* name : {"a", "b", "c"}) listen(name);
  net_.run_for(3s);
  std::map<std::string, int> counts;
  for (int i = 0; i < 10; ++i) ++counts[open()];
  EXPECT_EQ(counts, (std::map<std::string, int>{{"b", 5}, {"c", 5}}));
}

TEST_F(SimulatedAnyStream, MovesOnFromListenersThatRefuseOrAreSilent) {
  for (const char* name : {"a", "b", "c", "d"}) listen(name);
  net_.run_for(3s);
  for (const char* other : {"a", "hub"}) net_.link("b", other, {.loss = 1});
  listeners_.erase("c");
  for (int i = 0; i < 3; ++i) EXPECT_EQ(open(), "d");
}

TEST_F(SimulatedAnyStream, ServerThatClosesAtOnceGetsOnlyItsTurn) {
  for (const char* name : {"b", "c"}) listen(name);
  const auto failing = net_["d"].on_stream("web", [](Stream stream) { stream.reset(); });
  ASSERT_TRUE(net_["a"].wait_online(10s).get());
  net_.run_for(3s);
  std::map<Id, int> counts;
  for (int i = 0; i < 60; ++i) {
    streams_.push_back(net_["a"].open_stream(kAnyResponder, "web", 10s).get().value());
    ++counts[streams_.back().peer()];
    net_.run_for(50ms);
  }
  for (const char* name : {"b", "c", "d"}) EXPECT_EQ(counts[net_[name].id()], 20) << name;
}

TEST_F(SimulatedAnyStream, AlternatingChannelsEachReachAllListeners) {
  std::vector<Subscription> others;
  for (const char* name : {"b", "c"}) {
    listen(name);
    others.push_back(net_[name].on_stream("db", [this](Stream s) { streams_.push_back(s); }));
  }
  ASSERT_TRUE(net_["a"].wait_online(10s).get());
  net_.run_for(3s);
  std::map<std::string, int> counts;
  for (int i = 0; i < 10; ++i) {
    ++counts[open()];
    ASSERT_TRUE(net_["a"].open_stream(kAnyResponder, "db", 10s).get());
  }
  EXPECT_EQ(counts, (std::map<std::string, int>{{"b", 5}, {"c", 5}}));
}

TEST_F(SimulatedAnyStream, HandlersOfOneNodeTakeTurns) {
  listen("b");
  const auto second = net_["b"].on_stream("web", [this](Stream stream) {
    accepted_by_ = "second";
    streams_.push_back(std::move(stream));
  });
  std::map<std::string, int> counts;
  for (int i = 0; i < 10; ++i) ++counts[finish(net_["a"].open_stream("b", "web", 10s))];
  EXPECT_EQ(counts, (std::map<std::string, int>{{"b", 5}, {"second", 5}}));
}

TEST_F(SimulatedAnyStream, RequestsAvoidANodeThatWasSilentForAStream) {
  std::vector<Subscription> responders;
  for (const char* name : {"b", "c"}) {
    listen(name);
    responders.push_back(
        net_[name].on_request("work", [](const Request& r) { r.reply("").value(); }));
  }
  Node& a = net_["a"];
  ASSERT_TRUE(
      net_.run_until([&] { return a.diagnostics().responders("work").get().value().size() == 2; }));
  for (const char* other : {"a", "hub"}) net_.link("c", other, {.loss = 1});
  for (int i = 0; i < 2; ++i) EXPECT_EQ(open(), "b");
  const auto start = net_.now();
  for (int i = 0; i < 6; ++i)
    EXPECT_EQ(a.request(kAnyResponder, "work", "", 3s).get().value().from_name(), "b");
  EXPECT_LT(net_.now() - start, 400ms) << "a request has waited for c";
}

TEST_F(SimulatedAnyStream, FailingRequestHandlerDoesNotCostItsNodeStreams) {
  for (const char* name : {"b", "c"}) listen(name);
  const auto good = net_["b"].on_request("web", [](const Request& r) { r.reply("").value(); });
  const auto bad = net_["c"].on_request("web", [](const Request& r) { r.fail().value(); });
  Node& a = net_["a"];
  net_.run_for(3s);
  int failures = 0;
  for (int i = 0; i < 30; ++i) failures += !a.request(kAnyResponder, "web", "", 3s).get();
  EXPECT_EQ(failures, 5);
  EXPECT_NE(open(), open());
}

TEST_F(SimulatedAnyStream, WaitsBrieflyForAListener) {
  ASSERT_TRUE(net_["b"].wait_online(10s).get());
  EXPECT_EQ(open(), "E_NOT_SERVED");
  auto opening = net_["a"].open_stream(kAnyResponder, "web", 10s);
  net_.run_for(1s);
  listen("b");
  EXPECT_EQ(finish(std::move(opening)), "b");
}

class SimulatedConnection : public ::testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(net_["a"].wait_online(10s).get());
    watch_ = net_["a"].on_connection([this](ConnectionState state) {
      states_.append(connection_state_name(state)).append(" ");
    });
  }
  void set_loss(double loss) {
    net_.link("a", "hub", {.loss = loss});
    net_.run_for(3min);
  }

  sim::Network net_;
  std::string states_;
  Subscription watch_;
};

TEST_F(SimulatedConnection, EachWaitEndsAtItsDeadlineOrWhenTheHubIsBack) {
  set_loss(1);
  auto patient = net_["a"].wait_online(1h);
  auto canceled = net_["a"].wait_online(1h);
  auto brief = net_["a"].wait_online(2s);
  net_.run_for(1s);
  canceled.cancel();
  EXPECT_EQ(canceled.get().error().code, Errc::kCancelled);
  EXPECT_FALSE(brief.is_ready());
  net_.run_for(1100ms);
  ASSERT_TRUE(brief.is_ready());
  EXPECT_EQ(brief.get().error().code, net_["a"].wait_online(0s).get().error().code);
  EXPECT_FALSE(patient.is_ready());
  set_loss(0);
  ASSERT_TRUE(patient.is_ready());
  EXPECT_TRUE(patient.get());
}

TEST_F(SimulatedConnection, ReportsTheCurrentStateAndEachChange) {
  set_loss(1);
  set_loss(0);
  net_["hub"].admin().revoke("a").value();
  net_.run_for(30min);
  EXPECT_EQ(states_, "online offline online revoked ");
}

TEST_F(SimulatedConnection, ReportsARevocationDuringAnOutage) {
  set_loss(1);
  net_["hub"].admin().revoke("a").value();
  set_loss(0);
  EXPECT_EQ(states_, "online offline revoked ");
}

}  // namespace
}  // namespace ginnel
