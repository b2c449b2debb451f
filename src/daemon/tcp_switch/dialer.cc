#include "daemon/tcp_switch/dialer.h"

#include <algorithm>
#include <cerrno>

#include "base/printable.h"
#include "io/system_error.h"

namespace ginnel::tcp_switch {

Dialer::Dialer(Overlay& overlay, Target target, Waker waker)
    : overlay_(overlay), target_(std::move(target)), waker_(std::move(waker)) {
  if (const auto address = Address::parse(target_.host)) {
    *name_ = NameInfo{.addresses = {*address}};
    return;
  }
  overlay_.look_up(target_.host, [name = name_, wake = waker_](NameInfo found) {
    *name = std::move(found);
    wake();
  });
}

std::optional<Dialer::Outcome> Dialer::advance(Instant now) {
  if (!*name_ || !resolve(now, **name_)) return std::nullopt;
  if (const auto& error = (*name_)->error) return Outcome(Fail(*error));
  std::vector<Address>& addresses = (*name_)->addresses;
  if (!target_.sources.empty())
    std::erase_if(addresses, [&](const Address& address) { return !source_for(address); });
  if (addresses.size() > kAddressesMax) addresses.resize(kAddressesMax);
  for (; !addresses.empty(); addresses.erase(addresses.begin())) {
    const int reason = attempt(now, {addresses.front(), target_.port});
    if (reason == EINPROGRESS) return std::nullopt;
    if (reason == 0) return Outcome(std::move(connection_));
    // The kernel reports a denial as such only for IPv6.
    if (!error_ || reason == EACCES) error_ = connect_error(reason);
    connection_.reset();
  }
  return Outcome(Fail(error_.value_or(
      Error{Errc::kUnknownPeer, "no peer or DNS record named " + printable(target_.host),
            "run `ginnel peers` to list known peers"})));
}

// Replaces the resolvers with their answer. Returns false while that is in progress.
bool Dialer::resolve(Instant now, NameInfo& name) {
  while (!name.resolvers.empty()) {
    const int reason = attempt(now, name.resolvers.front());
    if (reason == EINPROGRESS) return false;
    if (!lookup_) lookup_.emplace(target_.host);
    const auto state = reason == 0 ? lookup_->advance(*connection_) : DnsLookup::State::kFailed;
    if (state == DnsLookup::State::kPending && now < *deadline_) return false;
    if (state == DnsLookup::State::kAnswered) {
      name = {.addresses = lookup_->addresses()};
      error_.reset();
    } else {
      error_ = Error{Errc::kUnreachable,
                     "cannot resolve " + printable(target_.host) + ": no answer from tcp://" +
                         name.resolvers.front().text(),
                     "check `ginnel route ls` and the access rules"};
      name.resolvers.erase(name.resolvers.begin());
    }
    lookup_.reset();
    connection_.reset();
  }
  return true;
}

// Starts or continues connecting. Returns 0, EINPROGRESS or the errno value of the failure.
int Dialer::attempt(Instant now, const Endpoint& to) {
  if (!connection_) {
    deadline_ = now + kAttemptTimeout;
    const int reason =
        adopt(target_.sources.empty() ? overlay_.dial_preferring_stream(to)
                                      : overlay_.dial_as(*source_for(to.address), to));
    if (reason != 0) return reason;
  }
  if (connection_->is_connecting()) return now < *deadline_ ? EINPROGRESS : ETIMEDOUT;
  // A peer's connection must not come from a kernel socket, which would bypass the firewall.
  if (target_.sources.empty() && connection_->error() == kNoStream) {
    const int reason = adopt(overlay_.dial(to));
    return reason != 0 ? reason : attempt(now, to);
  }
  // These errors follow a successful handshake, so there may be data to deliver.
  const int reason = connection_->error();
  return reason == ECONNRESET || reason == EPIPE ? 0 : reason;
}

std::optional<Address> Dialer::source_for(const Address& to) const {
  const auto found = std::ranges::find(target_.sources, to.is_v4(), &Address::is_v4);
  return found == target_.sources.end() ? std::nullopt : std::optional(*found);
}

int Dialer::adopt(DialResult dialed) {
  if (!dialed) return dialed.error();
  connection_ = *std::move(dialed);
  connection_->set_waker(waker_);
  return 0;
}

Error Dialer::connect_error(int reason) const {
  const std::string host = printable(target_.host);
  const std::string context =
      "cannot connect to " + host + " port " + std::to_string(target_.port) + ": ";
  if (reason == EACCES)
    return {Errc::kDenied, context + "denied by an access rule", "ginnel why " + host};
  if (reason == ENOBUFS) return {Errc::kLimit, context + io::errno_text(reason), "try again later"};
  if (reason == ECONNREFUSED) {
    return {Errc::kRefused, context + io::errno_text(reason),
            "start the server; a node without a TUN device must also list the port in ports.serve"};
  }
  return {reason == ETIMEDOUT ? Errc::kTimeout : Errc::kUnreachable,
          context + io::errno_text(reason), "ginnel why " + host};
}

}  // namespace ginnel::tcp_switch
