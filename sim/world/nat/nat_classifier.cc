#include "sim/world/nat/nat_classifier.h"

#include <algorithm>

#include "base/assert.h"
#include "base/reader.h"
#include "base/writer.h"
#include "sim/world/machine.h"

namespace ginnel::sim {
namespace {

// Wire format: the probe number, followed by ReplyFrom in a probe or the mapped endpoint in a
// response.
enum class ReplyFrom : std::uint8_t { kSame, kOtherPort, kOtherAddress };

constexpr PathId kOtherPortPath{1};
constexpr PathId kFreshPath{10};  // base ID; one socket per filtering probe
constexpr Nanoseconds kProbeInterval = 300ms;

ByteVector encode_probe(std::uint8_t number, ReplyFrom from) {
  return {std::byte{number}, static_cast<std::byte>(from)};
}

ByteVector encode_response(std::uint8_t number, const Endpoint& mapped) {
  ByteVector out(19);
  Writer(out).u8(number).array(mapped.address.bytes).u16be(mapped.port);
  return out;
}

}  // namespace

void ReflectorServer::start(const Clock& clock, Machine& machine) {
  DatagramHost::start(clock, machine);
  GINNEL_ASSERT(machine.bind(kOtherPortPath, kOtherPort).has_value());
}

void ReflectorServer::handle_datagram(const Clock&, const Arrival& arrival, Bytes bytes) {
  if (bytes.size() != 2) return;
  const auto number = std::to_integer<std::uint8_t>(bytes[0]);
  const auto from = static_cast<ReplyFrom>(bytes[1]);
  TestDatagram response{.to = arrival.from,
                        .bytes = encode_response(number, arrival.from),
                        .path = arrival.path,
                        .source = arrival.local.address};
  if (from != ReplyFrom::kSame) response.path = arrival.path == kSocket ? kOtherPortPath : kSocket;
  if (from == ReplyFrom::kOtherAddress) {
    for (const Address& local : machine().addresses()) {
      if (local != arrival.local.address) response.source = local;
    }
  }
  send(std::move(response));
}

void NatClassifier::start(const Clock& clock, Machine& machine) {
  DatagramHost::start(clock, machine);
  for (const Probe fresh : {Probe::kFromPort, Probe::kFromAddress, Probe::kHairpin}) {
    const PathId path{kFreshPath.value() + static_cast<std::uint32_t>(fresh)};
    GINNEL_ASSERT(machine.bind(path, Machine::kAnyPort).has_value());
  }
  local_ = machine.addresses().front();
  next_ = clock.now;
}

void NatClassifier::send_probe(Probe probe) {
  const auto number = static_cast<std::uint8_t>(probe);
  TestDatagram datagram{.to = {server_[0], ReflectorServer::kPort},
                        .bytes = encode_probe(number, ReplyFrom::kSame)};
  if (probe >= Probe::kFromPort) datagram.path = PathId{kFreshPath.value() + number};
  switch (probe) {
    case Probe::kOtherPort: datagram.to.port = ReflectorServer::kOtherPort; break;
    case Probe::kOtherAddress: datagram.to.address = server_[1]; break;
    case Probe::kFromPort: datagram.bytes = encode_probe(number, ReplyFrom::kOtherPort); break;
    case Probe::kFromAddress:
      datagram.bytes = encode_probe(number, ReplyFrom::kOtherAddress);
      break;
    case Probe::kHairpin: {
      const auto outside = mapped_.find(static_cast<std::uint8_t>(Probe::kSame));
      if (outside == mapped_.end()) return;
      datagram.to = outside->second;
      datagram.bytes = encode_response(number, outside->second);
      break;
    }
    default: break;
  }
  send(std::move(datagram));
}

void NatClassifier::handle_timeout(const Clock& clock) {
  send_probe(static_cast<Probe>(step_));
  next_ = clock.now + kProbeInterval;
  if (++step_ == static_cast<std::uint8_t>(Probe::kCount)) next_.reset();
}

void NatClassifier::handle_datagram(const Clock&, const Arrival&, Bytes bytes) {
  Reader r(bytes);
  const std::uint8_t number = r.u8();
  Endpoint mapped{{r.array<16>()}, 0};
  mapped.port = r.u16be();
  if (r.finished()) mapped_.emplace(number, mapped);
}

NatClassifier::Result NatClassifier::result() const {
  Result out;
  const auto mapped = [this](Probe q) -> std::optional<Endpoint> {
    const auto it = mapped_.find(static_cast<std::uint8_t>(q));
    return it == mapped_.end() ? std::nullopt : std::optional(it->second);
  };
  const auto first = mapped(Probe::kSame);
  const auto port = mapped(Probe::kOtherPort);
  const auto address = mapped(Probe::kOtherAddress);
  if (!first || !port || !address) return out;
  out.udp = true;
  out.translated = first->address != local_;
  out.preserves_port = first->port == kPort;
  out.ports = {first->port, port->port, address->port};
  if (out.translated) {
    out.mapping = *first == *address ? Mapping::kEndpointIndependent
                  : *first == *port  ? Mapping::kAddressDependent
                                     : Mapping::kAddressAndPortDependent;
  }
  out.filtering = mapped(Probe::kFromAddress) ? Filtering::kEndpointIndependent
                  : mapped(Probe::kFromPort)  ? Filtering::kAddressDependent
                                              : Filtering::kAddressAndPortDependent;
  out.hairpin = out.translated && mapped(Probe::kHairpin).has_value();
  return out;
}

}  // namespace ginnel::sim
