#include "runtime/gossip/member_engine.h"

#include "base/drain.h"
#include "io/clock.h"
#include "io/entropy.h"
#include "runtime/gossip/datagram_streams.h"
#include "runtime/gossip/udp_datagrams.h"

namespace ginnel::gossip {
namespace {

// memberlist uses 2 MiB too ("udpRecvBufSize").
constexpr int kSocketBufferBytes = 2 << 20;
// The most streams that are accepted in one turn, so that timers still run during a flood.
constexpr int kAcceptsPerTurn = 64;
// For port 0 the kernel chooses a port for UDP. The same port may be taken for TCP, so several are
// tried.
constexpr int kPortTries = 16;
// Without free descriptors the listener stays readable, and the loop would run without a pause. So
// the listener is ignored for this time. (memberlist waits 5 ms at first and up to 1 s.)
constexpr Nanoseconds kAcceptPause = 100ms;

// The usual hint names a key of ginnel.toml, but a member has no configuration file.
Error with_own_hint(Error error) {
  if (error.code == Errc::kPortBusy) {
    error.hint = "stop that program, or choose another address or port with --bind";
  }
  if (error.code == Errc::kConfigValue) error.hint = "--bind must name an address of this host";
  return error;
}

}  // namespace

MemberEngine::MemberEngine(swim::AgentConfig config, const Endpoint& bind, Carrier carrier)
    : config_(std::move(config)), bind_(bind), carrier_(carrier) {}

MemberEngine::~MemberEngine() = default;

// Opens the listener, and a UDP socket on the same port. Returns null if only TCP is used.
Result<std::unique_ptr<io::UdpSocket>, Error> MemberEngine::open_sockets() {
  const io::UdpOptions options{
      .bind = bind_, .buffer_bytes = kSocketBufferBytes, .gro = false, .fragment = true};
  for (int tries = 1;; ++tries) {
    std::unique_ptr<io::UdpSocket> udp;
    Endpoint bind = bind_;
    if (carrier_ == Carrier::kUdp) {
      auto opened = io::UdpSocket::open(options);
      if (!opened) return Fail(with_own_hint(opened.error()));
      udp = *std::move(opened);
      bind.port = udp->local().port;
    }
    auto tcp = io::TcpListener::open(bind);
    if (!tcp && (bind_.port != 0 || tries == kPortTries)) {
      return Fail(with_own_hint(tcp.error()));
    }
    if (!tcp) continue;
    tcp_ = *std::move(tcp);
    return udp;
  }
}

Result<void, Error> MemberEngine::open() {
  auto loop = io::EventLoop::make();
  if (!loop) return Fail(loop.error());
  loop_ = *std::move(loop);
  auto udp = open_sockets();
  if (!udp) return Fail(udp.error());
  Endpoint& advertise = config_.swim.advertise;
  if (advertise.address.is_unspecified()) advertise.address = local().address;
  if (advertise.port == 0) advertise.port = local().port;
  if (auto done = open_agent(); !done) return done;
  open_streams();
  alarm_ = loop_->add_alarm([this] { agent_->handle_timeout(io::now()); });
  accept_again_ = loop_->add_alarm([this] { loop_->set_interest(tcp_->fd(), {.read = true}); });
  loop_->after_round([this] { pump(); });
  if (auto done = open_carrier(*std::move(udp)); !done) return done;
  return loop_->watch(tcp_->fd(), {.read = true}, [this](io::Ready) { accept(); });
}

Result<void, Error> MemberEngine::open_agent() {
  const auto key = io::entropy();
  if (!key) return Fail(key.error());
  agent_ = std::make_unique<swim::Agent>(config_, Rng(*key));
  for (crypto::AesKey& ring_key : keys_) (void)agent_->keys().install(std::move(ring_key));
  keys_.clear();
  return {};
}

void MemberEngine::open_streams() {
  streams_ = std::make_unique<StreamTable>(
      *loop_, StreamTable::Handlers{[this](swim::StreamId id, ConstBytes bytes) {
                                      agent_->handle_stream_data(io::now(), id, bytes);
                                      pump();
                                    },
                                    [this](swim::StreamId id, swim::StreamEnd end) {
                                      agent_->handle_stream_closed(io::now(), id, end);
                                      pump();
                                    }});
}

Result<void, Error> MemberEngine::open_carrier(std::unique_ptr<io::UdpSocket> udp) {
  Datagrams::Handlers handlers{
      .on_datagram =
          [this](const Endpoint& from, Bytes datagram) {
            agent_->handle_datagram(io::now(), kSocket, from, datagram);
            pump();
          },
      .on_stream = [this](io::TcpStream stream,
                          ConstBytes first) { accept(std::move(stream), first); }};
  if (!udp) {
    datagrams_ =
        std::make_unique<DatagramStreams>(*loop_, config_.swim.advertise.port, std::move(handlers));
    return {};
  }
  auto over_udp = std::make_unique<UdpDatagrams>(*loop_, std::move(udp), std::move(handlers));
  auto watched = over_udp->watch();
  datagrams_ = std::move(over_udp);
  return watched;
}

void MemberEngine::start() {
  agent_->set_clock(io::now(), io::wall());
  agent_->start(io::now());
  pump();
}

void MemberEngine::accept() {
  for (int i = 0; i < kAcceptsPerTurn; ++i) {
    auto stream = tcp_->accept();
    if (!stream && stream.error() == io::TcpListener::Refusal::kExhausted) return pause_accepting();
    if (!stream) return;
    datagrams_->accepted(*std::move(stream));
  }
}

// Accepts a stream of memberlist. `first` has the bytes that were already read from it.
void MemberEngine::accept(io::TcpStream stream, ConstBytes first) {
  const auto id = agent_->accept_stream(io::now(), stream.peer());
  if (!id) return;
  streams_->accepted(*id, std::move(stream));
  if (first.empty()) return;
  agent_->handle_stream_data(io::now(), *id, first);
  pump();
}

void MemberEngine::pause_accepting() {
  loop_->set_interest(tcp_->fd(), {});
  loop_->set(accept_again_, io::now() + kAcceptPause);
}

void MemberEngine::pump() {
  if (std::exchange(pumping_, true)) return;  // a handler called this; the loop below continues
  const Instant now = io::now();
  agent_->set_clock(now, io::wall());
  std::optional<Instant> next;
  for (bool more = true; more;) {
    more = false;
    next = drain(*agent_, now, *datagrams_, [&](const swim::AgentEvent& event) {
      handle(event);
      more = true;
    });
    if (loop_->is_forked()) return;  // a handler called fork(), and this is the child process
  }
  datagrams_->flush();
  loop_->set(alarm_, next);
  pumping_ = false;
}

void MemberEngine::handle(const swim::AgentEvent& event) {
  if (loop_->is_forked()) return;
  const auto* swim_event = std::get_if<swim::Event>(&event);
  if (swim_event != nullptr && handle_stream_event(*swim_event)) return;
  if (handler_) handler_(event);
}

bool MemberEngine::handle_stream_event(const swim::Event& event) {
  if (const auto* open = std::get_if<swim::StreamOpen>(&event)) {
    if (!streams_->open(open->stream, open->to)) {
      agent_->handle_stream_closed(io::now(), open->stream, swim::StreamEnd::kFailed);
    }
    return true;
  }
  if (const auto* write = std::get_if<swim::StreamWrite>(&event)) {
    streams_->write(write->stream, write->bytes);
    return true;
  }
  if (const auto* close = std::get_if<swim::StreamClose>(&event)) {
    streams_->close(close->stream);
    return true;
  }
  return false;
}

}  // namespace ginnel::gossip
