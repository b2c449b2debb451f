#include "cli/forward/forwarder.h"

#include "base/allowance.h"
#include "cli/forward/verdict.h"
#include "io/clock.h"

namespace ginnel::cli {
namespace {

using namespace std::chrono_literals;

// Shorter than 2 s, the time within which a client is reset if the stream cannot be opened.
constexpr Nanoseconds kOpenLimit = 1800ms;
// On a long path it has so many round trips more: two to open it, the others for lost packets.
constexpr int kOpenTrips = 8;
// The stream of a connection that has ended keeps its place until that is acknowledged. So if there
// is no room, we try again after this time.
constexpr Nanoseconds kRoomPause = 50ms;
constexpr Allowance kLinesOfFull(1, 1min);

// The code for the user, who knows nothing of streams.
Errc told_code(Errc code) {
  switch (code) {
    case Errc::kWouldBlock: return Errc::kRefused;
    case Errc::kUnknownPeer:
    case Errc::kUnreachable: return Errc::kTimeout;
    default: return code;
  }
}

Error not_served(const Forwarder::Options& to) {
  const std::string port = std::to_string(to.port);
  return {Errc::kNotServed, "nobody serves port " + port + " there",
          "on " + to.peer + ": ginnel serve " + port};
}

}  // namespace

void Forwarder::listen(io::TcpListener& listener) {
  listener_ = &listener;
  accepting_ = true;
  (void)loop_.watch(listener.fd(), {.read = true}, [&](io::Ready) { accept(listener); });
}

void Forwarder::stop_accepting() {
  accepting_ = false;
  loop_.set_interest(listener_->fd(), {});
}

void Forwarder::say_full(const std::string& why) {
  if (!kLinesOfFull.take(io::now(), lines_spent_)) return;
  err_ << "ginnel: forward: " << why << "; new connections wait until one ends\n" << std::flush;
}

// There is room again, so connections that wait in the backlog are accepted.
void Forwarder::accept_again() {
  if (listener_ == nullptr || std::exchange(accepting_, true)) return;
  loop_.set_interest(listener_->fd(), {.read = true});
}

void Forwarder::accept(io::TcpListener& listener) {
  for (;;) {
    if (waiting_.size() + bridges_.size() >= kConnectionsMax) {
      say_full(std::to_string(kConnectionsMax) + " connections are open");
      return stop_accepting();
    }
    if (waiting_.size() >= kWaitingMax) return stop_accepting();
    auto client = listener.accept();
    if (!client && client.error() == io::TcpListener::Refusal::kExhausted) {
      say_full("no file descriptor is left (ulimit -n)");
      loop_.set(accept_alarm_, io::now() + kRoomPause);
      stop_accepting();
    }
    if (!client) return;
    client->reset_on_close();  // until its bridge ends properly
    const std::uint64_t number = next_++;
    Waiting& waiting = waiting_[number];
    waiting.client = *std::move(client);
    waiting.deadline = io::now() + open_limit();
    waiting.alarm = loop_.add_alarm([this, number] { open(number); });
    open(number);
  }
}

void Forwarder::open(std::uint64_t number) {
  const Waiting& waiting = waiting_.at(number);
  const Nanoseconds left = waiting.deadline - io::now();
  if (left <= 0ns) {
    return refuse(number, {Errc::kTimeout, "the peer did not answer in time",
                           "see why: ginnel why " + options_.peer});
  }
  loop_.set(waiting.alarm, waiting.deadline);
  node_.open_stream(options_.peer, forward_channel(options_.port), left,
                    [this, &tasks = tasks_, number](Result<Stream, Error> stream) {
                      tasks.put([this, number, stream = std::move(stream)]() mutable {
                        opened(number, std::move(stream));
                      });
                    });
}

Nanoseconds Forwarder::open_limit() const {
  const auto path = node_.path(options_.peer);
  return kOpenLimit + kOpenTrips * (path ? path->rtt.value_or(0ns) : 0ns);
}

void Forwarder::opened(std::uint64_t number, Result<Stream, Error> stream) {
  const auto it = waiting_.find(number);
  if (it == waiting_.end()) return;  // too late; the stream is closed with its handle
  if (!stream) {
    const bool is_full = told_code(stream.error().code) == Errc::kRefused;
    if (is_full && it->second.deadline - io::now() > kOpenLimit / 2)
      return loop_.set(it->second.alarm, io::now() + kRoomPause);
    const bool served = stream.error().code != Errc::kNotServed;
    return refuse(number, served ? stream.error() : not_served(options_));
  }
  it->second.stream = *std::move(stream);
  it->second.stream->on_readable(
      [this, &tasks = tasks_, number] { tasks.put([this, number] { read_verdict(number); }); });
}

void Forwarder::read_verdict(std::uint64_t number) {
  const auto it = waiting_.find(number);
  if (it == waiting_.end()) return;
  std::array<std::byte, 1> verdict{};
  const auto got = it->second.stream->read(verdict);
  if (!got && got.error().code == Errc::kWouldBlock) return;
  if (!got) return refuse(number, {Errc::kRefused, got.error().text, ""});
  const auto said = static_cast<Verdict>(*got == 1 ? verdict[0] : std::byte{1});
  const std::string there = "on " + options_.peer + ": ";
  switch (said) {
    case Verdict::kConnected: return connect(number);
    case Verdict::kNotAllowed:
      return refuse(number, {Errc::kRefused, "its serve does not allow this node",
                             there + "start serve again, with --allow and the name of this node"});
    case Verdict::kUnreachable:
      return refuse(number, {Errc::kRefused, "its serve cannot reach the program behind it",
                             there + "the output of serve says why"});
    case Verdict::kTooMany:
      return refuse(number, {Errc::kRefused, "its serve has too many connections of this node",
                             there + "see if the program behind it still reads"});
    case Verdict::kNoListener: break;
  }
  refuse(number, {Errc::kRefused, "that port is served, and no program listens behind it",
                  there + "start that program"});
}

void Forwarder::connect(std::uint64_t number) {
  Waiting waiting = take(number);
  const auto bridge = std::make_shared<Bridge>(loop_, tasks_, *std::move(waiting.client),
                                               *std::move(waiting.stream));
  bridges_.emplace(number, bridge);
  bridge->start([this, number] {
    bridges_.erase(number);
    accept_again();
  });
  accept_again();
}

void Forwarder::refuse(std::uint64_t number, const Error& error) {
  if (!waiting_.contains(number)) return;
  Waiting waiting = take(number);
  if (waiting.stream) waiting.stream->reset();
  err_ << "ginnel: forward to " << options_.peer << ":" << options_.port << ": " << error.text
       << " [" << code_name(told_code(error.code)) << "]\n"
       << (error.hint.empty() ? "" : "  -> " + error.hint + "\n") << std::flush;
  accept_again();
}

Forwarder::Waiting Forwarder::take(std::uint64_t number) {
  const auto it = waiting_.find(number);
  Waiting out = std::move(it->second);
  waiting_.erase(it);
  loop_.remove(out.alarm);
  if (out.stream) out.stream->on_readable({});
  return out;
}

}  // namespace ginnel::cli
