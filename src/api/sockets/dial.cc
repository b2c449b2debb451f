#include "api/sockets/dial.h"

#include "base/peer_spec.h"
#include "base/problem_ids.h"
#include "io/clock.h"
#include "proto/wire/port_stream.h"

namespace ginnel::api {
namespace {

// The node opens only so many streams at once, so the rest of a burst must wait. The delay grows
// with the time waited, or the retries of thousands of dials would keep the node busy.
constexpr Nanoseconds kOpenRetryDelayMin = 50ms;
// A daemon accepts streams even for a hung program. Longer than PortService::kConnectTimeout.
constexpr Nanoseconds kStatusTimeoutForAny = 3s;

Error not_served_error(const PeerPort& to) {
  const std::string text = "port " + std::to_string(to.port) + " is not served";
  const std::string tag(is_any_target(to.peer) ? tag_of_any_target(to.peer) : "");
  if (tag.empty())
    return {Errc::kNotServed, text,
            "start a server on that port of " + (is_any_target(to.peer) ? "some node" : to.peer)};
  return {Errc::kNotServed, text + " by a reachable node with tag " + tag,
          "check the tag, and that a node with it serves the port"};
}

Error refusal_error(wire::PortStatus status, const PeerPort& to) {
  switch (status) {
    case wire::PortStatus::kNotServed: return not_served_error(to);
    case wire::PortStatus::kNotAllowed:
      return {Errc::kRefused, "an allow list or a firewall does not allow this node",
              hints::kAllowCaller};
    case wire::PortStatus::kUnreachable:
      return {Errc::kRefused, "the peer cannot reach the server behind the port",
              "check the log of the program that serves it"};
    case wire::PortStatus::kTooMany:
      return {Errc::kRefused, "the peer has reached its connection limit",
              "check that its server is still accepting and reading"};
    case wire::PortStatus::kConnected:
    case wire::PortStatus::kNoListener: break;
  }
  return {Errc::kRefused, "the port is served, but nothing is listening on the target",
          "start the server on the peer"};
}

}  // namespace

Dial::Dial(io::EventLoop& loop, Client& client, PeerPort to, Nanoseconds timeout, Done done)
    : loop_(loop),
      client_(client),
      to_(std::move(to)),
      deadline_(io::now() + std::clamp(timeout, 0ns, kWaitMax)),
      done_(std::move(done)) {
  open();
}

Dial::~Dial() {
  if (open_call_ != 0) client_.calls().cancel(open_call_);
  loop_.remove(alarm_);
}

void Dial::advance() {
  if (stream_) return read_status();
  open();
}

void Dial::open() {
  const auto opened = [&loop = loop_, weak = std::weak_ptr(self_)](Result<Stream, Error> result) {
    loop.post_unbounded([weak, stream = std::move(result)] {
      if (const auto self = weak.lock()) (*self)->handle_opened(stream);
    });
  };
  open_call_ = client_.open_stream(to_.peer, wire::port_channel(to_.port), deadline_ - io::now(),
                                   opened, StreamTable::Use::kSocket, refused_by_);
  send_early_data(0);
}

std::size_t Dial::early_capacity() const {
  return is_any_target(to_.peer) || stream_ ? 0 : wire::kEarlyBytesMax - early_data_.size();
}

void Dial::offer_early_data(ConstBytes data) {
  early_data_.insert(early_data_.end(), data.begin(), data.end());
  send_early_data(early_data_.size() - data.size());
}

void Dial::send_early_data(std::size_t offset) {
  if (open_call_ == 0 || offset == early_data_.size()) return;
  client_.outgoing()->push(broker::StreamEarlyData{
      open_call_, offset,
      broker::make_payload(to_vector(ConstBytes(early_data_).subspan(offset)))});
}

void Dial::handle_opened(Result<Stream, Error> stream) {
  open_call_ = 0;
  const Instant now = io::now();
  if (stream) {
    stream_ = std::make_unique<StreamConnection>(loop_, *std::move(stream));
    stream_->set_waker([this] { loop_.set(alarm_, io::now()); });
    const auto sent = static_cast<std::size_t>(
        std::min<std::uint64_t>(stream_->status().bytes_written, early_data_.size()));
    early_data_ = to_vector(ConstBytes(early_data_).subspan(sent));
    status_deadline_ =
        has_alternative() ? std::min(deadline_, now + kStatusTimeoutForAny) : deadline_;
    return read_status();
  }
  Error error = stream.error();
  const Instant retry_at = now + std::max(kOpenRetryDelayMin, (now - started_at_) / 4);
  if (error.code == Errc::kWouldBlock && retry_at < deadline_) return loop_.set(alarm_, retry_at);
  if (error.code == Errc::kWouldBlock) error.code = Errc::kLimit;
  if (error.code == Errc::kNotServed) error = not_served_error(to_);
  finish(Fail(std::move(error)));
}

void Dial::read_status() {
  using Status = bridge::Connection::Status;
  std::array byte{static_cast<std::byte>(wire::PortStatus::kNoListener)};
  const Status result = stream_->read(byte).status;
  if (result == Status::kWouldBlock) {
    if (io::now() < status_deadline_) return loop_.set(alarm_, status_deadline_);
    return handle_refusal({Errc::kTimeout, "the peer's program did not respond in time", ""});
  }
  if (result == Status::kFailed) {
    Error error = stream_->status().error.value();
    if (error.code == Errc::kCancelled) error.code = Errc::kRefused;
    if (error.code == Errc::kNotServed) error = not_served_error(to_);
    return handle_refusal(std::move(error));
  }
  const auto status = static_cast<wire::PortStatus>(byte[0]);
  if (status != wire::PortStatus::kConnected) return handle_refusal(refusal_error(status, to_));
  stream_->set_waker(nullptr);
  finish(std::move(stream_));
}

// The node returns to a listener that has refused only if it finds no other.
bool Dial::has_alternative() const {
  return stream_->status().is_selected && !refused_by_.contains(stream_->peer()) &&
         refused_by_.size() < broker::kAvoidedListenersMax;
}

void Dial::handle_refusal(Error error) {
  if (!has_alternative() || io::now() >= deadline_) return finish(Fail(std::move(error)));
  refused_by_.insert(std::exchange(stream_, nullptr)->peer());
  loop_.set(alarm_, std::nullopt);
  open();
}

void Dial::finish(Outcome outcome) {
  stream_.reset();
  loop_.set(alarm_, std::nullopt);
  // A forwarder reports its failures without a future, which would otherwise word the remedy.
  if (!outcome) outcome = Fail(client_.executor().explain(outcome.error()));
  const Done done = done_;
  done(std::move(outcome));
}

}  // namespace ginnel::api
