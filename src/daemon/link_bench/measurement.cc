#include "daemon/link_bench/measurement.h"

#include <algorithm>
#include <iomanip>
#include <nlohmann/json.hpp>
#include <sstream>
#include <utility>

#include "daemon/daemon.h"
#include "daemon/link_bench/repair_decision.h"
#include "daemon/wait_reason.h"
#include "io/clock.h"
#include "runtime/local_api/json_util.h"
#include "runtime/status/documents.h"
#include "runtime/status/peers.h"

namespace ginnel::daemon::bench {
namespace {

nlohmann::json rate_json(const std::optional<double>& bytes_per_second) {
  return bytes_per_second ? nlohmann::json(*bytes_per_second * 8) : nlohmann::json();
}

nlohmann::json direction_json(const Plan::DirectionResult& result, PathKind path) {
  return {{"rate", rate_json(result.rate)},
          {"repaired_rate", rate_json(result.repaired_rate)},
          {"loss", result.losses.loss_rate()},
          {"packets", result.losses.sent},
          {"decision", decision_name(result, path)}};
}

// The peer's first address in a family that our TUN device has.
std::optional<Address> reachable_address(const PeerInfo& peer, const std::vector<Address>& own) {
  for (const std::string& text : peer.addresses) {
    const auto address = Address::parse(text);
    if (address && std::ranges::count(own, address->is_v4(), &Address::is_v4) > 0) return address;
  }
  return std::nullopt;
}

Error explain_open_error(Error error, const std::string& name) {
  if (error.code == Errc::kNotServed) {
    return {Errc::kNotServed, name + " does not support link benchmarks",
            "the peer must run the ginnel daemon"};
  }
  if (error.code == Errc::kRefused) {
    return {Errc::kRefused, name + " is running another benchmark or has reached its rate limit",
            "retry from one end only; after ten benchmarks, a node allows one every 5 minutes"};
  }
  if (error.code == Errc::kTimeout) {
    return {Errc::kTimeout, name + " did not respond in time",
            "for details, run: ginnel why " + name};
  }
  return error;
}

Error peer_timeout_error(const std::string& name) {
  return {Errc::kTimeout, name + " stopped responding", "for details, run: ginnel why " + name};
}

}  // namespace

Measurement::Measurement(Daemon& daemon, const local_api::Responder& caller, const Id& peer,
                         Nanoseconds duration)
    : daemon_(daemon),
      caller_(caller),
      peer_(peer),
      name_(lookup_peer(daemon.node(), peer).name),
      duration_(duration),
      call_(daemon.next_call_id()),
      address_(reachable_address(lookup_peer(daemon.node(), peer), daemon.tun_addresses())),
      deadline_(io::now() + 2 * kResponseTimeout) {
  if (const auto error = wait_reason(daemon_.node(), io::now(), name_)) {
    caller_.note(waiting_text(*error, kResponseTimeout));
  }
  daemon_.node().streams().open(io::now(), call_, peer.text(), kChannel, kResponseTimeout);
}

Measurement::~Measurement() {
  daemon_.node().cancel(call_);
  (void)daemon_.node().link_repair().resume(io::now(), peer_, {}, std::nullopt);
}

bool Measurement::handle(const node::Event& event) {
  if (const auto* opened = std::get_if<node::StreamOpened>(&event)) {
    if (opened->call != call_) return false;
    return handle_opened(*opened), true;
  }
  const auto* readable = std::get_if<node::StreamReadable>(&event);
  const auto* writable = std::get_if<node::StreamWritable>(&event);
  if (!readable && !writable) return false;
  const node::StreamId& id = readable ? readable->id : writable->id;
  if (stream_load_ && stream_load_->id() == id) return stream_load_->pump(), true;
  if (!control_ || control_->id() != id) return false;
  while (const auto message = control_->receive()) handle_message(io::now(), *message);
  if (control_->is_closed()) is_closing_ ? finish() : fail(peer_timeout_error(name_));
  return true;
}

void Measurement::handle_opened(const node::StreamOpened& opened) {
  node::Streams& streams = daemon_.node().streams();
  if (!opened.stream) return fail(explain_open_error(opened.stream.error(), name_));
  if (!control_) {
    control_.emplace(streams, *opened.stream);
    return start_next_transfer(io::now());
  }
  auto load = std::make_unique<StreamLoad>(streams, *opened.stream, mode());
  stream_load_ = load.get();
  load_ = std::move(load);
}

void Measurement::handle_message(Instant now, const Message& message) {
  if (is_closing_) return;
  if (message.type == MessageType::kDone) return record_result(now, message);
  if (message.type != MessageType::kReady || !std::exchange(awaits_ready_, false)) return;
  first_.reset();
  steady_rate_.reset();
  loss_baseline_ = daemon_.node().link_repair().loss_snapshot(peer_);
  deadline_ = now + kResponseTimeout;
  if (!address_) {
    call_ = daemon_.next_call_id();
    daemon_.node().streams().open(now, call_, peer_.text(), kChannel, kResponseTimeout);
  } else if (!dial(message.port)) {
    address_.reset();
    start_next_transfer(now);
  }
}

void Measurement::start_next_transfer(Instant now) {
  const auto transfer = plan_.next();
  if (!transfer) return close(now);
  if (++transfers_started_ > kTransfersMax)
    return fail(peer_timeout_error(name_));  // responsive but making no progress
  transfer_ = *transfer;
  Message request{.type = MessageType::kMeasure};
  if (transfer_.direction == Direction::kDownload) request.detail |= Message::kServerSends;
  if (!address_) request.detail |= Message::kUseStream;
  if (!transfer_.is_repaired) {
    request.detail |= Message::kWithoutRepair;
    daemon_.node().link_repair().suspend(now, peer_, duration_ + 2 * kResponseTimeout);
  }
  if (address_ && !address_->is_v4()) request.detail |= Message::kIpv6;
  control_->send(request);
  awaits_ready_ = true;
  deadline_ = now + kResponseTimeout;
}

Load::Mode Measurement::mode() const {
  return transfer_.direction == Direction::kUpload ? Load::Mode::kSend : Load::Mode::kReceive;
}

bool Measurement::dial(std::uint16_t port) {
  auto stream = port == 0 ? std::nullopt : io::TcpStream::dial({*address_, port});
  if (stream) load_ = std::make_unique<TcpLoad>(daemon_.loop(), *std::move(stream), mode());
  return load_ != nullptr;
}

void Measurement::tick(Instant now) {
  if (is_finished_) return;
  if (load_ && load_->bytes() > 0) {
    const Sample sample{now, load_->bytes()};
    if (!first_) first_ = sample;
    const Nanoseconds elapsed = now - first_->at;
    deadline_ = now + kResponseTimeout;
    const bool is_finished = steady_rate_ && elapsed >= duration_;
    if (!steady_rate_ && elapsed >= duration_ / 2) end_warmup();
    if (steady_rate_) steady_rate_->add(to_seconds(elapsed), sample.bytes);
    if (is_finished) return stop(now);
    report_progress(now);
  }
  if (now < deadline_) return;
  if (is_closing_) return finish();
  if (!address_ || !load_) return fail(peer_timeout_error(name_));
  address_.reset();  // TCP is blocked, perhaps by a firewall
  stop(now);
}

// The first half is discarded: TCP is still ramping up and overflows the bottleneck queue.
void Measurement::end_warmup() {
  steady_rate_.emplace();
  loss_baseline_ = daemon_.node().link_repair().loss_snapshot(peer_);
  control_->send({.type = MessageType::kCount});
}

void Measurement::stop(Instant now) {
  const Nanoseconds rtt = load_->rtt();
  if (rtt_ == Nanoseconds{} || rtt < rtt_) rtt_ = rtt;
  stream_load_ = nullptr;
  load_.reset();
  losses_ = daemon_.node().link_repair().loss_snapshot(peer_).since(loss_baseline_);
  control_->send({.type = MessageType::kStop, .losses = losses_});
  deadline_ = now + kResponseTimeout;
}

void Measurement::record_result(Instant now, const Message& done) {
  if (load_) return fail(peer_timeout_error(name_));
  if (!steady_rate_) return start_next_transfer(now);  // retry over a stream
  plan_.record(steady_rate_->rate(),
               transfer_.direction == Direction::kUpload ? done.losses : losses_);
  steady_rate_.reset();
  if (transfer_ == Transfer{Direction::kDownload, false}) {
    const wire::LossReport& upload = plan_.result(Direction::kUpload).losses;
    plan_.decide(Direction::kUpload, decide_repair(daemon_, peer_, upload, rtt_));
    plan_.decide(Direction::kDownload, Decision{done.detail});
  }
  start_next_transfer(now);
}

void Measurement::report_progress(Instant now) const {
  const double elapsed = std::max(to_seconds(now - first_->at), 0.1);
  const double rate = static_cast<double>(load_->bytes() - first_->bytes) * 8 / elapsed;
  std::ostringstream text;
  text << (transfer_.direction == Direction::kUpload ? "to " : "from ") << name_
       << (transfer_.is_repaired ? " with repair: " : " without repair: ") << std::fixed
       << std::setprecision(rate < 10e6 ? 1 : 0) << rate / 1e6 << " Mbit/s";
  caller_.note(text.str());
}

// Waits for the peer to close before reporting, so that an immediate rerun finds it idle.
void Measurement::close(Instant now) {
  control_->finish();
  is_closing_ = true;
  deadline_ = now + kResponseTimeout;
}

void Measurement::finish() {
  const PeerInfo peer = lookup_peer(daemon_.node(), peer_);
  const bool is_known = rtt_ > Nanoseconds{};
  const auto limit = daemon_.node().relay_shaper().rate_to(peer_);
  caller_.ok(dump({{"v", 1},
                   {"relay_rate", rate_json(limit)},
                   {"peer", peer_name_json(peer)},
                   {"path", path_json(peer.path)},
                   {"rtt", seconds_or_null(is_known ? rtt_ : peer.path.rtt)},
                   {"too_short", duration_ < kMinRoundTrips * rtt_},
                   {"by", address_ ? "tcp" : "stream"},
                   {"to", direction_json(plan_.result(Direction::kUpload), peer.path.kind)},
                   {"from", direction_json(plan_.result(Direction::kDownload), peer.path.kind)}}));
  is_finished_ = true;
}

void Measurement::fail(const Error& error) {
  caller_.fail(error);
  is_finished_ = true;
}

}  // namespace ginnel::daemon::bench
