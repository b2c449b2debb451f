#include "runtime/carrier/opening.h"

#include <utility>

namespace ginnel::carrier {

using path::Reason;

Opening::Opening(io::TcpStream dialled, Way way, const transport::Preface& own)
    : stream_(std::move(dialled)), way_(std::move(way)), preface_(own), step_(Step::kConnect) {
  if (way_->proxy) failure_ = Reason::kProxyUnreachable;
}

Opening::Opening(io::TcpStream accepted, bool takes_http)
    : stream_(std::move(accepted)), takes_http_(takes_http), step_(Step::kFirstByte) {}

io::Interest Opening::interest() const {
  const bool writes = step_ == Step::kConnect || (!out_.empty() && !stream_.waits_to_read());
  return {.read = !writes, .write = writes};
}

Opening::State Opening::advance(Tls& tls) {
  for (;;) {
    while (!out_.empty()) {
      const auto [status, size] = stream_.write(out_);
      if (status == Stream::Status::kWait) return State::kWaiting;
      if (status != Stream::Status::kOk) {
        if (step_ == Step::kUpgradeAnswer) failure_ = Reason::kTcpForeign;  // it speaks no TLS
        return State::kFailed;
      }
      out_.erase(out_.begin(), out_.begin() + static_cast<std::ptrdiff_t>(size));
    }
    if (step_ == Step::kOpen) return State::kOpen;
    if (step_ == Step::kFailed) return State::kFailed;
    const auto next = take_step(tls);
    if (!next) return State::kWaiting;
    step_ = *next;
    in_.clear();
  }
}

std::optional<Opening::Step> Opening::take_step(Tls& tls) {
  switch (step_) {
    case Step::kConnect: return connected(tls);
    case Step::kFirstByte: return look_at_first_byte(tls);
    case Step::kPreface: return read_preface();
    default: return read_head(tls);
  }
}

Opening::Step Opening::say(ConstBytes bytes, Step next) {
  out_ = to_vector(bytes);
  return next;
}

Opening::Step Opening::connected(Tls& tls) {
  if (!stream_.tcp().is_connected()) {
    if (!way_->proxy) failure_ = Reason::kTcpRefused;
    return Step::kFailed;
  }
  if (!way_->proxy) return greet(tls);
  failure_ = Reason::kProxyRefused;
  return say(bytes_of(write_connect(way_->place, *way_->proxy)), Step::kProxyAnswer);
}

Opening::Step Opening::greet(Tls& tls) {
  failure_ = Reason::kTcpNoAnswer;
  if (!way_->with_tls) return say(write_preface(preface_), Step::kPreface);
  const std::string host(transport::host_of(way_->place));
  if (!stream_.begin_client(tls, Address::parse(host) ? "" : host)) return Step::kFailed;
  return say(bytes_of(transport::write_upgrade(way_->place)), Step::kUpgradeAnswer);
}

std::optional<Opening::Step> Opening::look_at_first_byte(Tls& tls) {
  constexpr std::byte kTlsHandshake{0x16};
  std::byte first{};
  const Stream::Status status = stream_.tcp().peek({&first, 1}).status;
  if (status == Stream::Status::kWait) return std::nullopt;
  if (first == transport::Preface::kFirstByte) return Step::kPreface;
  const bool is_http = takes_http_ && (first == std::byte{'G'} ||
                                       (first == kTlsHandshake && stream_.begin_server(tls)));
  return is_http ? Step::kRequest : Step::kFailed;
}

Stream::Status Opening::read(std::size_t up_to) {
  const std::size_t had = in_.size();
  if (had == up_to) return Stream::Status::kFailed;
  in_.resize(up_to);
  const auto [status, size] = stream_.read(Bytes(in_).subspan(had));
  in_.resize(had + size);
  const bool has_answered = size > 0 || status == Stream::Status::kEnd;
  if (has_answered && step_ != Step::kProxyAnswer) failure_ = Reason::kTcpForeign;
  return status;
}

// Each side waits for the other one after a head, so no read takes bytes of the next step.
std::optional<Opening::Step> Opening::read_head(Tls& tls) {
  const Stream::Status outcome = read(transport::kHeadBytesMax);
  if (outcome != Stream::Status::kOk && outcome != Stream::Status::kWait) return Step::kFailed;
  const std::string_view head = text_of(in_);
  if (head.find(transport::kHeadEnd) == head.npos) return std::nullopt;
  if (step_ == Step::kRequest) {
    return transport::asks_for_upgrade(head)
               ? say(bytes_of(transport::kUpgraded), Step::kPreface)
               : say(bytes_of(transport::kUpgradeRequired), Step::kFailed);
  }
  const int status = transport::parse_status(head).value_or(0);
  if (step_ == Step::kUpgradeAnswer) {
    return status == 101 ? say(write_preface(preface_), Step::kPreface) : Step::kFailed;
  }
  if (status == 407 || status == 401) failure_ = Reason::kProxyLogin;
  return status / 100 == 2 ? greet(tls) : Step::kFailed;
}

std::optional<Opening::Step> Opening::read_preface() {
  const Stream::Status outcome = read(transport::Preface::kBytes);
  if (outcome != Stream::Status::kOk && outcome != Stream::Status::kWait) return Step::kFailed;
  if (in_.size() < transport::Preface::kBytes) return std::nullopt;
  const auto theirs = transport::parse_preface(in_);
  // Our own preface comes back from an echo server, and from a socket that has dialled itself.
  if (!theirs || theirs->bundle == preface_.bundle) return Step::kFailed;
  if (way_) return Step::kOpen;
  preface_ = *theirs;
  return say(transport::write_preface({.lane = theirs->lane}), Step::kOpen);
}

}  // namespace ginnel::carrier
