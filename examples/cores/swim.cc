// SWIM membership and failure detection with three members. The wire format is memberlist's, so
// with real sockets they could join a Serf or Alertmanager cluster.
#include "proto/swim/swim.h"
#include "base/drain.h"

#include <cstdio>
#include <deque>
#include <functional>
#include <map>

using namespace ginnel;
using namespace ginnel::swim;

namespace {

Config make_config(std::string_view name, const Endpoint& endpoint) {
  Config config = Config::lan();
  config.name = name;
  config.advertise = endpoint;
  return config;
}

struct Host {
  Host(std::string_view name, std::string_view address, std::uint64_t seed)
      : endpoint(*Endpoint::parse(address)),
        swim(make_config(name, endpoint), Rng::from_seed(seed)) {}
  Endpoint endpoint;
  Swim swim;
  bool is_up = true;
  std::map<StreamId, std::pair<Host*, StreamId>> streams;  // local stream -> remote end
};

// In-memory UDP and TCP. Deliveries are deferred until the sender has been drained.
class Network {
 public:
  Host& add(std::string_view name, std::string_view endpoint) {
    Host& host = hosts_.emplace_back(name, endpoint, hosts_.size() + 1);
    host.swim.start(now_);
    return host;
  }
  void join(Host& host, const Host& via) { host.swim.join(now_, via.endpoint); }
  void run_for(Nanoseconds time) {
    const Instant end = now_ + time;
    for (std::optional<Instant> next = now_; next && *next <= end; next = step()) now_ = *next;
    now_ = end;
  }
  bool all_see(std::size_t alive) {
    return std::ranges::all_of(
        hosts_, [&](const Host& m) { return !m.is_up || m.swim.alive_count() == alive; });
  }

 private:
  struct Sink {
    Network& network;
    Host& from;
    std::array<std::byte, 2000> buffer{};
    Bytes slot() { return buffer; }
    void commit(const Transmit& t) {
      network.calls_.push_back([&n = network, &f = from, to = network.find(t.to),
                                bytes = to_vector(Bytes(buffer).first(t.size))]() mutable {
        if (to) to->swim.handle_datagram(n.now_, kSocket, f.endpoint, bytes);
      });
    }
  };

  // Runs everything that is due and returns the next timeout.
  std::optional<Instant> step() {
    for (Host& m : hosts_) {
      if (m.is_up) m.swim.handle_timeout(now_);
    }
    std::optional<Instant> next;
    do {
      for (auto call : std::exchange(calls_, {})) call();
      next = std::nullopt;
      for (Host& m : hosts_) {
        if (!m.is_up) continue;
        Sink sink{*this, m};
        next =
            earlier(next, drain(m.swim, now_, sink, [&](const Event& event) { handle(m, event); }));
      }
    } while (!calls_.empty());
    return next;
  }
  void handle(Host& m, const Event& event) {
    if (const auto* open = std::get_if<StreamOpen>(&event)) return connect(m, *open);
    if (const auto* write = std::get_if<StreamWrite>(&event)) {
      post_to_remote(m, write->stream, [this, bytes = write->bytes](Host& to, StreamId stream) {
        to.swim.handle_stream_data(now_, stream, bytes);
      });
    } else if (const auto* close = std::get_if<StreamClose>(&event)) {
      post_to_remote(m, close->stream, [this](Host& to, StreamId stream) {
        to.swim.handle_stream_closed(now_, stream, StreamEnd::kClosed);
      });
    } else if (const auto* joined = std::get_if<Joined>(&event)) {
      print_event(m, "discovered", joined->member.name);
    } else if (const auto* failed = std::get_if<Failed>(&event)) {
      print_event(m, "detected failure of", failed->member.name);
    }
  }
  void connect(Host& m, const StreamOpen& open) {
    calls_.push_back([this, &m, local_stream = open.stream, to = find(open.to)] {
      const auto remote_stream = to ? to->swim.accept_stream(now_, m.endpoint) : std::nullopt;
      if (!remote_stream)
        return m.swim.handle_stream_closed(now_, local_stream, StreamEnd::kFailed);
      m.streams[local_stream] = {to, *remote_stream};
      to->streams[*remote_stream] = {&m, local_stream};
    });
  }
  void post_to_remote(Host& m, StreamId local_stream, std::function<void(Host&, StreamId)> action) {
    calls_.push_back([&m, local_stream, action = std::move(action)] {
      const auto end = m.streams.find(local_stream);
      if (end != m.streams.end()) action(*end->second.first, end->second.second);
    });
  }
  Host* find(const Endpoint& endpoint) {
    const auto it =
        std::ranges::find_if(hosts_, [&](const Host& m) { return m.endpoint == endpoint; });
    return it != hosts_.end() && it->is_up ? &*it : nullptr;
  }
  void print_event(const Host& m, const char* action, const std::string& other) const {
    std::printf("%5.1f s  %s %s %s\n", static_cast<double>(now_.ns) / 1e9,
                m.swim.config().name.c_str(), action, other.c_str());
  }

  Instant now_;
  std::deque<Host> hosts_;
  std::deque<std::function<void()>> calls_;
};

}  // namespace

int main() {
  Network network;
  Host& ann = network.add("ann", "192.0.2.1:7946");
  Host& bob = network.add("bob", "192.0.2.2:7946");
  Host& cleo = network.add("cleo", "192.0.2.3:7946");
  network.join(bob, ann);
  network.join(cleo, ann);
  network.run_for(2s);
  const bool converged = network.all_see(3);
  std::printf("%s\n", converged ? "membership converged" : "membership did not converge");

  cleo.is_up = false;
  network.run_for(60s);
  return converged && network.all_see(2) ? 0 : 1;
}
