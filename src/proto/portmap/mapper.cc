#include "proto/portmap/mapper.h"

#include <algorithm>

namespace ginnel::portmap {
namespace {

// RFC 6886 section 3.1: 250 ms, doubled each time.
// Deviation: three sends in place of nine, because the whole attempt is repeated.
constexpr Nanoseconds kFirstWait = 250ms;
constexpr int kSendsMax = 3;
constexpr Nanoseconds kHttpWait = 5s;

std::string refusal_text(const PcpAnswer& answer) {
  constexpr std::uint16_t kNotAuthorized = 2;  // in both protocols
  if (answer.result == kNotAuthorized) return "its settings do not allow it";
  const std::string name = answer.protocol == Protocol::kPcp ? "PCP" : "NAT-PMP";
  return name + " error " + std::to_string(answer.result);
}

}  // namespace

Mapper::Mapper(const Options& options, Instant now)
    : options_(options), wish_{options.lan.host, options.lan.host.port} {
  begin_attempt(now);
}

void Mapper::begin_attempt(Instant now) {
  attempt_ = {};
  begin(now, Step::kSearch);
}

void Mapper::begin(Instant now, Step step) {
  step_ = step;
  sends_ = 0;
  ask(now);
}

void Mapper::ask(Instant now) {
  requests_.clear();
  due_ = now + (is_by_http() ? kHttpWait : kFirstWait * (1 << sends_));
  ++sends_;
  if (step_ == Step::kSearch) return search();
  requests_.push_back(is_by_http() ? http_request()
                                   : Request{{lan().router, kPcpPort}, datagram()});
}

// Some routers answer SSDP only by multicast. But a firewall on this host lets the answer in only
// if we have sent to the router's own address.
void Mapper::search() {
  requests_.push_back({{lan().router, kPcpPort}, encode_pcp_announce(lan().host.address)});
  requests_.push_back({{lan().router, kPcpPort}, encode_pmp_address_request()});
  requests_.push_back({{lan().router, kSsdp.port}, encode_search()});
  requests_.push_back({kSsdp, encode_search()});
}

ByteVector Mapper::datagram() const {
  if (protocol_ == Protocol::kPcp) return encode_pcp_map(wish_, options_.nonce);
  return step_ == Step::kAskAddress ? encode_pmp_address_request() : encode_pmp_map(wish_);
}

std::optional<Request> Mapper::poll_request() {
  if (requests_.empty()) return std::nullopt;
  Request out = std::move(requests_.front());
  requests_.pop_front();
  return out;
}

void Mapper::handle_timeout(Instant now) {
  if (!due_ || now < *due_) return;
  if (step_ == Step::kRest) {
    if (!attempt_.is_granted) return begin_attempt(now);
    return begin(now, protocol_ == Protocol::kPcp ? Step::kMap : Step::kAskAddress);
  }
  if (step_ == Step::kSearch && try_next_protocol(now)) return;
  if (!is_by_http() && sends_ < kSendsMax) return ask(now);
  if (step_ == Step::kSearch) return give_up(now);
  failed(now, "it stopped answering");
}

bool Mapper::try_next_protocol(Instant now) {
  if (options_.only_search) return false;
  for (const Protocol protocol : attempt_.offers) {
    if (!attempt_.tried.insert(protocol).second) continue;
    protocol_ = protocol;
    wish_.seconds = options_.lease_seconds;
    switch (protocol) {
      case Protocol::kPcp: begin(now, Step::kMap); break;
      case Protocol::kNatPmp: begin(now, Step::kAskAddress); break;
      case Protocol::kUpnp: begin(now, Step::kDescribe); break;
    }
    return true;
  }
  return false;
}

// Only the router is believed (RFC 6887 section 8.3). Any host of the LAN hears the SSDP search.
void Mapper::handle_datagram(Instant now, const Endpoint& from, ConstBytes bytes) {
  if (from.address != lan().router) return;
  if (from.port == kPcpPort) {
    if (const auto answer = parse_pcp_answer(bytes)) handle_pcp(now, *answer);
  } else if (const auto url = parse_search_answer(text_of(bytes), lan().router)) {
    if (attempt_.offers.insert(Protocol::kUpnp).second) attempt_.description = *url;
  }
}

void Mapper::handle_pcp(Instant now, const PcpAnswer& answer) {
  attempt_.offers.insert(answer.protocol);
  if (answer.protocol != protocol_) return;
  const bool is_pcp = protocol_ == Protocol::kPcp;
  const bool is_ours = answer.is_map && answer.internal_port == lan().host.port &&
                       (!is_pcp || answer.nonce == options_.nonce);
  if (step_ == Step::kRelease && is_ours && answer.seconds == 0) return end();
  const bool is_address = step_ == Step::kAskAddress && !answer.is_map;
  if (!is_address && !(step_ == Step::kMap && is_ours)) return;
  if (answer.result != 0) return failed(now, refusal_text(answer));
  if ((is_pcp || is_address) && !take_address(answer.external.address)) {
    return failed(now, "it has no external address");
  }
  if (is_address) return begin(now, Step::kMap);
  if (answer.external.port == 0 || answer.seconds == 0) return failed(now, "its lease is empty");
  wish_.external_port = answer.external.port;
  granted(now, answer.seconds);
}

bool Mapper::take_address(const Address& address) {
  external_ = address;
  return address.is_v4() && !address.is_unspecified() && !address.is_loopback() &&
         !address.is_link_local() && !address.is_multicast_or_broadcast();
}

// An announcement is easy to forge, so it is only a reason to ask.
void Mapper::handle_announcement(Instant now, const Endpoint& from, ConstBytes bytes) {
  if (from.address == lan().router && parse_pcp_answer(bytes)) check(now);
}

void Mapper::check(Instant now) {
  if (step_ == Step::kRest) due_ = std::min(*due_, std::max(now, rests_since_ + kPauseMin));
}

void Mapper::granted(Instant now, std::uint32_t seconds) {
  attempt_.is_granted = true;
  status_ = {Lease{protocol_, {external_, wish_.external_port}}, attempt_.offers, "", true};
  pause_ = kPauseMin;
  rest(now, std::clamp<Nanoseconds>(500ms * seconds, kPauseMin, kRenewMax));
}

// After a renewal has failed, the lease is still offered until a whole attempt has failed too.
void Mapper::failed(Instant now, std::string why) {
  if (step_ == Step::kRelease) return end();
  if (attempt_.is_granted) return begin_attempt(now);
  if (attempt_.refusal.empty()) attempt_.refusal = std::move(why);
  if (!try_next_protocol(now)) begin(now, Step::kSearch);
}

void Mapper::give_up(Instant now) {
  status_ = {std::nullopt, attempt_.offers, attempt_.refusal, true};
  if (options_.only_search) return end();
  pause_ = std::min(2 * pause_, kPauseMax);
  rest(now, pause_);
}

void Mapper::rest(Instant now, Nanoseconds pause) {
  step_ = Step::kRest;
  rests_since_ = now;
  due_ = now + pause;
}

// A request that is under way may have made a mapping, so that is deleted too. Not so in UPnP:
// there the port may be another host's, and many routers let anybody delete it.
void Mapper::release(Instant now) {
  status_.lease.reset();
  if (!attempt_.is_granted && (step_ != Step::kMap || is_by_http())) return end();
  wish_.seconds = 0;
  begin(now, Step::kRelease);
}

void Mapper::end() {
  step_ = Step::kOver;
  due_.reset();
  requests_.clear();
}

}  // namespace ginnel::portmap
