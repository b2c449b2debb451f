#include "daemon/gateway/dns_lookup.h"

#include "base/reader.h"
#include "base/writer.h"
#include "daemon/dns/dns_message.h"

namespace ginnel::gateway {

DnsLookup::State DnsLookup::advance(Connection& resolver) {
  const State state = exchange(resolver);
  if (state != State::kAnswered || !addresses_.empty() || wants_ipv6_) return state;
  wants_ipv6_ = true;
  has_sent_ = false;
  input_.clear();
  return exchange(resolver);
}

DnsLookup::State DnsLookup::exchange(Connection& resolver) {
  if (!std::exchange(has_sent_, true)) {
    const auto query =
        dns::write_address_query(name_, wants_ipv6_ ? dns::Family::kIpv6 : dns::Family::kIpv4);
    if (!query) return State::kAnswered;  // an invalid name has no addresses
    ByteVector message(2 + query->size());
    Writer writer(message);
    writer.u16be(static_cast<std::uint16_t>(query->size()));
    std::ranges::copy(*query, message.begin() + 2);
    if (resolver.write(message).size != message.size()) return State::kFailed;
  }
  for (std::array<std::byte, 2048> buffer;;) {
    const auto [status, size] = resolver.read(buffer);
    if (size == 0)
      return status == Connection::Status::kWouldBlock ? State::kPending : State::kFailed;
    input_.insert(input_.end(), buffer.data(), buffer.data() + size);
    Reader reader(input_);
    const ConstBytes response = reader.take(reader.u16be());
    if (!reader.ok()) continue;
    auto found = dns::parse_addresses(response);
    if (!found) return State::kFailed;
    addresses_ = *std::move(found);
    return State::kAnswered;
  }
}

}  // namespace ginnel::gateway
