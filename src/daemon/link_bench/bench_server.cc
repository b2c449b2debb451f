#include "daemon/link_bench/bench_server.h"

#include <algorithm>

#include "daemon/daemon.h"
#include "daemon/link_bench/repair_decision.h"
#include "io/clock.h"
#include "runtime/status/peers.h"

namespace ginnel::daemon::bench {
namespace {

bool has_address(const PeerInfo& peer, const Address& address) {
  return std::ranges::count(peer.addresses, address.text()) > 0;
}

}  // namespace

BenchServer::BenchServer(Daemon& daemon) : daemon_(daemon) {
  daemon_.node().streams().subscribe(kChannel);
}

void BenchServer::handle_incoming(const node::StreamIncoming& incoming, bool is_idle) {
  node::Streams& streams = daemon_.node().streams();
  const Instant now = io::now();
  const bool is_same_peer = control_ && control_->id().peer == incoming.id.peer;
  const bool is_load = is_same_peer && !load_ && flags_ && (*flags_ & Message::kUseStream) != 0;
  if (is_same_peer && !is_load) end_session();  // the peer abandoned its previous benchmark
  const bool allowed =
      is_load || (is_idle && !control_ && rate_limits_.try_consume(now, incoming.id.peer));
  if (!allowed) return streams.reject(incoming.id, wire::StreamReset::Code::kRejected);
  if (!streams.accept(incoming.id)) return;
  if (is_load) {
    auto load = std::make_unique<StreamLoad>(streams, incoming.id, mode());
    stream_load_ = load.get();
    load_ = std::move(load);
    return;
  }
  control_.emplace(streams, incoming.id);
  transfers_ = 0;
  deadline_ = now + kIdleTimeout;
  if (!is_same_peer)
    session_deadline_ = now + kSessionTimeout;  // restarting does not extend the deadline
  (void)handle_ready(incoming.id);
}

bool BenchServer::handle_ready(const node::StreamId& id) {
  if (stream_load_ && stream_load_->id() == id) return stream_load_->pump(), true;
  if (!control_ || control_->id() != id) return false;
  while (control_) {
    const auto message = control_->receive();
    if (!message) break;
    handle_message(*message);
  }
  if (control_ && control_->is_closed()) end_session();
  return true;
}

void BenchServer::handle_message(const Message& message) {
  const Instant now = io::now();
  if (message.type == MessageType::kMeasure && !flags_ && transfers_++ < kTransfersMax) {
    start_transfer(now, message);
  } else if (message.type == MessageType::kStop && flags_) {
    stop(now, message);
  } else if (message.type == MessageType::kCount && flags_) {
    loss_baseline_ = daemon_.node().link_repair().loss_snapshot(control_->id().peer);
  } else {
    end_session();
  }
}

void BenchServer::tick(Instant now) {
  if (control_ && (now >= std::min(deadline_, session_deadline_) || has_peer_moved()))
    end_session();
}

bool BenchServer::has_peer_moved() const {
  return flags_ && daemon_.node().is_hub() &&
         lookup_peer(daemon_.node(), control_->id().peer).path.endpoint != endpoint_;
}

Load::Mode BenchServer::mode() const {
  return (*flags_ & Message::kServerSends) != 0 ? Load::Mode::kSend : Load::Mode::kReceive;
}

void BenchServer::start_transfer(Instant now, const Message& request) {
  flags_ = request.detail;
  if ((*flags_ & Message::kUseStream) == 0 && !listen()) {
    flags_.reset();
    return control_->send({.type = MessageType::kReady});
  }
  const Id& peer = control_->id().peer;
  endpoint_ = lookup_peer(daemon_.node(), peer).path.endpoint;
  deadline_ = now + kTransferTimeout;
  loss_baseline_ = daemon_.node().link_repair().loss_snapshot(peer);
  if (*flags_ & Message::kWithoutRepair)
    daemon_.node().link_repair().suspend(now, peer, kTransferTimeout);
  const std::uint16_t port = listener_ ? listener_->local().port : std::uint16_t{0};
  control_->send({.type = MessageType::kReady, .port = port});
}

// Returns false if it cannot listen on an overlay address of the requested family.
bool BenchServer::listen() {
  const bool is_v4 = (*flags_ & Message::kIpv6) == 0;
  const auto own = daemon_.tun_addresses();
  const auto at = std::ranges::find(own, is_v4, &Address::is_v4);
  if (at == own.end()) return false;
  auto listener = io::TcpListener::open({*at, 0});
  if (!listener) return false;
  listener_ = *std::move(listener);
  return daemon_.loop()
      .watch(listener_->fd(), {.read = true}, [this](io::Ready) { accept(); })
      .has_value();
}

void BenchServer::accept() {
  while (auto stream = listener_->accept()) {
    const PeerInfo peer = lookup_peer(daemon_.node(), control_->id().peer);
    if (load_ || !has_address(peer, stream->peer().address)) continue;
    load_ = std::make_unique<TcpLoad>(daemon_.loop(), *std::move(stream), mode());
  }
}

void BenchServer::stop(Instant now, const Message& request) {
  const Id peer = control_->id().peer;
  const Nanoseconds rtt = load_ ? load_->rtt() : Nanoseconds{};
  Message done{.type = MessageType::kDone};
  if (mode() == Load::Mode::kReceive) {
    done.losses = daemon_.node().link_repair().loss_snapshot(peer).since(loss_baseline_);
  } else {
    done.detail = static_cast<std::uint8_t>(decide_repair(daemon_, peer, request.losses, rtt));
  }
  end_transfer();
  control_->send(done);
  deadline_ = now + kIdleTimeout;
}

void BenchServer::end_transfer() {
  stream_load_ = nullptr;
  load_.reset();
  if (listener_) daemon_.loop().unwatch(listener_->fd());
  listener_.reset();
  flags_.reset();
}

void BenchServer::end_session() {
  if (!control_) return;
  (void)daemon_.node().link_repair().resume(io::now(), control_->id().peer, {}, std::nullopt);
  end_transfer();
  control_.reset();
}

}  // namespace ginnel::daemon::bench
